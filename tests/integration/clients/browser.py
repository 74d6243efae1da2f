"""One tab of a headless Chromium, driven by the DevTools protocol over two pipes.

    with Browser(folder) as browser:
        browser.open(url)
        browser.press("ArrowRight")
        browser.text("h1")

The browser can reach only 127.0.0.1.
"""

import base64
import json
import os
import select
import signal
import subprocess
from pathlib import Path
from typing import Any

from local_cluster import WAIT_SECONDS, wait_until

_FLAGS = ["--headless", "--remote-debugging-pipe", "--disable-gpu", "--disable-quic",
          "--no-first-run", "--no-proxy-server", "--disable-background-networking",
          "--disable-component-update", "--disable-sync", "--disable-extensions",
          "--disable-dev-shm-usage", "--hide-scrollbars", "--password-store=basic",
          "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
# Only keys that the browser acts on need their codes.
_KEY_CODES = {"Tab": 9, "Enter": 13, "ArrowRight": 39}


class Browser:
    """`complaints` has the exceptions of the page, and the browser's warnings about its policy."""

    def __init__(self, folder: Path) -> None:
        theirs_in, self._out = os.pipe()
        self._in, theirs_out = os.pipe()
        # Chromium has no sandbox for root or in most containers, and loads only our own page.
        flags = [*_FLAGS, f"--user-data-dir={folder}", "--no-sandbox"]
        self._process = subprocess.Popen(
            ["sh", "-c", 'exec chromium "$@" 3<&0 4>&1 </dev/null >&2', "sh", *flags],
            stdin=theirs_in, stdout=theirs_out, stderr=subprocess.DEVNULL, start_new_session=True,
            env=os.environ | {"XDG_CONFIG_HOME": str(folder), "XDG_CACHE_HOME": str(folder)})
        os.close(theirs_in)
        os.close(theirs_out)
        self._received = b""
        self._last_id = 0
        self._session: dict[str, str] = {}
        self.complaints: list[str] = []
        tab = self.call("Target.createTarget", url="about:blank")["targetId"]
        self._session = self.call("Target.attachToTarget", targetId=tab, flatten=True)
        self.call("Runtime.enable")
        self.call("Log.enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)
        self.resize(1440, 1000)

    def __enter__(self) -> Browser:
        return self

    def __exit__(self, *unused: object) -> None:
        os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        os.close(self._in)
        os.close(self._out)

    def _receive(self) -> Any:
        while b"\0" not in self._received:
            ready = select.select([self._in], [], [], WAIT_SECONDS)[0]
            piece = os.read(self._in, 1 << 20) if ready else b""
            if not piece:
                raise AssertionError("chromium has ended, or does not answer")
            self._received += piece
        message, self._received = self._received.split(b"\0", 1)
        return json.loads(message)

    def call(self, method: str, **parameters: Any) -> Any:
        self._last_id += 1
        request = {"id": self._last_id, "method": method, "params": parameters, **self._session}
        os.write(self._out, json.dumps(request).encode() + b"\0")
        while (message := self._receive()).get("id") != self._last_id:
            entry = message.get("params", {}).get("entry", {})
            if message["method"] == "Runtime.exceptionThrown" or entry.get("source") == "security":
                self.complaints.append(json.dumps(message["params"]))
        if "error" in message:
            raise AssertionError(f"{method}: {message['error']}")
        return message["result"]

    def run(self, script: str) -> Any:
        """Returns the value of an expression, or of its promise."""
        answer = self.call("Runtime.evaluate", expression=script, awaitPromise=True,
                           returnByValue=True)
        if "exceptionDetails" in answer:
            raise AssertionError(f"{script}: {answer['exceptionDetails']}")
        return answer["result"].get("value")

    def open(self, url: str) -> None:
        self.call("Page.navigate", url=url)
        wait_until("the page is loaded", lambda: self.run(
            f"location.href.startsWith({json.dumps(url)}) && document.readyState == 'complete'"))

    def texts(self, selector: str) -> list[str]:
        """The text of each element as a person sees it, with single blanks."""
        found = self.run(f"[...document.querySelectorAll({json.dumps(selector)})]"
                         ".map((element) => element.innerText)")
        return [" ".join(text.split()) for text in found]

    def text(self, selector: str) -> str:
        return "\n".join(self.texts(selector))

    def press(self, *keys: str) -> None:
        for key in keys:
            text = "\r" if key == "Enter" else key if len(key) == 1 else ""
            code = _KEY_CODES.get(key, 0)
            self.call("Input.dispatchKeyEvent", type="keyDown", key=key, text=text,
                      windowsVirtualKeyCode=code)
            self.call("Input.dispatchKeyEvent", type="keyUp", key=key, windowsVirtualKeyCode=code)

    def click(self, x: float, y: float) -> None:
        for kind in ("mouseMoved", "mousePressed", "mouseReleased"):
            self.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)

    def resize(self, width: int, height: int, scale: float = 1) -> None:
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height,
                  deviceScaleFactor=scale, mobile=False)

    def prefer(self, scheme: str) -> None:
        """Sets the system's colour scheme: light or dark."""
        self.call("Emulation.setEmulatedMedia",
                  features=[{"name": "prefers-color-scheme", "value": scheme}])

    def photograph(self, path: Path) -> None:
        path.write_bytes(base64.b64decode(self.call("Page.captureScreenshot")["data"]))

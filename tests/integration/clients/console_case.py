"""The base of the tests in which headless Chromium shows `quorumctl console`.

With QUORUM_SCREENSHOTS=DIR, each case leaves a picture of the page there.
"""

import contextlib
import http.client
import json
import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from browser import Browser
from local_cluster import WAIT_SECONDS, wait_until
from quorumctl_case import QuorumctlCase

MARKUP = "<img src=x onerror=alert(1)>"
PATIENT = f"--timeout={WAIT_SECONDS}s"


def get(url: str, method: str = "GET", **headers: str) -> tuple[int, Any, str]:
    """Returns the status, the headers and the body."""
    parts = urlsplit(url)
    connection = http.client.HTTPConnection(parts.netloc, timeout=WAIT_SECONDS)
    with contextlib.closing(connection):
        connection.request(method, url.removeprefix(f"http://{parts.netloc}"), headers=headers)
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read().decode()


class ConsoleCase(QuorumctlCase):
    page: Browser

    @classmethod
    def start_console(cls, flags: str = "") -> tuple[subprocess.Popen[str], str]:
        console = cls.spawn(f"console {flags}")
        url = console.stdout.readline().strip()
        assert url, console.stderr.read()
        return console, url

    @classmethod
    def insist(cls, line: str) -> None:
        """For a command that is refused until the last change has reached all nodes."""
        wait_until(line, lambda: cls.ctl(line, None).returncode == 0, pause=0.2)

    def tearDown(self) -> None:
        self.photograph("")
        self.assertEqual(self.page.complaints, [])

    def see(self, selector: str, pattern: str) -> re.Match[str]:
        """Waits until the text of such an element matches."""
        try:
            return wait_until("", lambda: re.search(pattern, self.page.text(selector)),
                              pause=0.2)
        except AssertionError:
            self.fail(f"{selector} never shows {pattern}. The page: {self.page.text('body')}")

    def see_problem(self, check: str, words: str) -> None:
        """The problem must have a command. The tests of doctor check which."""
        self.see(f"#problems [data-check={check}]:has(.command code)", f"(?i){words}.* Copy")

    def choose(self, partition: str) -> None:
        self.page.run(f"location.hash = '{partition}'")
        self.see("#partition h2", f"^{partition}$")

    def count_requests(self, name: str) -> int:
        loaded = self.page.run("performance.getEntriesByType('resource').map((e) => e.name)")
        return sum(f"/{name}?" in url for url in loaded)

    def is_in_view(self, selector: str) -> bool:
        return self.page.run(f"""{{
            const {{ top, bottom }} = document.querySelector("{selector}").getBoundingClientRect();
            top >= 0 && bottom <= innerHeight }}""")

    def photograph(self, name: str) -> None:
        if folder := os.environ.get("QUORUM_SCREENSHOTS"):
            self.page.photograph(Path(folder, f"{self._testMethodName}{name}.png"))

    def click(self, selector: str) -> None:
        wait_until(f"the page has {selector}", lambda: self.page.run(f"""{{
            const one = document.querySelector({json.dumps(selector)});
            one?.click(); one !== null }}"""), pause=0.2)

    @contextlib.contextmanager
    def narrow_window(self, width: int = 360) -> Iterator[None]:
        self.page.resize(width, 740)
        try:
            yield
            self.photograph(f"_{width}")
        finally:
            self.page.resize(1440, 1000)

    def assert_nothing_overflows(self, selector: str) -> None:
        with self.narrow_window():
            self.page.run(f"document.querySelector('{selector}').scrollIntoView()")
            wait_until("the map has its new width", lambda: self.page.run(
                "document.querySelector('canvas').width < innerWidth"))
            self.assertEqual(self.page.run(f"""
                [...document.querySelectorAll('html, {selector}')]
                  .filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.innerText)
                """), [])

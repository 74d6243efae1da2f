"""The shipped alarms and dashboard, and a real Prometheus on 127.0.0.1 that evaluates them."""

import json
import math
import re
import subprocess
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

import yaml
from local_cluster import WAIT_SECONDS, free_port, wait_until

ROOT = Path(__file__).resolve().parents[3]
RULES = ROOT / "deploy/chart/monitoring/rules.yaml"
DASHBOARD = ROOT / "deploy/chart/monitoring/dashboard.json"

# The labels and the value of one series.
Sample = tuple[dict[str, str], float]


def program(name: str) -> str:
    """The path of prometheus or promtool."""
    folder = subprocess.check_output([ROOT / "tools/install/prometheus.sh"], text=True)
    return f"{folder.strip()}/{name}"


def alarms() -> list[dict[str, Any]]:
    groups = yaml.safe_load(RULES.read_text())["groups"]
    return [rule for group in groups for rule in group["rules"]]


def panels() -> dict[str, list[str]]:
    """The queries of each panel, with the variables that Grafana would fill in."""
    return {
        panel["title"]: [target["expr"].replace("$job", "quorum").replace("$__rate_interval", "30s")
                         for target in panel["targets"]]
        for panel in json.loads(DASHBOARD.read_text())["panels"] if panel["type"] != "row"
    }


def seconds(duration: str) -> int:
    return int(duration[:-1]) * {"s": 1, "m": 60, "h": 3600, "d": 86400}[duration[-1]]


def hasty(rule: dict[str, Any]) -> dict[str, Any]:
    """A copy of an alarm that fires within seconds, and ends as soon as its cause does.

    An alarm whose range is not shorter than its duration fires after a single event. Its copy keeps
    that range, and so does not end.
    """
    def shorten(found: re.Match[str]) -> str:
        return found[0] if seconds(found[1]) >= seconds(rule["for"]) else "[4s]"

    return {"alert": rule["alert"], "expr": re.sub(r"\[(\d+[smhd])\]", shorten, rule["expr"]),
            "for": "1s", "labels": {"pace": "hasty"}}


class Prometheus:
    """Scrapes the nodes each second as the instances "node1" and so on. It evaluates the shipped
    alarms, and a hasty copy of each."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._address = f"127.0.0.1:{free_port()}"
        self.watch({})
        groups = [{"name": "hasty", "rules": [hasty(rule) for rule in alarms()]}]
        (folder / "hasty.yaml").write_text(json.dumps({"groups": groups}))
        (folder / "prometheus.yaml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(RULES), "hasty.yaml"],
            "scrape_configs": [{"job_name": "quorum",
                                "file_sd_configs": [{"files": ["targets.json"]}]}],
        }))
        words = [program("prometheus"), f"--config.file={folder}/prometheus.yaml",
                 f"--storage.tsdb.path={folder}/tsdb", f"--web.listen-address={self._address}",
                 "--log.level=warn"]
        self._process = subprocess.Popen(words)

    def stop(self) -> None:
        self._process.kill()
        self._process.wait()

    def watch(self, addresses: dict[int, str]) -> None:
        targets = [{"targets": [address], "labels": {"instance": f"node{node}"}}
                   for node, address in addresses.items()]
        new = self._folder / "targets.new"
        new.write_text(json.dumps(targets))
        new.replace(self._folder / "targets.json")

    def _get(self, path: str) -> Any:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{self._address}/api/v1/{path}", timeout=WAIT_SECONDS) as answer:
            return json.load(answer)["data"]

    def await_start(self) -> None:
        def answers() -> bool:
            assert self._process.poll() is None, "Prometheus has ended"
            try:
                return bool(self.query("vector(1)"))
            except OSError:
                return False

        wait_until("Prometheus answers", answers, pause=0.1)

    def query(self, expression: str) -> list[Sample]:
        """Leaves out values that are not numbers, because Grafana does not draw them."""
        rows = self._get("query?" + urllib.parse.urlencode({"query": expression}))["result"]
        samples = [(row["metric"], float(row["value"][1])) for row in rows]
        return [(labels, value) for labels, value in samples if not math.isnan(value)]

    def firing(self, pace: str) -> set[tuple[str, str]]:
        """The names and instances of the alarms that fire now; `pace` is "hasty" or ""."""
        found = self.query(f'ALERTS{{alertstate="firing", pace="{pace}"}}')
        return {(labels["alertname"], labels.get("instance", "")) for labels, _ in found}

    def have_fired(self) -> set[str]:
        """The shipped alarms that have fired at any time."""
        found = self.query('max_over_time(ALERTS{alertstate="firing", pace=""}[1h])')
        return {labels["alertname"] for labels, _ in found}

    def rule_errors(self) -> list[str]:
        return [rule["lastError"] for group in self._get("rules")["groups"]
                for rule in group["rules"] if rule.get("lastError")]

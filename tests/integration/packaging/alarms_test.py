"""Checks the shipped alarms and dashboard without a cluster."""

import json
import re
import subprocess
import unittest
from pathlib import Path

import case_report
import yaml
from prometheus_server import DASHBOARD, ROOT, RULES, alarms, program, seconds

CASES = [Path(__file__).with_name(name) for name in ("alarms_test.yaml", "alarms_slow_test.yaml")]
METRIC = r"\b(?:quorum_\w+|process_\w+|up)\b"


class AlarmsTest(unittest.TestCase):
    maxDiff = None

    def test_promtool_takes_the_rules_and_passes_their_cases(self) -> None:
        promtool = program("promtool")
        subprocess.run([promtool, "check", "rules", RULES], check=True)
        subprocess.run([promtool, "test", "rules", *CASES], check=True)

    def test_a_restart_fires_no_alert_about_latency_or_disk_space(self) -> None:
        case = Path(__file__).with_name("alarms_restart_test.yaml")
        subprocess.run([program("promtool"), "test", "rules", case], check=True)

    def test_each_alarm_has_a_case(self) -> None:
        tested = [case["name"] for path in CASES
                  for case in yaml.safe_load(path.read_text())["tests"]]
        self.assertCountEqual(tested, [rule["alert"] for rule in alarms()])

    def test_each_alarm_has_a_threshold_a_duration_and_a_heading(self) -> None:
        page = "docs/operations/troubleshooting.md"
        headings = re.findall(r"^#+ (.*)", (ROOT / page).read_text(), re.MULTILINE)
        for rule in alarms():
            # A certificate's threshold is its own time of renewal.
            self.assertRegex(rule["expr"], r" ((<|>|==) \d|<= time\(\))")
            self.assertGreaterEqual(seconds(rule["for"]), 60)
            self.assertIn(rule["labels"]["severity"], ("warning", "critical"))
            self.assertIn(rule["annotations"]["runbook"],
                          [f'{page}, "{heading}"' for heading in headings])

    def test_each_series_is_of_one_cluster(self) -> None:
        for rule in alarms():
            self.assertNotRegex(rule["expr"], METRIC + r'(?!\{job=~"\.\*quorum\.\*")')
        for panel in json.loads(DASHBOARD.read_text())["panels"]:
            for target in panel.get("targets", []):
                self.assertNotRegex(target["expr"], METRIC + r'(?!\{job="\$job")')

    def test_the_rate_covers_each_method_of_clients_and_p99_each_unary_one(self) -> None:
        panels = {panel["title"]: panel for panel in json.loads(DASHBOARD.read_text())["panels"]}

        def shows(title: str, method: str) -> bool:
            matchers = re.findall(r'method([=!])~"(.*?)"', panels[title]["targets"][0]["expr"])
            return all(bool(re.fullmatch(pattern, method)) == (sign == "=")
                       for sign, pattern in matchers)

        unary = {f"quorum.v1.{path.stem.title()}Service/{name}": "(stream " not in types
                 for path in (ROOT / "proto/quorum/v1").glob("*.proto")
                 if path.stem not in ("node", "observer", "voter")
                 for name, types in re.findall(r"\n  rpc (\w+)([^;{]*)", path.read_text())}
        self.assertIn("quorum.v1.KeyService/Put", unary)
        # Like a stream, these last for as long as their caller waits, so their p99 says nothing.
        unary["quorum.v1.TurnService/AwaitTurn"] = unary["quorum.v1.KeyService/Lock"] = False
        for name, is_unary in unary.items():
            self.assertTrue(shows("Calls by method and code", name), name)
            self.assertEqual(shows("Call by method, p99", name), is_unary, name)

    def test_a_tile_without_data_is_neither_red_nor_green(self) -> None:
        # Grafana gives such a tile the colour of the first step.
        for panel in json.loads(DASHBOARD.read_text())["panels"]:
            if panel["type"] == "stat":
                steps = panel["fieldConfig"]["defaults"]["thresholds"]["steps"]
                self.assertEqual(steps[0]["color"], "transparent", panel["title"])

    def test_no_panel_covers_another(self) -> None:
        panels = json.loads(DASHBOARD.read_text())["panels"]
        cells = [(x, y) for place in (panel["gridPos"] for panel in panels)
                 for x in range(place["x"], place["x"] + place["w"])
                 for y in range(place["y"], place["y"] + place["h"])]
        self.assertEqual(len(cells), len(set(cells)))
        self.assertLess(max(x for x, _ in cells), 24)
        self.assertEqual(len({panel["id"] for panel in panels}), len(panels))
        self.assertEqual(len({panel["title"] for panel in panels}), len(panels))


if __name__ == "__main__":
    case_report.main()

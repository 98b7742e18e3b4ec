"""Reads the problems from the five places that show them, and runs a table of cases against all five."""

import http.client
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path
from typing import Any, Callable, NamedTuple

from harness import SLOWNESS, Node, NodeTest, until

SOURCE = Path(__file__).resolve().parents[2]
Keys = set[tuple[str, str]]
for package in ("prometheus", "caddy"):  # from tools/bootstrap
    os.environ["PATH"] += f":{SOURCE}/build/{package}/usr/bin"


class Case(NamedTuple):
    kind: str
    subject: str
    cause: str  # a pattern
    begin: Callable[[], object]
    end: Callable[[], object]


def need(*programs: str) -> None:
    for program in programs:
        if shutil.which(program) is None:
            print(f"skipped: {program} is not installed; run tools/bootstrap --test --browser")
            sys.exit(77)


def run(node: Node, *words: str) -> str:
    result = node.ctl("--timeout", f"{30 * SLOWNESS}s", *words)
    assert result.returncode == 0, f"{words}: {result.stderr}"
    return result.stdout.strip()


def listed(node: Node) -> dict[tuple[str, str], Any]:
    return {(row["kind"], row["subject"]): row for row in json.loads(run(node, "problems", "-o", "json"))}


def remedy_pattern(row: dict[str, Any]) -> str:
    """The remedy of a schedule names its latest run, which may have changed since a page was loaded."""
    pattern = re.escape(row["remedy"])
    return re.sub(r"\d+", r"\\d+", pattern) if row["kind"] == "schedule_failing" else pattern


class PlacesTest(NodeTest):
    node: Node
    browser: subprocess.Popen[str]
    prometheus_port: int

    def watch(self, node: Node) -> None:
        """Starts Prometheus with the shipped rules, and a browser that shows the overview."""
        self.node = node
        scrape = {"job_name": "clusterd", "authorization": {"credentials": node.line("token")},
                  "static_configs": [{"targets": [f"127.0.0.1:{node.port}"]}]}
        (self.root / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "500ms", "evaluation_interval": "250ms"},
            "rule_files": [str(SOURCE / "examples/prometheus/alerts.yml")], "scrape_configs": [scrape]}))
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.prometheus_port = probe.getsockname()[1]
        command = ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", "--log.level=error",
                   f"--web.listen-address=127.0.0.1:{self.prometheus_port}"]
        prometheus = subprocess.Popen(command, cwd=self.root)
        self.addCleanup(prometheus.wait)
        self.addCleanup(prometheus.kill)
        command = ["node", str(Path(__file__).with_name("overview.js")), run(node, "ui", "--no-browser")]
        self.browser = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.addCleanup(self.browser.communicate)

    def in_metrics(self) -> Keys:
        text = self.node.request("GET", "/metrics").body.decode()
        found = re.findall(r'^clusterd_problem_start_time_seconds{kind="(\w+)",subject="(.*)",sev', text, re.M)
        self.assertIn(f"\nclusterd_problems {len(found)}\n", text)
        return set(found)

    def in_alerts(self) -> Keys | None:
        try:
            with closing(
                http.client.HTTPConnection("127.0.0.1", self.prometheus_port, timeout=30 * SLOWNESS)
            ) as connection:
                connection.request("GET", "/api/v1/alerts")
                alerts = json.load(connection.getresponse())["data"]["alerts"]
        except (ConnectionError, ValueError):
            return None  # Prometheus is still starting.
        firing = [alert["labels"] for alert in alerts if alert["state"] == "firing"]
        return {(labels["kind"], labels["subject"]) for labels in firing if labels["alertname"] == "ClusterdProblem"}

    def in_overview(self, rows: dict[tuple[str, str], Any]) -> Keys | None:
        assert self.browser.stdin and self.browser.stdout
        print("Needs attention", file=self.browser.stdin, flush=True)
        page = json.loads(self.browser.stdout.readline())
        shown = {(kind, subject) for (kind, subject), row in rows.items() for text in page["rows"]
                 if text.startswith(f"{kind.replace('_', ' ').capitalize()}: {subject}")
                 and re.search(remedy_pattern(row), text)}
        return shown if len(shown) == len(page["rows"]) and page["none"] == (not shown) else None

    def await_everywhere(self, expected: Keys, seconds: float) -> None:
        deadline = time.monotonic() + seconds * SLOWNESS
        while True:
            rows = listed(self.node)
            in_sql = {(kind, subject) for kind, subject in self.node.sql("SELECT kind, subject FROM problem")}
            seen = {"clusterctl": set(rows), "SQL": in_sql, "overview": self.in_overview(rows),
                    "metrics": self.in_metrics(), "alerts": self.in_alerts()}
            wrong = {place: keys and keys ^ expected for place, keys in seen.items() if keys != expected}
            if not wrong:
                return
            self.assertLess(time.monotonic(), deadline, f"these differ: {wrong}\n{run(self.node, 'problems')}")
            time.sleep(0.2)

    def check(self, cases: list[Case], seconds: float = 60) -> None:
        """Causes all the problems at once, and expects exactly those. Then it ends them, and expects none."""
        began = time.time() * 1000
        for case in cases:
            case.begin()
        self.await_everywhere({(case.kind, case.subject) for case in cases}, seconds)
        self.assertEqual(self.node.ctl("problems", "--check").returncode, 1)
        if os.environ.get("CLUSTERD_TEST_VERBOSE"):
            print(run(self.node, "problems"), flush=True)
        for case in cases:
            with self.subTest(case.kind):
                row = until(lambda: listed(self.node).get((case.kind, case.subject)))
                self.assertRegex(row["cause"], case.cause)
                self.assertNotRegex(row["remedy"], r"\$| 0$|^$")
                self.assertTrue(began - 1000 <= row["since_ms"] <= time.time() * 1000 + 1000, row)
        for case in cases:
            case.end()
        self.await_everywhere(set(), seconds)
        self.assertEqual(run(self.node, "problems", "--check"), "No problems.")

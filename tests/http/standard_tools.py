"""Checks a cluster with the tools that its users have: Prometheus, promtool, an OpenAPI validator and a generator.

`tools/check http` installs them and runs this file.
"""

import http.client
import json
import re
import shutil
import socket
import subprocess
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any
from urllib.parse import quote

from harness import SLOWNESS, Node, NodeTest, leader_of, until

SOURCE = Path(__file__).parents[2]
EXAMPLE = SOURCE / "examples" / "prometheus"
VALIDATE = 'require("@apidevtools/swagger-parser").validate(process.argv[1])'


class StandardTools(NodeTest):
    nodes: list[Node]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.nodes = cls.start_three()

    def run_tool(self, *command: str, text: bytes = b"", directory: Path = SOURCE) -> None:
        result = subprocess.run(
            command, input=text, cwd=directory, capture_output=True, timeout=120 * SLOWNESS, check=False
        )
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)

    def test_openapi_document_is_valid(self) -> None:
        (self.root / "openapi.json").write_bytes(self.nodes[0].request("GET", "/openapi.json").body)
        self.run_tool("node", "--input-type=commonjs", "--eval", VALIDATE, str(self.root / "openapi.json"))

    def test_generated_client(self) -> None:
        node = self.nodes[0]
        work = shutil.copytree(SOURCE / "tests" / "http" / "client", self.root / "client")
        (work / "openapi.json").write_bytes(node.request("GET", "/openapi.json").body)
        (work / "hello.flow").write_text((SOURCE / "README.md").read_text().split("file=hello.flow")[1].split("```")[0])
        for command in (
            "npm ci --ignore-scripts --no-audit --no-fund --no-update-notifier",
            "node_modules/.bin/openapi-typescript openapi.json --output api.ts",
            "node_modules/.bin/tsc --strict --skipLibCheck --target es2024 --module nodenext main.ts",
            f"node main.js {node.line('http-endpoint')} {node.line('token')}",
        ):
            self.run_tool(*command.split(), directory=work)

    def test_metrics_and_rules_pass_promtool(self) -> None:
        for node in self.nodes:
            self.run_tool("promtool", "check", "metrics", text=node.request("GET", "/metrics").body)
        self.run_tool("promtool", "check", "rules", "--lint-fatal", str(EXAMPLE / "alerts.yml"))

    def start_prometheus(self) -> int:
        targets = json.dumps([f"127.0.0.1:{node.port}" for node in self.nodes])
        example = (EXAMPLE / "prometheus.yml").read_text().replace("15s", "500ms\n  evaluation_interval: 500ms")
        example = example.replace("10s", "500ms").replace("9181/", f"{self.nodes[0].port}/")
        (self.root / "prometheus.yml").write_text(re.sub(r"targets: \[.*\]", f"targets: {targets}", example))
        shutil.copy(EXAMPLE / "alerts.yml", self.root)
        shutil.copy(self.nodes[0].directory / "token", self.root)
        with socket.create_server(("127.0.0.1", 0)) as probe:
            port: int = probe.getsockname()[1]
        options = ["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address=127.0.0.1:{port}"]
        log = self.root / "prometheus.log"
        with log.open("wb") as file:
            process = subprocess.Popen(["prometheus", *options], cwd=self.root, stderr=file)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        until(lambda: "Server is ready" in log.read_text(), 60)
        return port

    def start_jobs(self) -> None:
        """The third task of the service never listens, and the periodic job always fails."""
        serve = ("echo shop_task $CLUSTERD_TASK >metrics.txt; [ $CLUSTERD_TASK = 2 ] && exec sleep 300;"
                 " exec python3 -m http.server --bind 127.0.0.1 $CLUSTERD_PORT_HTTP")
        self.nodes[0].post("/v1/jobs", f"""
            job shop {{
              type = service  count = 3  ports = ["http"]  exec = ["sh", "-c", "{serve}"]  update = {{drain: 0s}}
              health = {{tcp: "http", interval: 200ms, restart: false}}
              metrics = {{port: "http", path: "/metrics.txt"}}
            }}
            job backup {{ type = periodic  schedule = "@every 2s"  retries = 0  exec = ["false"] }}""")

    def test_prometheus_scrapes_three_nodes(self) -> None:
        port = self.start_prometheus()

        def get(path: str) -> Any:
            with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30 * SLOWNESS)) as connection:
                connection.request("GET", f"/api/v1/{path}")
                return json.load(connection.getresponse())["data"]

        def values(expression: str) -> list[str]:
            return [series["value"][1] for series in get(f"query?query={quote(expression)}")["result"]]

        self.nodes[0].post("/v1/definitions", "workflow One() -> Number { 1 }")
        for node in self.nodes:
            node.post("/v1/workflows/One/start?wait=30s")
        [[completed]] = self.nodes[0].sql("SELECT count(*) FROM pi_instance WHERE state = 'completed'")
        until(lambda: values("up") == ["1"] * 3, 60)
        until(lambda: values("sum(clusterd_raft_is_leader)") == ["1"])
        until(lambda: values('sum(clusterd_workflows_finished_total{outcome="completed"})') == [str(completed)])
        self.start_jobs()
        until(lambda: sorted(values('shop_task{job="shop"}')) == ["0", "1"], 60)
        summaries = {"shop has 2 of 3 tasks healthy.",
                     "The last run of backup failed. `clusterctl job logs backup` tells why."}
        until(lambda: summaries <= {alert["annotations"]["summary"] for alert in get("alerts")["alerts"]}, 60)
        for name in ("shop", "backup"):
            self.nodes[0].post(f"/v1/jobs/{name}/stop")
        until(lambda: values("up") == ["1"] * 3, 60)
        leader_of(self.nodes).kill()  # This is the last test of the class.
        until(lambda: "ClusterdNodeDown" in [alert["labels"]["alertname"] for alert in get("alerts")["alerts"]])
        self.assertEqual({rule["health"] for rule in get("rules")["groups"][0]["rules"]}, {"ok"})


if __name__ == "__main__":
    unittest.main()

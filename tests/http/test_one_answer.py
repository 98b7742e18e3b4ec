"""clusterctl and the HTTP API resolve names and list things in the same way."""

import json
import unittest
from pathlib import Path
from typing import Any

from harness import Node, NodeTest, until

SDK = Path(__file__).parents[2] / "sdk"
FLOWS = """
job nap { parameters = {seconds: 1}  exec = ["sleep", seconds]  stop_grace = 1s }
job twin { exec = ["sleep", "600"]  stop_grace = 1s }
workflow Same(n: Number) -> Number { n }
"""
SERVICE = 'job web { type = service  exec = ["sleep", "600"]  ports = ["http"]  update = {min_healthy: 1ms} }'


class OneAnswer(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("solo")
        cls.node.await_ready()
        cls.node.post("/v1/definitions", FLOWS)

    def ctl(self, *arguments: str) -> Any:
        done = self.node.ctl(*arguments, "-o", "jsonl")
        self.assertEqual(done.returncode, 0, done.stderr)
        return [json.loads(line) for line in done.stdout.splitlines()]

    def agree(self, command: str, path: str, *fields: str) -> None:
        answer = self.node.get(path)
        rows = [[row[field] for field in fields] for row in answer.get("items", [answer])]
        self.assertNotEqual(rows, [])
        self.assertEqual([[row[field] for field in fields] for row in self.ctl(*command.split())], rows)

    def stop(self, job: Any, identifier: int) -> None:
        self.node.post(f"/v1/jobs/{job}/stop")
        self.assertEqual(self.node.get(f"/v1/jobs/{identifier}?wait=30s")["state"], "stopped")

    def test_a_name_means_the_active_job(self) -> None:
        active = self.node.post("/v1/jobs/nap/dispatch", {"seconds": 600})["id"]
        finished = self.node.post("/v1/jobs/nap/dispatch?wait=30s", {"seconds": 0})
        self.assertEqual(finished["state"], "completed")
        self.assertEqual(self.node.get("/v1/jobs/nap")["id"], active)
        self.agree("job status nap", "/v1/jobs/nap", "id")
        self.agree("allocation list --job nap", "/v1/allocations?job=nap", "id", "job", "name")
        self.stop("nap", active)
        self.assertEqual(self.node.get("/v1/jobs/nap")["id"], finished["id"])
        self.agree("job status nap", "/v1/jobs/nap", "id")
        self.assertEqual(self.node.request("GET", "/v1/allocations?job=none").problem, (404, "not_found"))

    def test_an_ambiguous_name_stops_nothing(self) -> None:
        first, second = (self.node.post("/v1/jobs/twin/dispatch")["id"] for _ in range(2))
        self.assertEqual(self.node.request("POST", "/v1/jobs/twin/stop").problem, (409, "conflict"))
        self.assertIn("several active jobs", self.node.ctl("job", "stop", "twin").stderr)
        for job in (first, second):
            self.assertIn(self.node.get(f"/v1/jobs/{job}")["state"], ("pending", "running"))
        self.stop(second, second)
        self.stop("twin", first)

    def test_a_service_and_its_node(self) -> None:
        job = self.node.post("/v1/jobs", SERVICE)["jobs"][0]["id"]
        until(lambda: self.node.get("/v1/jobs/web/rollout")["state"] == "completed")
        self.agree("job rollout web", "/v1/jobs/web/rollout", "job", "desired", "updated", "healthy", "outdated")
        for word in ("web", job):
            self.agree(f"job endpoints {word}", f"/v1/endpoints/{word}", "allocation", "address", "port")
        self.agree("node status", "/v1/nodes", "id", "name", "tasks")
        (node,) = self.node.get("/v1/nodes")["items"]
        self.assertEqual(node["tasks"], 1)
        for word in ("solo", node["id"]):
            self.agree(f"allocation list --node {word}", f"/v1/allocations?node={word}&state=running", "id")
        self.stop("web", job)

    def test_definitions(self) -> None:
        self.node.post("/v1/definitions", "workflow Same(n: Number) -> Number { n + 0 }")
        self.agree("process list", "/v1/definitions", "name", "version", "kind", "signature")
        self.agree("process show Same", "/v1/definitions/Same", "version", "source")
        self.agree("process show Same@1", "/v1/definitions/Same?version=1", "version", "source")
        found = self.node.get("/v1/definitions?search=sAM")["items"]
        self.assertEqual([(row["name"], row["version"]) for row in found], [("Same", 2)])

    def test_versions(self) -> None:
        version = self.node.ctl("--version").stdout.split()[1]
        self.assertRegex(version, r"^\d+\.\d+\.\d+$")
        self.assertIn(f'version = "{version}"', (SDK / "python/pyproject.toml").read_text())
        self.assertEqual(json.loads((SDK / "typescript/package.json").read_text())["version"], version)
        self.agree("member list", "/v1/members", "name", "version")
        self.assertEqual(self.node.get("/v1/members")["items"][0]["version"], version)
        status = self.node.get("/v1/status")
        self.assertEqual((status["version"], status["member_versions"]), (version, {version: 1}))
        metrics = self.node.request("GET", "/metrics").body.decode().splitlines()
        for name in ("clusterd_build_info", "clusterd_members_by_version"):
            self.assertIn(f'{name}{{version="{version}"}} 1', metrics)

    def test_a_doubtful_setting_warns(self) -> None:
        for name, value, part in (("lost_after", "90500", "1m30.5s"), ("audit_count", "5m", "means 300000")):
            warning = self.node.ok("PUT", f"/v1/settings/{name}", {"value": value})["warning"]
            self.assertIn(part, warning)
            refusal = self.node.ctl("setting", "set", name, value)
            self.assertEqual(refusal.stderr, f"clusterctl: the setting is unchanged: {warning}\n")
            self.assertNotEqual(refusal.returncode, 0)
        for name, value in (("lost_after", "0"), ("lost_after", "20s"), ("audit_count", "3600")):
            self.assertEqual(self.node.ok("PUT", f"/v1/settings/{name}", {"value": value}), {})
            self.assertEqual(self.node.ctl("setting", "set", name, value).stderr, "")


if __name__ == "__main__":
    unittest.main()

"""Filters, counts and problems cover a backlog that is too long for the leader to list or to load."""

import json
import re
import subprocess
import unittest
from typing import Any

from harness import CLUSTERCTL, NodeTest, stop, until

MANY = 11000
FLOWS = """
process Remote(who: Number) -> () { rate = "1/1d"  limit_by = who }
workflow Ask(who: Number) -> () { Remote(who) }
"""
PAUSABLE = """
process Echo(n: Number) -> Json { pool = ["sed", "-un", "s/\\"input\\":/\\"output\\":/p"] }
job once { exec = ["true"] }
process Once() -> () { job = once }
workflow Both() -> Json * () { (Echo(1), Once()) }
"""


class Backlogs(NodeTest):
    def test_reasons_for_waiting(self) -> None:
        node = self.start("a")
        node.await_ready()
        node.post("/v1/definitions", FLOWS)
        for who in range(MANY // 1000):
            node.post("/v1/workflows/Ask/starts", [{"args": {"who": who}}] * 1000)

        def count(reason: str) -> int:
            return int(node.get(f"/v1/instance-counts?waiting={reason}")["count"])

        self.assertEqual(count("no_worker"), MANY)
        self.assertEqual(node.get("/v1/status")["calls_waiting"], MANY)
        node.ok("PUT", "/v1/settings/problem_after", {"value": "0s"})
        until(lambda: str(MANY) in str(node.sql("SELECT cause FROM problem")).replace(",", ""))

        node.post("/v1/workers/poll", {"worker": "w", "processes": ["Remote"], "concurrency": 1, "wait": "30s"})
        until(lambda: count("rate") == 999)
        self.assertEqual([count("capacity"), count("no_worker")], [MANY - 1000, 0])

    def test_a_draining_backlog_keeps_its_reason_and_can_be_ended(self) -> None:
        node = self.start("d")
        node.await_ready()
        node.post("/v1/definitions", 'process One() -> () { exec = ["true"]  concurrency = 1 }\n'
                                     "workflow Drain() -> () { One() }")
        node.post("/v1/workflows/Drain/starts", [{"args": {}}] * 200)
        self.assertEqual({node.get("/v1/instance-counts?waiting=capacity")["count"] for _ in range(50)}, {0})
        ended = [[int(line)] for line in node.ctl("workflow", "cancel", "--all").stdout.split()]
        until(lambda: not node.sql("SELECT 1 FROM pi_instance WHERE finished_ms IS NULL"))
        self.assertEqual(ended, node.sql("SELECT id FROM pi_instance WHERE state = 'cancelled' ORDER BY id"))

    def test_pausing_many_instances_shares_the_writes_of_the_log(self) -> None:
        node = self.start("e")
        node.await_ready()
        node.post("/v1/definitions", FLOWS)
        node.post("/v1/workflows/Ask/starts", [{"args": {"who": 1}}] * 500)
        for state, act in (("paused", lambda: node.ctl("workflow", "pause", "--all")),
                           ("running", lambda: node.post("/v1/bulk/resume?limit=500"))):
            before = node.get("/v1/status")["log_batches"]
            act()
            self.assertEqual(node.sql("SELECT state, count(*) FROM pi_instance GROUP BY 1"), [[state, 500]])
            self.assertLess(node.get("/v1/status")["log_batches"] - before, 400)

    def test_a_paused_process(self) -> None:
        node = self.start("f")
        node.await_ready()
        node.post("/v1/definitions", PAUSABLE)
        node.post("/v1/declarations", {"steps": [{"name": "Task"}]})
        reader = {"Authorization": "Bearer " + node.ctl("token", "create", "r", "--role", "read").stdout.strip()}
        self.assertEqual(node.request("POST", "/v1/definitions/Echo/pause", None, reader).status, 403)
        for name, why in (("Both", "is a workflow"), ("once", "is a job"), ("No", "no process"), ("Echo@1", "all ver")):
            self.assertIn(why, node.ctl("process", "pause", name).stderr)
        for name in ("Echo", "Once", "Once", "Task"):
            self.assertEqual(node.ctl("process", "pause", name).returncode, 0)
        node.post("/v1/definitions/Task/resume")
        listed = json.loads(node.ctl("process", "list", "-o", "json").stdout)
        for rows in (node.get("/v1/definitions")["items"], listed):
            self.assertEqual([row["name"] for row in rows if row["paused"]], ["Echo", "Once"])

        node.post("/v1/workflows/Both/start")
        self.assertEqual(sorted(call["message"] for call in node.get("/v1/instances/1/waiting")["calls"]),
                         ["the process Echo is paused", "the process Once is paused"])
        self.assertIn("the process of its step is paused", node.ctl("job", "status", "once").stdout)
        node.ctl("process", "resume", "Echo")
        node.post("/v1/definitions/Task/pause")
        node.post("/v1/definitions/Once/resume")
        self.assertEqual(node.get("/v1/instances/1?wait=30s")["state"], "completed")
        self.assertEqual(node.sql("SELECT name FROM paused_process"), [["Task"]])
        self.assertEqual(node.sql("SELECT DISTINCT action FROM audit WHERE object = 'Echo' ORDER BY 1"),
                         [["process pause"], ["process resume"]])

    def test_a_step_that_waits_for_its_job(self) -> None:
        node = self.start("g")
        node.await_ready()
        node.post("/v1/definitions", 'job gpu { exec = ["true"]  on = "gpu" }\n'
                                     "process Train() -> () { job = gpu }\nworkflow Learn() -> () { Train() }")
        node.post("/v1/workflows/Learn/start")
        until(lambda: node.get("/v1/instance-counts?waiting=no_node")["count"] == 1)
        (wait,) = node.get("/v1/instances/1/waiting")["calls"]
        self.assertEqual((wait["reason"], wait["cause"]), ("job", "no_node"))
        self.assertIn('without "gpu"', wait["message"])
        (call,) = node.get("/v1/instances/1/calls?progress=waiting")["items"]
        self.assertEqual(call["state"], "running")
        self.assertEqual(json.loads(node.ctl("workflow", "list", "-o", "json").stdout)[0]["held_up"], "no_node")
        on_terminal = ["script", "-qec", f"'{CLUSTERCTL}' --data-dir '{node.directory}' status", "/dev/null"]
        summary = subprocess.check_output(on_terminal, stdin=subprocess.DEVNULL, text=True)
        self.assertRegex(summary, r"(?s)tasks_waiting +1\n.*Use --all")
        metrics = node.request("GET", "/metrics").body.decode()
        for line in ("calls_waiting 1", "tasks_waiting 1", 'step_calls_waiting{step="Train"} 1'):
            self.assertIn(f"\nclusterd_{line}\n", metrics)
        self.assertIn('\nclusterd_step_oldest_wait_seconds{step="Train"} ', metrics)

    def test_the_oldest_wait_outlasts_a_leader(self) -> None:
        def oldest() -> float:
            metrics = node.request("GET", "/metrics").body
            return float(re.findall(rb"\nclusterd_calls_oldest_wait_seconds (.*)", metrics)[0])

        node = self.start("b")
        node.await_ready()
        node.post("/v1/definitions", FLOWS)
        node.post("/v1/workflows/Ask/starts", [{"args": {"who": 1}}])
        until(lambda: oldest() > 1)
        stop(node)
        (node.directory / "http-endpoint").unlink()
        node = self.start("b")
        node.await_ready()
        self.assertGreater(until(oldest), 1)

    def test_the_backlog_of_each_workflow(self) -> None:
        def backlog() -> list[int]:
            metrics = node.request("GET", "/metrics").body.decode()
            self.assertNotIn("acme", metrics)
            return [int(n) for n in re.findall(r'\nclusterd_workflow_backlog{workflow="Ship",phase=.* (.*)', metrics)]

        node = self.start("h")
        node.await_ready()
        ship = {"name": "Ship", "flow": {"limit_by": "to", "concurrency": 1}}
        node.post("/v1/declarations", {"workflows": [ship]})
        node.post("/v1/workflows/Ship/starts", [{"args": {"to": to}} for to in ("acme", "acme2") * 3])
        node.post("/v1/workflows/Ship/start?delay=1h&key=acme", {"to": "acme"})
        self.assertEqual(backlog(), [1, 4])
        stop(node)
        (node.directory / "http-endpoint").unlink()
        node = self.start("h")
        node.await_ready()
        until(lambda: backlog() == [1, 4])
        node.ctl("workflow", "terminate", "1")
        until(lambda: backlog() == [1, 3])
        node.ctl("workflow", "terminate", "--all")
        self.assertEqual(backlog(), [0, 0])

    def test_an_activation_leaves_slots_to_a_higher_priority(self) -> None:
        node = self.start("c")
        node.await_ready()
        node.post("/v1/definitions", FLOWS)
        node.post("/v1/declarations", {"workflows": [{"name": "Low"}]})
        node.post("/v1/workflows/Ask/starts?priority=1", [{"args": {"who": who}} for who in (1, 2)])
        node.post("/v1/workflows/Low/starts", [{"args": {}}])
        poll = {"worker": "w", "processes": ["Remote", {"name": "Low", "workflow": True}], "concurrency": 1}
        calls: list[Any] = []
        while len(calls) < 2:
            held = [call["call"] for call in calls]
            calls += node.post("/v1/workers/poll", {**poll, "wait": "30s", "held": held})["calls"]
        self.assertIs(calls[1]["input"]["activation"].get("queue_runs"), True)


if __name__ == "__main__":
    unittest.main()

"""Filters, counts and problems cover a backlog that is too long for the leader to list or to load."""

from __future__ import annotations

import re
import unittest
from typing import Any

from harness import NodeTest, stop, until

MANY = 11000
FLOWS = """
process Remote(who: Number) -> () { rate = "1/1d"  limit_by = who }
workflow Ask(who: Number) -> () { Remote(who) }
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

"""Filters, counts and problems cover a backlog that is too long for the leader to list or to load."""

from __future__ import annotations

import unittest

from harness import NodeTest, until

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


if __name__ == "__main__":
    unittest.main()

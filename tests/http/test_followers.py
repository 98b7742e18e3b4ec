"""Followers of all events share one reading of the history. Each must still get exactly its own events, in order."""

import json
import time
import unittest
from http.client import IncompleteRead
from typing import Any

from harness import Node, NodeTest, receive, until

WRITE_SECONDS = 10  # The node disconnects a client that reads nothing for this long.


class Follower:
    def __init__(self, node: Node, query: str = "", token: str | None = None) -> None:
        self.node, self.query = node, query
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}
        self.seen: list[int] = []
        self.connect()

    def connect(self) -> None:
        self.connection = self.node.send("GET", f"/v1/events?{self.query}", None, self.headers)
        self.stream = self.connection.getresponse()
        self.connected = time.monotonic()

    def read_to(self, last: int) -> list[int]:
        while not self.seen or self.seen[-1] < last:
            try:
                line = self.stream.readline()
            except IncompleteRead:
                assert time.monotonic() - self.connected >= WRITE_SECONDS, "the node has disconnected too early"
                self.close()
                self.headers["Last-Event-ID"] = str(self.seen[-1])
                self.connect()
                continue
            assert line, "the stream has ended"
            if line.startswith(b"id: "):
                self.seen.append(int(line[4:]))
        return self.seen

    def close(self) -> None:
        self.stream.close()
        self.connection.close()


class Followers(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("solo")
        cls.node.await_ready()
        cls.node.post("/v1/definitions", "workflow A(v: Json) -> Json { v }  workflow B(v: Json) -> Json { v }")

    def setUp(self) -> None:
        self.since = self.node.sql("SELECT coalesce(max(seq), 0) FROM pi_history")[0][0]

    def follow(self, query: str = "", token: str | None = None) -> Follower:
        follower = Follower(self.node, query, token)
        self.addCleanup(follower.close)
        return follower

    def run_some(self, count: int, value: Any = 1) -> None:
        paths = [f"/v1/workflows/{'AB'[n % 2]}/start?wait=30s" for n in range(count)]
        for pending in [self.node.send("POST", path, {"v": value}) for path in paths]:
            receive(pending)

    def check(self, follower: Follower, condition: str = "1") -> None:
        expected = [seq for (seq,) in self.node.sql(
            "SELECT seq FROM pi_history JOIN pi_instance AS i ON i.id = instance"
            f" WHERE seq > {self.since} AND {condition} ORDER BY seq")]
        self.assertEqual(follower.read_to(expected[-1]), expected)

    def test_types_and_scopes_stay_apart(self) -> None:
        created = self.node.ctl("token", "create", "shop", "--role", "app", "--workflows", "B", "-o", "json")
        token = json.loads(created.stdout)["token"]
        conditions = {
            self.follow("type=start"): "kind = 'start'",
            self.follow(token=token): "i.process = 'B'",
            self.follow(): "1",
            self.follow("type=result", token): "i.process = 'B' AND kind = 'result'",
            self.follow("type=result"): "kind = 'result'",
        }
        while conditions:
            self.run_some(20)
            for follower, condition in conditions.items():
                self.check(follower, condition)
            first = next(iter(conditions))
            first.close()  # Others depend on what it reads.
            del conditions[first]

    def test_a_client_that_does_not_read_holds_up_nobody_and_loses_nothing(self) -> None:
        first, prompt, last = self.follow(), self.follow(), self.follow()
        for _ in range(6):
            self.run_some(6, "x" * 300_000)
            self.check(prompt)
        self.check(first)
        self.check(last)
        self.run_some(4)
        for follower in (first, prompt, last):
            self.check(follower)

    def test_deleted_history_is_a_gap_for_those_who_ask(self) -> None:
        self.run_some(3)
        last = self.node.sql("SELECT max(seq) FROM pi_history")[0][0]
        self.node.ok("PUT", "/v1/settings/retention", {"value": "1s"})
        until(lambda: not self.node.sql("SELECT 1 FROM pi_history LIMIT 1"))
        self.node.ok("PUT", "/v1/settings/retention", {"value": "7d"})
        plain, told = self.follow(f"after={self.since}"), self.follow(f"after={self.since}&gaps=true&type=result")
        resumed = self.follow(f"after={last}&gaps=true")
        self.run_some(3)
        self.assertEqual(told.read_to(last), [last])
        gap = json.loads(told.stream.readline().removeprefix(b"data: "))
        self.assertEqual(gap, {"seq": last, "kind": "gap", "first_seq": self.since + 1})
        told.seen.clear()
        self.check(told, "kind = 'result'")
        self.check(plain)
        self.check(resumed)

    def test_gaps_need_the_whole_history(self) -> None:
        instance = self.node.post("/v1/workflows/A/start?wait=30s", {"v": 1})["id"]
        created = self.node.ctl("token", "create", "part", "--role", "app", "--workflows", "B", "-o", "json")
        for follower in (self.follow(f"gaps=true&instance={instance}"),
                         self.follow("gaps=true", json.loads(created.stdout)["token"])):
            self.assertEqual(follower.stream.status, 400)
            self.assertIn(b"all instances", follower.stream.read())


if __name__ == "__main__":
    unittest.main()

"""Requests that wait have their own share of the connections, and many waits can be checked in one request."""

import resource
import select
import unittest
from typing import Any

from harness import Node, NodeTest, receive, until

FILES = 512
FLOWS = """
process Remote() -> Number { retries = 0 }
workflow Ask() -> Number { Remote() }
workflow Held() -> Number { signal("go") as Number }
workflow Same(value: Text) -> Text { value }
"""


class Waits(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        resource.setrlimit(resource.RLIMIT_NOFILE, (FILES, FILES))
        cls.node = cls.start("a")
        cls.node.await_ready()
        cls.node.post("/v1/definitions", FLOWS)

    def test_waits_keep_nobody_else_out(self) -> None:
        node = self.node
        path = f"/v1/instances/{node.post('/v1/workflows/Ask/start')['id']}"
        waits = []
        for _ in range(FILES // 8 + 1):
            waits.append(node.send("GET", f"{path}?wait=5m"))
            self.assertTrue(node.get("/v1/health")["ready"])
        [refused] = until(lambda: [wait for wait in waits if select.select([wait.sock], [], [], 0)[0]])
        waits.remove(refused)
        self.assertIn("64 requests that wait", receive(refused).json["detail"])
        for stream in ("/v1/events", f"{path}/streams/text"):
            self.assertEqual(node.request("GET", stream).problem, (429, "busy"))
        start = "/v1/workflows/Held/start?wait=5m&key=late"
        self.assertEqual(node.request("POST", start).problem, (429, "busy"))
        self.assertEqual(node.sql("SELECT id FROM pi_instance WHERE key = 'late'"), [])
        self.assertEqual(node.ok("POST", start, None, {"Clusterd-Wait": "optional"})["state"], "running")

        poll = {"worker": "w", "processes": ["Remote"], "concurrency": 1}
        [call] = node.post("/v1/workers/poll", {**poll, "wait": "30s"})["calls"]
        waits.pop().close()
        until(lambda: node.request("GET", f"{path}?wait=1ms").status == 200)
        node.post("/v1/workers/poll", {**poll, "results": [{"call": call["call"], "output": 7}]})
        self.assertEqual({receive(wait).json["result"] for wait in waits}, {7})

    def finished(self, kind: str, ids: list[int], headers: Any = None) -> dict[int, Any]:
        items = self.node.ok("POST", f"/v1/finished/{kind}", {"ids": ids}, headers)["items"]
        return {item["id"]: item["outcome"] for item in items}

    def test_finished(self) -> None:
        node, quotes = self.node, '"' * 999
        short, long = (node.post("/v1/workflows/Same/start?wait=1m", {"value": v}) for v in (quotes, "a" * 2000))
        ids = [short["id"], long["id"], node.post("/v1/workflows/Held/start")["id"], 999]
        self.assertEqual(self.finished("instances", ids), {ids[0]: short, ids[1]: None, 999: None})
        self.assertEqual(len(node.post("/v1/finished/instances", {"ids": ids[:1] * 1000})["items"]), 1000)
        job = node.post("/v1/jobs", 'job idle { type = service  on = "nowhere"  exec = ["true"] }')["jobs"][0]["id"]
        self.assertEqual(self.finished("jobs", [job]), {})
        node.post(f"/v1/jobs/{job}/stop")
        until(lambda: self.finished("jobs", [job]) == {job: None})

        token = node.post("/v1/tokens", {"name": "other", "role": "app", "workflows": "Ask"})["token"]
        app = {"Authorization": f"Bearer {token}"}
        self.assertEqual(self.finished("instances", ids, app), dict.fromkeys(ids), "as if they did not exist")
        self.assertEqual(node.request("POST", "/v1/finished/jobs", {"ids": [job]}, app).status, 403)
        for kind, wrong in (("keys", [1]), ("jobs", ["1"]), ("jobs", [-1]), ("jobs", [1] * 1001), ("jobs", None)):
            self.assertEqual(node.request("POST", f"/v1/finished/{kind}", {"ids": wrong}).problem, (400, "invalid"))


if __name__ == "__main__":
    unittest.main()

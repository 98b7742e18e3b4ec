"""What a node does for the sake of reverse proxies, seen without one. behind_nginx.py has a real one."""

import http.client
import json
import socket
import unittest
from urllib.parse import quote, urljoin

from harness import SLOWNESS, Node, NodeTest, until

SIZE = 3 << 20


class Proxies(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("n")
        cls.node.await_ready()

    def old_request(self, method: str, path: str, mode: str = "keep-alive") -> http.client.HTTPResponse:
        with socket.create_connection(("127.0.0.1", self.node.port), timeout=30 * SLOWNESS) as connection:
            token = self.node.authorization["Authorization"]
            head = f"{method} {path} HTTP/1.0\r\nConnection: {mode}\r\nAuthorization: {token}\r\n\r\n"
            connection.sendall(head.encode())
            response = http.client.HTTPResponse(connection, method=method)
        self.addCleanup(response.close)
        response.begin()
        return response

    def test_downloads_have_a_length(self) -> None:
        for size in (0, SIZE):
            path = "/v1/files/" + self.node.post("/v1/files", bytes(size))["sha256"]
            self.assertEqual(self.old_request("HEAD", path).headers["Content-Length"], str(size))
            response = self.old_request("GET", path)
            self.assertEqual((response.length, len(response.read())), (size, size))
        backup = self.old_request("GET", "/v1/snapshot")
        length, body = backup.length, backup.read()
        self.assertEqual((len(body), body[:6]), (length, b"SQLite"))

    def test_other_responses_have_a_length(self) -> None:
        for path in ("/v1/health", "/v1/kv/missing", "/metrics"):
            response = self.old_request("GET", path, "close")
            self.assertEqual(response.length, len(response.read()), path)

    def test_a_connection_can_be_used_again_after_a_download(self) -> None:
        path = "/v1/files/" + self.node.post("/v1/files", bytes(SIZE))["sha256"]
        connection = self.node.send("GET", path)
        self.addCleanup(connection.close)
        for _ in range(5):
            self.assertEqual(len(connection.getresponse().read()), SIZE)
            connection.request("GET", self.node.prefix + path, headers=self.node.authorization)

    def test_events_over_http_1_0(self) -> None:
        self.node.post("/v1/definitions", "workflow One() -> Number { 1 }")
        instance = self.node.post("/v1/workflows/One/start?wait=30s")["id"]
        response = self.old_request("GET", f"/v1/events?instance={instance}")
        self.assertEqual((response.length, response.headers["X-Accel-Buffering"]), (None, "no"))
        self.assertTrue(response.read().endswith(b"event: end\ndata: {}\n\n"))

    def test_path_parameters_in_the_query(self) -> None:
        keys = ["-", "..", "/a", "a b+c", "a/../b", "a//b"]
        for key in keys:
            self.node.ok("PUT", f"/v1/kv/-?segment={quote(key, safe='')}", key)
        self.assertEqual([item["key"] for item in self.node.get("/v1/kv")["items"]], keys)
        self.assertEqual(self.node.request("GET", "/v1/kv/-").body, b"-")
        for path in ("kv/a?segment=b", "kv/-?segment=a&segment=b", "kv/-?segment=", "kv?segment=a"):
            self.assertEqual(self.node.request("GET", f"/v1/{path}").problem, (400, "invalid"), path)

    def test_a_request_for_another_node_has_no_effect(self) -> None:
        own = self.node.request("GET", "/v1/health").headers["Clusterd-Node"]
        self.assertEqual(own, str(self.node.get("/v1/cluster/info")["id"]))
        self.node.ok("GET", "/v1/status", None, {"Clusterd-Node": own})
        refused = self.node.request("PUT", "/v1/kv/k", "v", {"Clusterd-Node": "1"})
        self.assertEqual(refused.problem, (421, "misdirected"))
        self.assertEqual(self.node.request("GET", "/v1/kv/k").status, 404)
        code = self.node.post("/v1/login/codes")["code"]
        self.assertEqual(self.node.request("POST", "/v1/login", {"code": code + "1"}).problem, (421, "misdirected"))
        self.node.post("/v1/login", {"code": code})

    def test_a_worker_outlives_a_connection_that_was_meant_for_one_poll(self) -> None:
        self.node.post("/v1/definitions", "process Echo() -> Text  workflow Call() -> Text { Echo() }")
        poll = {"worker": "w", "processes": ["Echo"], "concurrency": 1, "pid": 1}
        direct = http.client.HTTPConnection("127.0.0.1", self.node.port, timeout=30 * SLOWNESS)
        self.addCleanup(direct.close)
        direct.request("POST", "/v1/workers/poll", json.dumps(poll), {**self.node.authorization, "Connection": "close"})
        self.assertEqual(direct.getresponse().status, 200)
        self.node.post("/v1/workflows/Call/start")
        until(lambda: [worker["running"] for worker in self.node.get("/v1/workers")["items"]] == [1], 10)

    def test_an_overtaken_poll_does_not_bring_back_slots(self) -> None:
        self.node.post("/v1/definitions", "process Late() -> Text  workflow CallLate() -> Text { Late() }")
        self.node.post("/v1/workflows/CallLate/start")

        def poll(**members: object) -> int:
            response = self.node.post("/v1/workers/poll", {"worker": "late", "processes": ["Late"], **members})
            return len(response["calls"])

        self.addCleanup(poll, concurrency=0, leave=True)
        self.assertEqual(poll(sequence=2, concurrency=0), 0)
        self.assertEqual(poll(sequence=1, concurrency=3, wait="500ms"), 0)
        until(lambda: poll(sequence=3, concurrency=1, wait="1s"))

    def test_a_worker_outlives_one_of_its_two_connections(self) -> None:
        self.node.post("/v1/definitions", "process Twice() -> Text  workflow CallTwice() -> Text { Twice() }")
        poll = {"worker": "two", "processes": ["Twice"], "concurrency": 1, "pid": 2}
        kept, idle = (http.client.HTTPConnection("127.0.0.1", self.node.port, timeout=30 * SLOWNESS) for _ in range(2))
        self.addCleanup(kept.close)
        for connection in (kept, idle):
            connection.request("POST", "/v1/workers/poll", json.dumps(poll), self.node.authorization)
            self.assertEqual(json.load(connection.getresponse())["calls"], [])
        idle.close()
        self.node.post("/v1/workflows/CallTwice/start")

        def running() -> list[int]:
            return [worker["running"] for worker in self.node.get("/v1/workers")["items"] if worker["pid"] == 2]

        until(lambda: running() == [1], 10)
        kept.close()
        until(lambda: not running(), 20)

    def test_the_document_keeps_a_prefix(self) -> None:
        server = self.node.get("/openapi.json")["servers"][0]["url"]
        self.assertEqual(urljoin("http://proxy.test/clusterd/openapi.json", server), "http://proxy.test/clusterd/")

    def test_lock_names_with_slashes(self) -> None:
        lease = {"lease": self.node.post("/v1/leases", {"ttl": "1m"})["id"]}
        for name in ("db/main", "db%2Fmain"):
            self.assertRegex(self.node.post(f"/v1/locks/{name}/acquire", lease)["key"], r"^lock/db/main/\d+$")
        self.node.post("/v1/locks/db/main/release", lease)
        until(lambda: not self.node.get("/v1/kv?prefix=lock/")["items"])


if __name__ == "__main__":
    unittest.main()

"""Bad input and bad clients, sent to the leader of three nodes. Each is refused at its documented limit, memory stays
bounded, and no election results. The cases that have to wait for a timeout run concurrently."""

import http.client
import json
import re
import resource
import select
import socket
import time
import unittest
from contextlib import ExitStack, suppress
from pathlib import Path

from harness import SLOWNESS, Node, NodeTest, leader_of, until

MIB = 1 << 20
FLOWS = """
process Remote() -> Number { retries = 0 }
workflow Ask() -> Number { Remote() }
workflow Same(value: Text) -> Text { value }
"""


def problem(connection: socket.socket) -> tuple[int, str]:
    with http.client.HTTPResponse(connection) as response:
        response.begin()
        assert response.headers["Content-Type"] == "application/problem+json"
        return response.status, json.loads(response.read())["code"]


class Limits(NodeTest):
    nodes: list[Node]
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        cls.nodes = cls.start_three()
        cls.nodes[0].post("/v1/definitions", FLOWS)

    def setUp(self) -> None:
        self.node = leader_of(self.nodes)
        self.term = self.node.get("/v1/status")["term"]
        self.sockets = ExitStack()
        self.addCleanup(self.sockets.close)

    def tearDown(self) -> None:
        self.assertEqual([node.get("/v1/status")["term"] for node in self.nodes], [self.term] * 3)

    def connect(self, data: bytes = b"") -> socket.socket:
        connection = self.sockets.enter_context(
            socket.create_connection(("127.0.0.1", self.node.port), timeout=40 * SLOWNESS)
        )
        connection.sendall(data)
        return connection

    def head(self, line: str, *headers: str) -> bytes:
        token = f"Authorization: {self.node.authorization['Authorization']}"
        return "\r\n".join([f"{line} HTTP/1.1", "Host: localhost", token, *headers, "", ""]).encode()

    def metric(self, name: str) -> float:
        return float(re.findall(f"^{name} (.*)", self.node.request("GET", "/metrics").body.decode(), re.M)[0])

    def assert_memory_grew_less(self, before: float, limit: int) -> None:
        if "asan" not in Path(f"/proc/{self.node.process.pid}/maps").read_text():  # It keeps freed memory.
            self.assertLess(self.metric("process_resident_memory_bytes") - before, limit)

    def test_oversized_and_malformed_requests(self) -> None:
        for data in (
            self.head("GET /v1/status", "X-Large: " + "a" * 17000),
            self.head("GET /v1/status", *["X-Many: " + "a" * 100] * 200),
            b"GET /" + b"a" * MIB,
            b"\x16\x03\x01 nonsense\r\n\r\n",
            self.head("POST /v1/sql", "Content-Length: -1"),
        ):
            self.assertEqual(problem(self.connect(data)), (400, "invalid"), data[:40])
        for data in (
            self.head("POST /v1/files", f"Content-Length: {16 * MIB + 1}"),
            self.head("POST /v1/files", f"Content-Length: {16 * MIB + 1}", "Expect: 100-continue"),
            self.head("POST /v1/files", f"Content-Length: {20 * MIB}") + bytes(20 * MIB),
            self.head("POST /v1/files", "Transfer-Encoding: chunked") + (b"100000\r\n" + bytes(MIB) + b"\r\n") * 17,
        ):
            self.assertEqual(problem(self.connect(data)), (413, "too_large"))
        self.assertEqual(problem(self.connect(self.head("PATCH /v1/status"))), (405, "method_not_allowed"))

    def test_malformed_and_deep_json(self) -> None:
        deep = b'{"value":' + b"[" * 200 + b"]" * 200 + b"}"
        for body in (b'{"value":', b"\xff", b'{"value":"a","value":"b"}', b"[" * 500_000, deep):
            for path in ("/v1/workflows/Same/start", "/v1/sql", "/v1/workers/poll", "/v1/definitions"):
                self.assertEqual(self.node.request("POST", path, body).problem, (400, "invalid"), (path, body[:20]))
        self.assertEqual(self.node.request("POST", "/v1/login", b" " * 1025).problem, (413, "too_large"))

    def test_pipelined_requests(self) -> None:
        connection = self.connect(self.head("GET /v1/health") * 3 + self.head("HEAD /v1/health", "Connection: close"))
        with connection.makefile("rb") as file:
            text = file.read()
        self.assertEqual((text.count(b"200 OK"), text.count(b'{"ready":true}')), (4, 3))

    def test_a_request_that_arrives_during_another_is_read_afterwards(self) -> None:
        poll = json.dumps({"worker": "w", "processes": ["Remote"], "concurrency": 0, "wait": "200ms"}).encode()
        connection = self.connect(self.head("POST /v1/workers/poll", f"Content-Length: {len(poll)}") + poll)
        self.node.get("/v1/health")
        connection.sendall(self.head("GET /v1/health", "Connection: close"))
        with connection.makefile("rb") as file:
            self.assertEqual(file.read().count(b"200 OK"), 2)

    def test_idle_connections(self) -> None:
        before = self.metric("process_resident_memory_bytes")
        allowed = min(2048, resource.getrlimit(resource.RLIMIT_NOFILE)[1] // 8)
        for _ in range(1000):
            self.connect()
        until(lambda: self.metric("clusterd_http_connections") >= min(1000, allowed))
        self.assert_memory_grew_less(before, 8 * MIB)
        oldest = self.connect()
        for _ in range(allowed):
            self.connect()
        self.assertEqual(oldest.recv(1), b"", "the least recently used connection makes room")
        self.assertLessEqual(self.metric("clusterd_http_connections"), allowed)

    def test_unfinished_uploads_share_a_memory_limit(self) -> None:
        before = self.metric("process_resident_memory_bytes")
        start = b"POST /v1/files HTTP/1.1\r\nContent-Length: 16000000\r\n\r\n" + bytes(12 * MIB)
        uploads = [self.connect(start) for _ in range(12)]
        self.assertEqual(problem(uploads[-1]), (429, "busy"))
        self.assert_memory_grew_less(before, 160 * MIB)
        self.node.ok("PUT", "/v1/kv/small", b"requests still work")

    def test_tiny_headers_count_towards_the_memory_limit(self) -> None:
        before = self.metric("process_resident_memory_bytes")
        senders = [self.connect(b"GET /v1/health HTTP/1.1\r\n" + b"a:\n" * 7000) for _ in range(300)]
        refused = until(lambda: select.select(senders[::-1], [], [], 0)[0])
        self.assertEqual(problem(refused[0]), (429, "busy"))
        self.assert_memory_grew_less(before, 120 * MIB)

    def test_replies_of_followers_do_not_wait_behind_many_senders(self) -> None:
        count = min(2000, resource.getrlimit(resource.RLIMIT_NOFILE)[1] // 8 - 8)
        senders = [self.connect() for _ in range(count)]
        until(lambda: self.metric("clusterd_http_connections") >= count)
        for sender in senders:
            sender.sendall(b"GET /v1/health HTTP/1.1\r\n" + b"a:\n" * 7000)
        with suppress(ConnectionError):  # If it has not been refused for lack of memory, its headers are now too long.
            senders[-1].sendall(b"a:\n" * 2000)
        self.assertIn(problem(senders[-1])[0], (400, 429))
        self.sockets.close()
        until(lambda: self.metric("clusterd_http_connections") < 10)

    def test_clients_that_stall(self) -> None:
        silent = {"worker": "silent", "processes": ["Remote"], "concurrency": 1, "wait": "30s"}
        first = self.node.post("/v1/workflows/Ask/start")["id"]
        self.assertEqual(self.node.post("/v1/workers/poll", silent)["calls"][0]["instance"], first)
        kept_open = self.node.send("POST", "/v1/workers/poll", {**silent, "concurrency": 0, "pid": 1, "wait": "0s"})
        self.addCleanup(kept_open.close)
        crashed = {**silent, "worker": "crashed"}
        second = self.node.post("/v1/workflows/Ask/start")["id"]
        self.assertEqual(self.node.post("/v1/workers/poll", crashed)["calls"][0]["instance"], second)
        self.node.send("POST", "/v1/workers/poll", crashed).close()

        slow_headers = self.connect(b"GET /v1/health HTTP/1.1\r\nX-Slow: ")
        slow_body = self.connect(self.head("POST /v1/sql", "Content-Length: 1000"))
        self.connect(self.head("GET /v1/events"))
        until(lambda: self.metric("clusterd_http_event_streams") == 1)
        for _ in range(40):
            self.node.post("/v1/workflows/Same/start", {"value": "a" * 200_000})
        before = self.metric("process_resident_memory_bytes")

        def send_slowly_until_all_are_gone() -> bool:
            with suppress(OSError):
                slow_headers.send(b"a")
                slow_body.send(b" ")
            time.sleep(0.2)
            return self.metric("clusterd_http_event_streams") == 0 and self.metric("clusterd_http_workers") == 0

        until(send_slowly_until_all_are_gone)
        self.assertEqual([problem(slow_headers), problem(slow_body)], [(408, "request_timeout")] * 2)
        self.assert_memory_grew_less(before, 64 * MIB)
        for instance in (first, second):
            self.assertIn("worker was lost", self.node.get(f"/v1/instances/{instance}?wait=30s")["error"])
        self.assertIn("Worker(processes=N)", self.node.get(f"/v1/instances/{first}")["error"])
        self.assertNotIn("Worker(processes=N)", self.node.get(f"/v1/instances/{second}")["error"])


if __name__ == "__main__":
    unittest.main()

"""One user fills a pool of a node, and others are still served. unit/shared_pool tests the rules themselves."""

import http.client
import json
import os
import select
import subprocess
import unittest
from contextlib import suppress
from typing import Any

from harness import CLUSTERCTL, Node, NodeTest, Response, receive, stop, until
from test_dns import ask, port_of

ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"


class Pools(NodeTest):
    node: Node
    heavy: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()
        cls.node.post("/v1/jobs", """job db { type = service  cpu = 0.01  exec = ["sleep", "600"]  ports = ["sql"]
            volumes = {data: "data"}  nodes = ["a"] }""", "waits for the state machine version")
        until(lambda: cls.node.sql("SELECT 1 FROM allocation WHERE state = 'running'"))
        cls.heavy = cls.token("heavy")

    @classmethod
    def token(cls, name: str) -> dict[str, str]:
        return {"Authorization": "Bearer " + cls.node.ctl("token", "create", name, "--role", "admin").stdout.strip()}

    def hold(self, method: str, path: str, body: Any = None, headers: Any = None) -> http.client.HTTPConnection:
        connection = self.node.send(method, path, body, {**self.heavy, **(headers or {})})
        self.addCleanup(connection.close)
        return connection

    def assert_full(self, response: Response, pool: str, limit: object) -> None:
        self.assertEqual(response.problem, (429, "busy"))
        self.assertIn(f"pool of {pool} is full (limit {limit})", response.json["detail"])

    def query_for_ever(self, token: dict[str, str]) -> subprocess.Popen[bytes]:
        command = [CLUSTERCTL, "--address", self.node.line("endpoint"), "--timeout", "60s", "sql", ENDLESS]
        process = subprocess.Popen(command, env={**os.environ, "CLUSTERD_TOKEN": token["Authorization"].split()[1]})
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def waits(self, token: dict[str, str]) -> bool:
        return not select.select([self.hold("POST", "/v1/sql", {"sql": "SELECT 1"}, token).sock], [], [], 0.5)[0]

    def test_sql(self) -> None:
        agent = self.start("agent", "--role", "agent", "--join", self.node.line("endpoint"), "--dns", "127.0.0.1:0")
        agent.await_ready()
        others = [self.token(name) for name in ("second", "third")]
        gate, done = self.root / "gate", self.root / "done"
        script = f"until [ -e {gate} ]; do sleep 0.1; done; {CLUSTERCTL} sql 'SELECT 1' && touch {done}"
        self.node.post("/v1/jobs", f"""job clusterd_probe {{
            exec = {json.dumps(["sh", "-c", script])}  trusted = true  nodes = ["agent"] }}""")
        until(lambda: len(self.node.sql("SELECT 1 FROM allocation WHERE state = 'running'")) == 2)
        slow = [self.query_for_ever(self.heavy) for _ in range(5)]
        until(lambda: self.waits(self.heavy))
        self.assertEqual(agent.sql("SELECT 1"), [[1]])
        slow += map(self.query_for_ever, others)
        until(lambda: self.waits(self.node.authorization))
        self.assertEqual(agent.ctl("problems").returncode, 0)
        self.assertEqual(ask("127.0.0.1", port_of(agent), "db.service.clusterd"), (0, 1))
        gate.touch()
        until(done.exists)
        self.assertEqual({each.poll() for each in slow}, {None}, "a slow query has ended")

    def test_uploads_and_the_problem(self) -> None:
        self.node.ctl("setting", "set", "problem_after", "0s")
        begun = [self.node.request("POST", f"/v1/files?size=9&sha256={n:064}", "x", self.heavy) for n in range(17)]
        self.assertEqual([each.status for each in begun[:16]], [200] * 16)
        self.assert_full(begun[16], "uploads", 16)
        self.node.post("/v1/files", "small")
        cause = "the node's pool of uploads is full (limit 16); its largest user is token heavy"
        problems = "SELECT subject, cause FROM problem WHERE kind = 'pool_full'"
        until(lambda: self.node.sql(problems) == [["a", cause]])
        last = f"/v1/files?size=9&sha256={0:064}&offset=1&upload={begun[0].json['upload']}"
        self.node.request("POST", last, "12345678", self.heavy)
        until(lambda: not self.node.sql(problems))

    def test_memory_of_requests(self) -> None:
        for size in 15 << 20, 15 << 20, 15 << 20, 15 << 20, 1 << 20:
            with suppress(ConnectionError):
                self.hold("POST", "/v1/files", bytes(size), {"Content-Length": "16000000"})
        body = bytes(4 << 20)
        refused = until(lambda: (one := self.node.request("POST", "/v1/files", body, self.heavy)).status == 429 and one)
        self.assert_full(refused, "HTTP requests", "64 MiB")
        self.node.post("/v1/files", body)

    def test_memory_of_responses(self) -> None:
        query = {"sql": "SELECT hex(zeroblob(5900000))"}
        responses = (self.hold("POST", "/v1/sql", query).getresponse() for _ in range(30))
        refused = next(each for each in responses if each.status != 200)
        self.assert_full(Response(refused.status, refused.headers, refused.read()), "unread HTTP responses", "64 MiB")
        self.node.sql("SELECT hex(zeroblob(100000))")

    def test_streams(self) -> None:
        pools = ("/v1/events", "event streams", 256), ("/v1/logs?job=db&follow=true", "log readers", 32)
        for path, pool, limit in pools:
            with self.subTest(pool):
                self.assertEqual({self.hold("GET", path).getresponse().status for _ in range(limit)}, {200})
                self.assertEqual(self.hold("GET", path, None, self.node.authorization).getresponse().status, 200)
                self.assert_full(receive(self.hold("GET", path)), pool, limit)
            self.doCleanups()

    def fill_with_commands(self, pool: str, limit: int, *arguments: str) -> None:
        """The command must print more than a pipe holds."""
        def begins(*connection: str) -> str:
            process = subprocess.Popen([CLUSTERCTL, *connection, *arguments], stdin=subprocess.DEVNULL,
                                       stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            self.addCleanup(process.communicate)
            self.addCleanup(process.kill)
            assert process.stdout and process.stderr
            return "yes" if process.stdout.read(1) else process.stderr.read().decode()

        local = "--data-dir", str(self.node.directory)
        remote = "--address", self.node.line("endpoint"), "--token-file", str(self.node.directory / "token")
        self.assertEqual({begins(*local) for _ in range(limit)}, {"yes"})
        self.assertEqual(begins(*remote), "yes")
        self.assertIn(f"pool of {pool} is full (limit {limit})", begins(*local))

    def test_exec_sessions(self) -> None:
        self.fill_with_commands("exec sessions", 16, "allocation", "exec", "1", "--", "yes")

    def test_volume_transfers(self) -> None:
        self.node.ctl("allocation", "exec", "1", "--", "sh", "-c", "head -c 5M /dev/urandom >data/large")
        self.fill_with_commands("volume transfers", 8, "volume", "export", "db", "data", "--live")

    def test_logs_of_finished_tasks(self) -> None:
        for name, count in ("report", 1), ("array", 6), ("array", 7):
            node = self.start("logs", "--log-kept-count", "4")
            until(lambda: node.ctl("status", "--wait").returncode == 0)
            (self.root / "job.flow").write_text(f"""job {name} {{ exec = ["echo", "hello"] }}
                process Step() -> () {{ job = {name} }}  workflow Main() -> () {{ Step() }}""")
            for _ in range(count):
                self.assertEqual(node.ctl("run", str(self.root / "job.flow")).returncode, 0)
            until(lambda: name == "report" or "ended tasks" in node.ctl("logs", "array").stderr)
            self.assertIn("hello", node.ctl("logs", "report").stdout)
            stop(node)


if __name__ == "__main__":
    unittest.main()

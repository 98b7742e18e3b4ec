"""Tokens with roles and the audit table, on three servers and an agent, over HTTP and with clusterctl over TCP."""

import http.client
import json
import os
import re
import signal
import subprocess
import unittest
from typing import Any

from harness import CLUSTERCTL, SLOWNESS, Node, NodeTest, can_sandbox, leader_of, receive, until

FLOWS = """
import File
process Double(n: Number) -> Number { retries = 0 }
workflow Twice(n: Number) -> Number { Double(n) }
process Size(f: File) -> Number { retries = 0 }
workflow Measure(f: File) -> Number { Size(f) }
"""
SIZER = """
import json, os, sys
for call in map(json.loads, sys.stdin):
    print(json.dumps({"call": call["call"], "output": os.path.getsize(call["input"]["f"])}), flush=True)
"""
ROLES = ("read", "work", "write", "admin")
ADMINISTRATIVE = (r"(POST|PUT|DELETE) /v1/(members|cluster|links|settings|time|tokens|secrets|namespaces)\b.*"
                  r"|GET /v1/snapshot")
POLL = {"worker": "w", "processes": ["Idle"], "concurrency": 1}


def bearer(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"}


def status(node: Node, token: str, path: str = "/v1/status") -> int:
    return node.request("GET", path, None, bearer(token)).status


def intended_roles(route: str) -> set[str]:
    if route in ("GET /openapi.json", "GET /v1/status", "GET /v1/limits", "GET /v1/files", "GET /v1/files/{sha256}"):
        return set(ROLES)
    if route.startswith("POST /v1/workers/") or route in ("GET /v1/workers/journal", "POST /v1/files"):
        return {"work", "write", "admin"}
    if re.fullmatch(ADMINISTRATIVE, route) or re.fullmatch(r"DELETE /v1/volumes/.*|GET /v1/volumes/.*/archive", route):
        return {"admin"}
    if route.startswith("GET ") or re.fullmatch(r"POST /v1/(sql|login/codes|logout|finished/{kind})", route):
        return {"read", "write", "admin"}
    return {"write", "admin"}


class Access(NodeTest):
    nodes: list[Node]
    leader: Node
    follower: Node
    agent: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        servers = cls.start_three()
        cls.agent = cls.start("agent", "--role", "agent", "--join", servers[0].line("endpoint"))
        cls.agent.await_ready()
        cls.agent.post("/v1/definitions", FLOWS, "waits for the state machine version")
        cls.nodes = [*servers, cls.agent]

    def setUp(self) -> None:
        self.leader = leader_of(self.nodes)
        self.follower = next(node for node in self.nodes if node is not self.leader)

    def create(self, name: str, role: str, *options: str) -> str:
        result = self.follower.ctl("token", "create", name, "--role", role, *options)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        return result.stdout.strip()

    def spawn(self, node: Node, token: str, *arguments: str) -> subprocess.Popen[str]:
        command = [CLUSTERCTL, "--address", node.line("endpoint"), *arguments]
        environment = {**os.environ, "CLUSTERD_TOKEN": token}
        process = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def ctl(self, node: Node, token: str, *arguments: str) -> tuple[str, int]:
        process = self.spawn(node, token, *arguments)
        return "".join(process.communicate(timeout=60 * SLOWNESS)), process.returncode

    def log_in(self, node: Node, token: str) -> Any:
        code = json.loads(self.ctl(node, token, "ui", "--no-browser", "-o", "json")[0])["code"]
        return node.ok("POST", "/v1/login", {"code": code}, {"Authorization": None})["token"]

    def audit(self, token: str) -> list[tuple[str, str]]:
        return [(row["action"], row["object"]) for row in self.agent.get(f"/v1/audit?token={token}")["items"]]

    def test_every_route_with_every_role(self) -> None:
        tokens = [(role, self.create(f"walk-{role}", role)) for role in ROLES]
        tokens.append(("read", self.log_in(self.follower, tokens[0][1])))
        for path, methods in self.agent.get("/openapi.json")["paths"].items():
            for method, operation in methods.items():
                route = f"{method.upper()} {path}"
                if operation.get("security") == []:
                    self.assertRegex(route, r"^(GET /(ui.*|v1/health)?|POST /v1/login|\w+ /v1/links/{link}.*)$")
                    continue
                self.assertEqual(set(operation["x-roles"]) & set(ROLES), intended_roles(route), route)
                # The unknown parameter stops a request that has passed the check of its role.
                url = re.sub(r"{\w+}", "1", path) + "?unknown=1"
                self.assertEqual(self.agent.request(method.upper(), url, None, {"Authorization": None}).status, 401)
                for role, token in tokens:
                    response = self.agent.request(method.upper(), url, None, bearer(token))
                    self.assertEqual(response.status, 400 if role in intended_roles(route) else 403, (route, role))

    def test_a_token_that_deletes_its_namespace_gets_the_response(self) -> None:
        token = self.leader.ctl("--namespace", "preview", "token", "create", "ci", "--role", "admin").stdout.strip()
        response = self.follower.request("DELETE", "/v1/namespaces/preview?with_content=true", None, bearer(token))
        self.assertEqual(response.status, 200)
        until(lambda: status(self.follower, token) == 401)

    def test_every_route_with_the_credential_of_a_task(self) -> None:
        if not can_sandbox():
            self.skipTest("no sandbox")
        script = "echo $CLUSTERD_TOKEN | sed 's/./& /g'; exec sleep 600"  # The spaces keep it from being masked.
        self.leader.post("/v1/jobs", f'job boxed {{ type = service  sandbox = true  exec = ["sh", "-c", "{script}"] }}')
        self.addCleanup(self.leader.post, "/v1/jobs/boxed/stop")
        query = (
            "SELECT a.id, a.state, n.name, a.error FROM allocation a JOIN node n ON n.id = a.node"
            " JOIN job j ON j.id = a.job WHERE j.name = 'boxed' AND a.state IN ('running', 'failed')"
        )
        allocation, state, name, error = until(lambda: self.leader.sql(query))[0]
        self.assertEqual(state, "running", error)
        token = "".join(until(lambda: self.leader.ctl("allocation", "logs", str(allocation)).stdout).split())
        home = next(node for node in self.nodes if node.name == name)
        self.assertEqual([status(node, token) for node in self.nodes], [403 if n is home else 401 for n in self.nodes])
        for path, methods in home.get("/openapi.json")["paths"].items():
            for method, operation in methods.items():
                if operation.get("security") != [] and path != "/openapi.json":
                    url = re.sub(r"{\w+}", str(allocation), path)
                    self.assertEqual(home.request(method.upper(), url, None, bearer(token)).status, 403, url)
        self.assertEqual(self.agent.ctl("allocation", "exec", str(allocation), "--", "true").returncode, 0)
        until(lambda: ("allocation exec", str(allocation)) in self.audit("local"))

    def test_a_new_token_works_on_every_node(self) -> None:
        token = self.agent.post("/v1/tokens", {"name": "fresh", "role": "read"})["token"]
        self.assertEqual([status(node, token, "/metrics") for node in self.nodes], [200] * 4)
        for node in (self.leader, self.follower, self.agent):
            self.assertEqual(self.ctl(node, token, "sql", "SELECT 1")[1], 0)
            text, code = self.ctl(node, token, "kv", "put", "k", "v")
            self.assertEqual(code, 1)
            self.assertIn('token "fresh" has the role read, but put needs write or admin', text)
        self.assertEqual(self.agent.request("POST", "/v1/tokens", {"name": "fresh", "role": "read"}).status, 409)
        late = self.start("late", "--role", "agent", "--join", self.leader.line("endpoint"))
        until(lambda: (code := status(late, token)) == 200 or self.assertEqual(code, 503))
        self.assertEqual(late.ctl("member", "leave").returncode, 0)
        until(lambda: ("member leave", "late") in self.audit("local"))
        until(lambda: "left" in [member["state"] for member in self.leader.get("/v1/members")["items"]])

    def test_a_worker_needs_only_the_role_work(self) -> None:
        serve = ("worker", "run", "-p", "Size", "--slots", "1", "--", "python3", "-c", SIZER)
        text, code = self.ctl(self.agent, self.create("not-a-worker", "read"), *serve)
        self.assertEqual(code, 1)
        self.assertIn("serving processes needs work, write or admin", text)
        worker = self.spawn(self.agent, self.create("sizer", "work"), *serve)
        file = self.leader.post("/v1/files", b"12345")
        self.assertEqual(self.leader.post("/v1/workflows/Measure/start?wait=50s", {"f": file}).get("result"), 5)
        self.follower.ok("DELETE", "/v1/tokens/sizer")
        self.assertIn('token "sizer" has been revoked', worker.communicate(timeout=30 * SLOWNESS)[1])
        self.assertEqual(worker.returncode, 1)

    def test_revocation_ends_open_requests_on_every_node(self) -> None:
        token = self.create("doomed", "write")
        login = self.log_in(self.agent, token)
        streams, polls, followers = [], [], []
        for node in (self.leader, self.follower, self.agent):
            connection = node.send("GET", "/v1/events", None, bearer(login))
            self.addCleanup(connection.close)
            streams.append(connection.getresponse())
            polls.append(node.send("GET", "/v1/watch?key=never&wait=5m", None, bearer(token)))
            poll = {**POLL, "wait": "60s"}
            # The first poll gets a warning, which would otherwise end the one that is to stay open.
            self.assertIn(b"no process", node.request("POST", "/v1/workers/poll", poll, bearer(token)).body)
            polls.append(node.send("POST", "/v1/workers/poll", poll, bearer(token)))
            followers.append(self.spawn(node, token, "status", "--follow"))
            assert followers[-1].stdout is not None and followers[-1].stdout.readline()
            until(lambda: b"\nclusterd_http_workers 1\n" in node.request("GET", "/metrics").body)
        result = self.follower.ctl("token", "revoke", "doomed", "-o", "json")
        self.assertEqual(json.loads(result.stdout), {"unconfirmed": []})
        for node in self.nodes:
            self.assertEqual((status(node, token), status(node, login)), (401, 401))
            self.assertIn(b"\nclusterd_http_workers 0\n", node.request("GET", "/metrics").body)
        self.assertEqual([receive(poll).status for poll in polls], [401] * 6)
        for stream in streams:
            with stream, self.assertRaises((http.client.IncompleteRead, ConnectionError)):
                stream.read()
        self.assertEqual([follower.wait(30 * SLOWNESS) for follower in followers], [1] * 3)

    def test_expiry(self) -> None:
        token = self.create("brief", "read", "--ttl", "1s")
        self.assertEqual(self.agent.request("GET", "/v1/watch?key=never&wait=50s", None, bearer(token)).status, 401)
        states = {row["name"]: row["state"] for row in json.loads(self.agent.ctl("token", "list", "-o", "json").stdout)}
        self.assertEqual(states["brief"], "expired")

    def test_a_login_cannot_gain_rights(self) -> None:
        login = self.log_in(self.leader, self.create("viewer", "read"))
        boss = self.log_in(self.leader, self.create("boss", "admin"))
        self.assertEqual(status(self.agent, login), 200)
        _, identity, expires, signature = login.split(".")
        other = boss.split(".")[1]
        for forged in (f"ui.{other}.{expires}.{signature}", f"ui.{identity}.9{expires}.{signature}", "ui."):
            self.assertEqual(status(self.agent, forged), 401)
        body = {"name": "lasting", "role": "admin"}
        self.assertEqual(self.agent.request("POST", "/v1/tokens", body, bearer(boss)).status, 403)

    def test_a_backup_holds_no_usable_token(self) -> None:
        token = self.create("saved", "admin")
        backup = self.root / "backup.db"
        backup.write_bytes(self.leader.request("GET", "/v1/snapshot", None, bearer(token)).body)
        until(lambda: ("snapshot save", self.leader.name) in self.audit("saved"))
        files = [path for path in self.root.rglob("*") if path.is_file()]
        for needle in (token[4:].encode(), bytes.fromhex(token[4:])):
            self.assertEqual([path for path in files if path.exists() and needle in path.read_bytes()], [])
        ((identity, envelope),) = self.leader.sql("SELECT hex(identity), hex(envelope) FROM token WHERE name = 'saved'")
        for value in (identity, envelope, envelope[-64:], envelope[34:98], "saved"):
            self.assertEqual([status(self.leader, prefix + value.lower()) for prefix in ("", "cdt_")], [401, 401])

        other = self.root / "other"
        other.mkdir()
        (other / "secret").touch(0o600)
        (other / "secret").write_text(os.urandom(24).hex())
        restore = [CLUSTERCTL, "snapshot", "restore", str(backup), "--data-dir", str(other / "restored")]
        subprocess.run(restore, check=True, capture_output=True)
        restored = Node(other, "restored")
        self.addCleanup(restored.kill)
        restored.await_ready()
        self.assertEqual(status(restored, token), 401)
        self.assertRegex(restored.ctl("token", "list").stdout, r"saved +admin +unusable")
        restored.ok("DELETE", "/v1/tokens/saved")

    def test_audit(self) -> None:
        token = self.create("auditee", "admin")
        job = self.root / "web.flow"
        job.write_text('job web { type = service  exec = ["sleep", "600"]  env = {PASSWORD: "hunter2"} }')
        for words in (
            "setting set retention 4321h",
            "setting set retention never",
            f"process register {job}",
            f"job run {job}",
            "job scale web 0",
            "job stop web",
            "kv put key hunter2",
            "workflow start Twice 1",
            "node eligibility agent --disable",
            "node eligibility agent --enable",
            "member remove nobody",
            "token create child --role read",
            "token revoke child",
        ):
            text, code = self.ctl(self.agent, token, *words.split())
            self.assertEqual(code, 1 if words.endswith(("never", "nobody")) else 0, (words, text))
        self.agent.ok("PUT", "/v1/secrets/db", b"hunter2", bearer(token))
        expected = [
            ("setting set", "retention"),
            ("register", "web"),
            ("job run", "web"),
            ("job scale", "web"),
            ("job stop", "web"),
            ("node disable", "agent"),
            ("node enable", "agent"),
            ("token create", "child"),
            ("token revoke", "child"),
            ("secret put", "db"),
        ]
        self.assertEqual(self.audit("auditee"), expected)
        self.assertIn(("token create", "auditee"), self.audit("local"))
        self.assertIn(("register", "Double, Twice, Size, Measure"), self.audit("cluster"))
        self.assertNotRegex(self.agent.ctl("audit").stdout, "hunter2|4321")
        rows = json.loads(self.agent.ctl(*"audit --by auditee --since 1h --limit 2 -o json".split()).stdout)
        self.assertEqual([(row["action"], row["object"]) for row in rows], expected[-2:])
        # The agent repeats this request if it learns of the new leader before the old one answers, and both record it.
        self.assertEqual(self.ctl(self.agent, token, "leader", "transfer", self.follower.name)[1], 0)
        added = until(lambda: self.audit("auditee")[len(expected):])
        self.assertEqual(set(added), {("leader transfer", self.follower.name)})

    def test_z_a_stalled_node_is_named_and_catches_up(self) -> None:
        token = self.create("missed", "admin")
        self.agent.process.send_signal(signal.SIGSTOP)
        try:
            result = self.leader.ctl("token", "revoke", "missed")
        finally:
            self.agent.process.send_signal(signal.SIGCONT)
        self.assertIn('have not confirmed the change: ["agent"]', result.stderr)
        until(lambda: status(self.agent, token) == 401)

    def test_zz_a_node_without_a_leader(self) -> None:
        reader, admin = self.create("alone-read", "read"), self.create("alone-admin", "admin")
        for node in self.nodes:
            if node is not self.follower:
                node.kill()
        until(lambda: b"\nclusterd_raft_has_leader 0\n" in self.follower.request("GET", "/metrics").body)
        self.assertEqual(status(self.follower, reader, "/metrics"), 200)
        save = ("--timeout", "300ms", "--consistency", "local", "snapshot", "save", str(self.root / "alone.db"))
        self.assertIn('cannot confirm that token "alone-admin"', self.ctl(self.follower, admin, *save)[0])
        self.assertEqual(self.follower.ctl(*save[2:]).returncode, 0)


if __name__ == "__main__":
    unittest.main()

"""Tokens with a scope, on three servers and an agent, over HTTP and with clusterctl over TCP."""

import json
import os
import re
import subprocess
import unittest
from typing import Any

from harness import CLUSTERCTL, SLOWNESS, Node, NodeTest, Response, leader_of, until
from test_code import Worker, brief, op

FLOWS = """
import File
process Say(text: Text) -> Text { exec = ["sh", "-c", "echo $0 >&2; echo $0", text]  stdout = text }
workflow Checkout(item: Text) -> [Text] { [Say(item), signal("paid") as Text] }
workflow CartView() -> Text { signal("paid") as Text }
workflow Payout(item: Text) -> [Text] { [Say(item), signal("paid") as Text] }
workflow Carts() -> Number { 1 }
process Show(file: File) -> Text { exec = ["cat", file]  stdout = text }
workflow CartViewFile(file: File) -> Text { Show(file) }
"""
FILES = "((GET|POST) /v1/files|GET /v1/files/{sha256}|GET /v1/limits|GET /openapi.json)"
OPEN_ROUTES = {
    "app": FILES
    + r"|\w+ /v1/(workflows(?!/{name}/links)|requests|instances(?!/{id}/(move|keep|unkeep))|instance-counts|bulk"
    + r"|events|event-log)\b.*"
    + r"|\w+ /v1/(kv|watch|transactions|locks|finished)\b.*|(POST|DELETE) /v1/leases.*",
    "scoped-work": FILES + "|POST /v1/declarations|POST /v1/workers/(poll|chunks|links)|GET /v1/workers/journal",
}
UNUSED_ID = 987654


class Scopes(NodeTest):
    nodes: list[Node]
    leader: Node
    follower: Node
    agent: Node
    app: str
    payout: int

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        servers = cls.start_three()
        cls.agent = cls.start("agent", "--role", "agent", "--join", servers[0].line("endpoint"))
        cls.agent.await_ready()
        cls.agent.post("/v1/definitions", FLOWS, "waits for the state machine version")
        cls.leader = leader_of(servers)
        cls.follower = next(node for node in servers if node is not cls.leader)
        cls.nodes = [cls.leader, cls.follower, cls.agent]
        cls.app = cls.create("shop", "app", workflows="Checkout,CartV*", keys="shop/")
        cls.payout = cls.leader.post("/v1/workflows/Payout/start?key=pay&queue=pay", {"item": "secret"})["id"]
        until(lambda: cls.leader.get(f"/v1/instances/{cls.payout}/logs")["items"])

    @classmethod
    def create(cls, name: str, role: str, **scope: str) -> str:
        return str(cls.agent.post("/v1/tokens", {"name": name, "role": role, **scope})["token"])

    def ask(self, node: Node, route: str, body: Any = None, token: str = "", key: str | None = None) -> Response:
        method, path = route.split()
        headers = {"Authorization": f"Bearer {token or self.app}", "Idempotency-Key": key}
        return node.request(method, path, body, headers)

    def ok(self, node: Node, route: str, body: Any = None, **options: Any) -> Any:
        response = self.ask(node, route, body, **options)
        self.assertEqual(response.status, 200, (route, response.body))
        return response.json

    def ctl(self, node: Node, *arguments: str, token: str = "") -> tuple[int, str]:
        command = [CLUSTERCTL, "--address", node.line("endpoint"), *arguments]
        environment = {**os.environ, "CLUSTERD_TOKEN": token or self.app}
        result = subprocess.run(
            command, env=environment, capture_output=True, text=True, timeout=60 * SLOWNESS, check=False
        )
        return result.returncode, result.stdout + result.stderr

    def routes(self) -> list[tuple[str, Any]]:
        paths = self.agent.get("/openapi.json")["paths"]
        routes = [(f"{method.upper()} {path}", each) for path in paths for method, each in paths[path].items()]
        return [(route, operation) for route, operation in routes if operation.get("security") != []]

    def assert_payout_is_untouched(self) -> None:
        row = self.leader.get("/v1/instances/key:pay")
        self.assertEqual((row["id"], row["state"], row["phase"]), (self.payout, "running", None))

    def test_bulk_work_does_not_erase_a_start_with_an_idempotency_key(self) -> None:
        node = self.start("alone")
        node.await_ready()
        node.post("/v1/definitions", FLOWS, "waits for the state machine version")
        token = node.post("/v1/tokens", {"name": "till", "role": "app", "workflows": "Carts"})["token"]
        route = "POST /v1/workflows/Carts/start?wait=30s"
        first = self.ok(node, route, {}, token=token, key="pay")
        for key in "abc":
            self.ok(node, route + "&key=", {}, token=token, key=key)
        node.ctl("setting", "set", "retention_count", "1")
        until(lambda: node.sql("SELECT id, key FROM pi_instance ORDER BY 1") == [[1, None], [4, None]])
        self.assertEqual(self.ok(node, route, {}, token=token, key="pay"), first)

    def test_creating_and_listing(self) -> None:
        result = self.follower.ctl("token", "create", "till", "--role", "app", "--workflows", "Cart*", "--keys", "t/")
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        result = self.follower.ctl("token", "create", "crew", "--role", "work", "--workflows", "A", "-o", "json")
        self.assertEqual(json.loads(result.stdout)["role"], "work")
        expected = [["crew", "work", "A", None], ["till", "app", "Cart*", "t/"]]
        rows = self.agent.sql("SELECT name, role, workflows, keys FROM token WHERE name IN ('crew', 'till') ORDER BY 1")
        self.assertEqual(rows, expected)
        printed = json.loads(self.agent.ctl("token", "list", "-o", "json").stdout)
        for items in (self.agent.get("/v1/tokens")["items"], printed):
            listed = [[item[column] for column in ("name", "role", "workflows", "keys")] for item in items]
            self.assertEqual([row for row in listed if row[0] in ("crew", "till")], expected)
        for role, scope in [("app", {}), ("work", {"workflows": ""}), ("write", {"workflows": "A"})]:
            self.assertEqual(self.agent.request("POST", "/v1/tokens", {"name": "x", "role": role, **scope}).status, 400)
            flags = [word for name, value in scope.items() for word in (f"--{name}", value)]
            self.assertEqual(self.agent.ctl("token", "create", "x", "--role", role, *flags).returncode, 2)

    def test_every_route_is_closed_unless_it_is_listed(self) -> None:
        tokens = {"app": self.app, "scoped-work": self.create("walker", "work", workflows="*")}
        for route, operation in self.routes():
            for role, token in tokens.items():
                is_open = bool(re.fullmatch(OPEN_ROUTES[role], route))
                self.assertEqual(role in operation["x-roles"], is_open, (route, role))
                # The unknown parameter stops a request that has passed the check of its role.
                response = self.ask(self.agent, re.sub(r"{\w+}", "1", route) + "?unknown=1", token=token)
                self.assertEqual(response.status, 400 if is_open else 403, (route, role))

    def test_another_instance_looks_like_none_on_every_route(self) -> None:
        routes = [route for route, each in self.routes() if " /v1/instances/{id}" in route and "app" in each["x-roles"]]
        self.assertGreater(len(routes), 14)
        routes += ["GET /v1/instances/{id}?wait=1s", "GET /v1/events?instance={id}"]
        for node in self.nodes:
            for route in routes:
                body = '"x"' if "{name}" in route and route.startswith("POST") else None
                pairs = [(str(self.payout), str(UNUSED_ID))] + [("key:pay", "key:nil")] * ("events" not in route)
                for pair in pairs:
                    other, none = [self.ask(node, route.format(id=each, name="paid"), body) for each in pair]
                    self.assertEqual((other.status, none.status), (404, 404), route)
                    shown, replaced = (each.replace("key:", "") for each in pair)
                    self.assertEqual(other.json["detail"], none.json["detail"].replace(replaced, shown))
            for query in ("process=Payout", "key=pay", "key_prefix=pay", "queue=pay", "argument=secret"):
                self.assertEqual(self.ok(node, f"GET /v1/instances?{query}")["items"], [])
                self.assertEqual(len(node.get(f"/v1/instances?{query}")["items"]), 1)
        self.assert_payout_is_untouched()

    def test_its_own_instances(self) -> None:
        for node in self.nodes:
            start = f"POST /v1/workflows/Checkout/start?key=checkout-{node.name}&queue=shop/q"
            instance = self.ok(node, start, {"item": "lamp"})["id"]
            path = f"/v1/instances/key:checkout-{node.name}"
            self.assertEqual(until(lambda: self.ok(node, f"GET {path}/logs")["items"])[0]["text"], "lamp\n")
            self.ok(node, f"POST {path}/pause")
            self.ok(node, f"POST {path}/resume")
            self.assertIn("signal", [call["reason"] for call in self.ok(node, f"GET {path}/waiting")["calls"]])
            self.ok(node, f"POST {path}/signals/paid", '"yes"')
            self.assertEqual(self.ok(node, f"GET {path}?wait=30s")["result"], ["lamp", "yes"])
            for part in ("", "/calls", "/history", "/progress", "/signals", "/published"):
                self.assertEqual(self.ok(node, f"GET {path}{part}"), node.get(path + part))
            query = "/v1/instances?process=Checkout&since=1&key_prefix=checkout-&state=completed"
            self.assertEqual([row["id"] for row in self.ok(node, f"GET {query}")["items"]], [instance])
            self.assertIn(b'"kind":"result"', self.ask(node, f"GET /v1/events?instance={instance}").body)
            self.ok(node, f"DELETE {path}")

    def test_the_stream_of_all_events_has_only_its_own(self) -> None:
        for prefix in "", "/ns/default":
            self.check_own_events(f"{prefix}/v1/events?after=0")

    def check_own_events(self, path: str) -> None:
        connection = self.agent.send("GET", path, None, {"Authorization": f"Bearer {self.app}"})
        self.addCleanup(connection.close)
        stream = connection.getresponse()
        other = self.leader.post("/v1/workflows/Carts/start")["id"]
        own = self.ok(self.agent, "POST /v1/workflows/CartView/start")["id"]
        seen: list[int] = []
        while own not in seen:
            line = stream.readline()
            self.assertTrue(line)
            seen += [json.loads(line[5:])["instance"]] if line.startswith(b"data:") else []
        self.assertEqual({other, self.payout} & set(seen), set())

    def test_starting(self) -> None:
        done = self.leader.post("/v1/workflows/Carts/start?key=cartview-done&wait=30s")["id"]
        for node in self.nodes:
            for path in (
                "Payout/start",
                "Missing/start",
                "CartView/start?queue=pay",
                "CartView/start?key=pay",
                "CartView/start?key=payout-7",
                "CartView/start?key=cartviews",
                "CartView/start?queue=free",
                "CartView/requests/paid?key=free",
                "CartView/start?key=cartview-done&reuse_key=true",
                "CartView/signals/paid?key=cartview-done",
                "Payout/signals/paid?key=pay",
            ):
                body = {"value": "x"} if "/paid" in path else None
                self.assertEqual(self.ask(node, f"POST /v1/workflows/{path}", body).status, 403, path)
        self.assertEqual(self.leader.get("/v1/instances/key:cartview-done")["id"], done)
        self.assertIn("Carts?", self.leader.request("POST", "/v1/workflows/CartV/start").json["detail"])
        response = self.ask(self.agent, "POST /v1/workflows/CartV/start")
        self.assertEqual(response.json["detail"], "there is no workflow CartV")

    def test_a_fork_needs_a_queue_that_it_may_use(self) -> None:
        other, own = (self.leader.post(f"/v1/workflows/CartView/start?queue={queue}&key=forks/{queue}", {})["id"]
                      for queue in ("refunds", "shop/refunds"))
        refused = self.ask(self.follower, f"POST /v1/instances/{other}/fork")
        self.assertEqual(refused.status, 403)
        self.assertIn('cannot use the queue "refunds"', refused.json["detail"])
        page = self.ok(self.follower, "POST /v1/bulk/fork?state=running&key_prefix=forks/")
        self.assertEqual([[each["id"] for each in page[name]] for name in ("refused", "done")], [[other], [own]])

    def test_idempotency_keys_are_its_own(self) -> None:
        start = "/v1/workflows/CartView/start?key="
        for key in ("once", "k" * 256):
            other = self.leader.post(start, None, key)["id"]
            ids = {self.ok(node, f"POST {start}", key=key)["id"] for node in self.nodes}
            self.assertEqual(len(ids), 1)
            self.assertNotIn(other, ids)
        own = self.ok(self.agent, "POST /v1/workflows/CartView/start", key="payout-8")["id"]
        self.assertIsNone(self.leader.get(f"/v1/instances/{own}")["key"])

    def test_keys_leases_and_locks(self) -> None:
        rival = self.create("shop2", "app", keys="shop/")
        tokens = (rival, self.leader.line("token"))
        others = [self.ok(self.leader, "POST /v1/leases", {"ttl": "5m"}, token=token) for token in tokens]
        for node in self.nodes:
            lease = self.ok(node, "POST /v1/leases", {"ttl": "5m"})["id"]
            self.ok(node, f"PUT /v1/kv/shop/k?lease={lease}", "v")
            self.assertEqual([item["key"] for item in self.ok(node, "GET /v1/kv?prefix=shop/")["items"]], ["shop/k"])
            self.assertTrue(self.ok(node, "POST /v1/locks/shop/l/acquire", {"lease": lease})["held"])
            self.assertEqual(self.ask(node, "POST /v1/locks/bank/acquire", {"lease": lease}).status, 403)
            self.assertEqual(self.ask(node, "GET /v1/kv").status, 403)
            self.ok(node, f"POST /v1/leases/{lease}/renew")
            self.ok(node, f"DELETE /v1/leases/{lease}")
            for other in (each["id"] for each in others):
                for route in ("POST /v1/leases/{}/renew", "DELETE /v1/leases/{}", "PUT /v1/kv/shop/k?lease={}"):
                    self.assertEqual(self.ask(node, route.format(other)).status, 404, route)
                for branch in ("then", "else"):
                    body = {branch: [{"key": "shop/k", "value": "v", "lease": other}]}
                    self.assertEqual(self.ask(node, "POST /v1/transactions", body).status, 404)
        for each in others:
            self.leader.post(f"/v1/leases/{each['id']}/renew")

    def test_the_keys_of_backups_are_read_only(self) -> None:
        token, key = self.create("backups", "app", keys="cluster_backup/"), "cluster_backup/take_over/a"
        self.leader.ok("PUT", f"/v1/kv/{key}", "none")
        self.assertEqual(self.ask(self.agent, f"PUT /v1/kv/{key}", "v", token=token).status, 403)
        self.assertEqual(self.ask(self.agent, f"DELETE /v1/kv/{key}", token=token).status, 403)
        for branch in ("then", "else"):
            body = {branch: [{"key": key, "value": "v"}]}
            self.assertEqual(self.ask(self.agent, "POST /v1/transactions", body, token=token).status, 403)
        self.assertEqual(self.ask(self.agent, f"GET /v1/kv/{key}", token=token).body, b"none")
        self.assertEqual(self.leader.sql("SELECT * FROM audit WHERE action = 'backup take-over'"), [])

    def test_a_short_prefix_does_not_reach_the_state_of_the_cluster(self) -> None:
        cases = {"c": (["cluster_backup/x", "clusterd/x", "lock/clusterd/jobs/db/x"], ["cluster_backups", "cow"]),
                 "l": (["lock/payroll/1"], ["lock/lamp/1", "low"])}
        for prefix, (hidden, own) in cases.items():
            token = self.create(f"short-{prefix}", "app", keys=prefix, workflows="Carts")
            first = min(self.leader.ok("PUT", f"/v1/kv/{key}", "v")["version"] for key in hidden)
            for key in hidden:
                for request in f"GET /v1/kv/{key}", f"DELETE /v1/kv/{key}", f"GET /v1/kv?prefix={key}":
                    self.assertEqual(self.ask(self.agent, request, token=token).status, 403, request)
            for key in own:
                self.ok(self.agent, f"PUT /v1/kv/{key}", "v", token=token)
            for request in f"GET /v1/kv?prefix={prefix}&limit=2", f"GET /v1/watch?prefix={prefix}&from={first}":
                body = self.ask(self.leader, request, token=token).body.decode()
                self.assertEqual(re.findall('"key":"(.*?)"', body), own, body)
            self.assertEqual(self.ctl(self.agent, "kv", "delete", "--prefix", prefix, token=token), (0, "2\n"))
            for key in hidden:
                self.leader.ok("DELETE", f"/v1/kv/{key}")
            start = "POST /v1/workflows/Carts/start?queue=clusterd_notices"
            self.assertEqual(self.ask(self.agent, start, token=token).status, 403)

    def test_transactions_are_audited_like_puts(self) -> None:
        token, key = self.create("writer", "write"), "cluster_backup/take_over/"
        taken = [{"key": key + name, "value": value} for name, value in (("x", "1"), ("y", "1"), ("z", "none"))]
        for version in 0, 1:
            body = {"if": [{"key": "absent", "version": version}], "then": taken, "else": [{"key": key, "value": "1"}]}
            self.ok(self.agent, "POST /v1/transactions", body, token=token)
        rows = self.leader.sql("SELECT token, object FROM audit WHERE action = 'backup take-over' ORDER BY id")
        self.assertEqual(rows, [["writer", key + name] for name in ("x", "y", "")])

    def test_clusterctl(self) -> None:
        for node in (self.follower, self.agent):
            key = f"shop/ctl-{node.name}"
            self.assertEqual(self.ctl(node, "workflow", "start", "Checkout", "lamp", "--key", key)[0], 0)
            self.assertEqual(self.ctl(node, "workflow", "signal", key, "paid", '"yes"'), (0, ""))
            self.assertEqual(self.ctl(node, "workflow", "wait", key), (0, '["lamp","yes"]\n'))
            for form in ("table", "json"):
                for command in (
                    ["show", key],
                    ["history", key, "--follow"],
                    ["logs", key, "--follow"],
                    ["list", "--key-prefix", key, "--since", "1h", "--state", "completed"],
                ):
                    code, text = self.ctl(node, "workflow", *command, "-o", form)
                    self.assertEqual((code, "lamp" in text), (0, True), text)
            for options in ([], ["--undo"]):
                self.assertIn("a scoped token cannot", self.ctl(node, "workflow", "keep", key, *options)[1])
            self.assertEqual(self.ctl(node, "workflow", "metrics", key)[0], 0)
            self.assertNotIn("Payout", self.ctl(node, "workflow", "list")[1])
            for verb in ("show", "history", "logs", "wait", "cancel", "terminate", "pause", "retry", "metrics"):
                expected = (1, f"clusterctl: there is no workflow with the id {self.payout}; "
                               "if it has finished, retention may have deleted it\n")
                self.assertEqual(self.ctl(node, "workflow", verb, str(self.payout)), expected, verb)
            self.assertEqual(self.ctl(node, "kv", "put", f"shop/{key}", "v")[0], 0)
            self.assertEqual(self.ctl(node, "kv", "delete", f"shop/{key}")[0], 0)
            self.assertEqual(self.ctl(node, "lock", "shop/l", "--", "true")[0], 0)
            for command in (["sql", "SELECT id FROM pi_instance"], ["process", "list"], ["job", "list"]):
                code, text = self.ctl(node, *command)
                self.assertEqual((code, "permission denied" in text), (1, True), text)
            # The clusterctl of release 0.10 sends this statement.
            self.assertRegex(self.ctl(node, "sql", "SELECT 1 FROM sqlite_schema WHERE name = 'request'")[1],
                             r"if clusterctl is older than release [0-9.]+, upgrade it")
        self.assert_payout_is_untouched()

    def worker(self, node: Node, token: str, *processes: Any) -> Worker:
        worker = Worker(node, list(processes), token=token)
        self.addCleanup(worker.leave)
        return worker

    def test_a_worker_declares_and_serves_only_its_names(self) -> None:
        token = self.create("mailer", "work", workflows="Mail*")
        self.ok(self.agent, "POST /v1/declarations", {"steps": [{"name": "MailOne"}]}, token=token)
        for body in ({"steps": [{"name": "MailTwo"}, {"name": "Charge"}]}, {"workflows": [{"name": "Charge"}]}):
            self.assertEqual(self.ask(self.agent, "POST /v1/declarations", body, token).status, 403)
        source = "workflow MailX() -> Number { 1 }"
        self.assertEqual(self.ask(self.agent, "POST /v1/declarations", source, token).status, 400)
        self.assertEqual(self.leader.sql("SELECT name FROM process WHERE name GLOB 'Mail*'"), [["MailOne"]])
        unscoped = self.worker(self.agent, "", "MailOne")
        unscoped.poll()
        for worker, name in ((unscoped.id, "MailOne"), ("new", "Say")):
            poll = {"worker": worker, "processes": [name], "concurrency": 4}
            self.assertEqual(self.ask(self.agent, "POST /v1/workers/poll", poll, token).status, 403)

    def test_a_function_reaches_only_its_names(self) -> None:
        for node in self.nodes:
            name = f"Own{node.name}"
            token = self.create(name, "work", workflows=f"{name},CartView")
            self.ok(node, "POST /v1/declarations", {"workflows": [{"name": name}]}, token=token)
            worker = self.worker(node, token, {"name": name, "workflow": True})
            path = f"/v1/instances/{self.leader.post(f'/v1/workflows/{name}/start')['id']}"
            worker.turn(
                op("call", 1, "Say", args={"text": "x"}),
                op("start", 2, "Carts"),
                op("send", 3, "paid", instance=self.payout, value="x"),
                op("send", 4, "paid", instance=UNUSED_ID, value="x"),
                op("start", 5, "CartView", queue="pay"),
                op("start", 6, "CartView"),
                op("send", 7, "paid", child=6, value="fine"),
                op("start", 8, "CartView", key="payout-9"),
                op("start", 9, "CartView", queue="free"),
                op("send", 10, "paid", instance_key="payout-9", workflow="CartView", value="x"),
                op("send", 11, "paid", instance_key=f"cartview-{node.name}", workflow="CartView", value="x"),
            )
            call = worker.next()
            entries = [entry for entry in worker.journal(call) if entry["type"] in ("result", "failure")]
            outcomes = [outcome[-1] for outcome in sorted(brief(entries))]
            self.assertEqual(outcomes[:7], ["error", "error", "not_found", "not_found", "error", "fine", None])
            self.assertEqual(outcomes[7:], ["error", "error", "error", None])
            worker.answer(call, op("fail", error="denied", settled=0))
            self.leader.post(f"{path}/retry")
            calls = self.leader.get(f"{path}/calls")["items"][:5]
            self.assertEqual(["a retry cannot change that" in call["error"] for call in calls], [True] * 5)
        self.assert_payout_is_untouched()

    def test_a_step_reads_no_journal_and_a_receipt_is_not_transferable(self) -> None:
        self.leader.post("/v1/declarations", {"workflows": [{"name": "Boss"}], "steps": [{"name": "Chore"}]})
        token = self.create("chores", "work", workflows="Chore")
        boss = self.worker(self.leader, "", {"name": "Boss", "workflow": True})
        instance = self.leader.post("/v1/workflows/Boss/start")["id"]
        activation = boss.next()
        # The same id and receipt are of no use on another node with a scoped token.
        stranger = self.worker(self.agent, token, "Chore")
        stranger.id = boss.id
        stranger.held = {activation["call"]}
        answer = {"token": "t", "commands": [op("return", value="wrong")]}
        stranger.poll(logs=[{"call": activation["call"], "text": "wrong\n"}])
        stranger.report(activation, output=answer)
        boss.answer(activation, op("call", 1, "Chore"))
        call = stranger.next()
        journal = f"GET /v1/workers/journal?worker={stranger.id}&call={call['call']}"
        self.assertEqual(self.ask(self.agent, journal, token=token).status, 404)
        stranger.report(call, output="done")
        self.assertEqual(boss.turn(op("return", value="right")), [(1, "done")])
        self.assertEqual(self.leader.get(f"/v1/instances/{instance}?wait=30s")["result"], "right")
        self.assertEqual(self.leader.get(f"/v1/instances/{instance}/logs")["items"], [])

    def test_files_belong_to_their_scope(self) -> None:
        for node in self.nodes:
            content = f"payroll of {node.name}"
            file = self.leader.post("/v1/files", content)
            download = f"GET /v1/files/{file['sha256']}"
            self.assertEqual(self.ask(node, download).status, 404)
            escaped = json.dumps({"file": file}).replace("sha256", "sh\\u0061256")
            for body in ({"file": file}, escaped):
                self.assertEqual(self.ask(node, "POST /v1/workflows/CartViewFile/start", body).status, 403)
            code, text = self.ctl(node, "workflow", "start", "CartViewFile", json.dumps(file))
            self.assertEqual((code, "upload it with this token" in text), (1, True), text)
            claim = f"POST /v1/files?sha256={file['sha256']}&size={file['size']}"
            self.assertNotIn("sha256", self.ok(node, claim))
            self.assertEqual(self.ask(node, download).status, 404)
            self.assertEqual(self.ok(node, "POST /v1/files", content), file)
            self.assertEqual(self.ask(node, download).body, content.encode())
            started = self.ok(node, "POST /v1/workflows/CartViewFile/start?wait=30s", {"file": file})
            self.assertEqual(started["result"], content)

    def test_a_file_that_its_workflow_was_given(self) -> None:
        file = self.leader.post("/v1/files", "an invoice")
        instance = self.leader.post("/v1/workflows/CartViewFile/start?wait=30s", {"file": file})["id"]
        download = f"GET /v1/files/{file['sha256']}"
        self.assertEqual([self.ask(node, download).body for node in self.nodes], [b"an invoice"] * 3)
        target = self.root / "invoice"
        self.assertEqual(self.ctl(self.agent, "file", "get", file["sha256"], str(target))[0], 0)
        self.assertEqual(target.read_text(), "an invoice")
        self.leader.ok("DELETE", f"/v1/instances/{instance}")
        self.assertEqual(self.ask(self.agent, download).status, 404)
        target.write_text("a photo")
        result = self.ctl(self.agent, "workflow", "start", "CartViewFile", str(target), "--wait")
        self.assertEqual(result, (0, '"a photo"\n'))

    def test_a_worker_uses_only_its_own_files(self) -> None:
        given, other = (self.leader.post("/v1/files", content) for content in ("given", "of another"))
        token = self.create("scanner", "work", workflows="Scan")
        declaration = {"steps": [{"name": "Scan", "parameters": [{"name": "file", "default": other}]}]}
        self.assertEqual(self.ask(self.agent, "POST /v1/declarations", declaration, token).status, 403)
        self.leader.post("/v1/declarations", {"workflows": [{"name": "Office"}], "steps": [{"name": "Scan"}]})
        office = self.worker(self.leader, "", {"name": "Office", "workflow": True})
        scanner = self.worker(self.agent, token, "Scan")
        self.leader.post("/v1/workflows/Office/start", {"other": other})
        office.turn(op("call", 1, "Scan", args={"file": given}))
        call = scanner.next()
        statuses = [self.ask(self.agent, f"GET /v1/files/{f['sha256']}", token=token).status for f in (given, other)]
        self.assertEqual(statuses, [200, 404])
        scanner.report(call, output=other)
        self.assertEqual(office.turn(op("call", 2, "Scan")), [(1, "failure", "type")])
        own = self.ok(self.agent, "POST /v1/files", "scanned", token=token)
        scanner.report(scanner.next(), output=own)
        self.assertEqual(office.turn(op("return")), [(2, own)])

    def test_a_scope_of_all_workflows_may_use_any_key_and_file(self) -> None:
        file = self.leader.post("/v1/files", "for all")
        app, work = (self.create(f"every-{role}", role, workflows="*") for role in ("app", "work"))
        self.leader.post("/v1/declarations", {"workflows": [{"name": "Everything"}]})
        worker = self.worker(self.agent, work, {"name": "Everything", "workflow": True})
        self.ok(self.agent, "POST /v1/workflows/Everything/start?key=order-1", token=app)
        worker.turn(op("start", 1, "CartViewFile", key="order-2", queue="orders", args={"file": file}))
        self.assertEqual(worker.turn(op("return")), [(1, "for all")])

    def test_a_retry_takes_no_key_from_another_workflow(self) -> None:
        self.leader.post("/v1/declarations", {"workflows": [{"name": "CartVoid"}]})
        own = self.ok(self.agent, "POST /v1/workflows/CartVoid/start?key=cartvoid-1")["id"]
        self.worker(self.leader, "", {"name": "CartVoid", "workflow": True}).turn(op("fail", error="no", settled=0))
        self.assertEqual(self.ok(self.agent, f"GET /v1/instances/{own}/journal")["entries"][0]["type"], "start")
        other = self.leader.post("/v1/workflows/Carts/start?key=cartvoid-1&reuse_key=true")["id"]
        self.assertEqual(self.ask(self.agent, f"POST /v1/instances/{own}/retry").status, 403)
        self.leader.ok("DELETE", f"/v1/instances/{other}")
        self.ok(self.agent, f"POST /v1/instances/{own}/retry")


if __name__ == "__main__":
    unittest.main()

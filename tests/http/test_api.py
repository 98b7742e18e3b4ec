"""Every route, against one node. The last test fails if the OpenAPI document has an operation that was not used."""

import fcntl
import hashlib
import io
import json
import os
import re
import sqlite3
import tarfile
import time
import unittest
from pathlib import Path
from typing import Any

import harness
from harness import Node, NodeTest, receive, until

SOURCE = Path(__file__).parents[2]
FLOWS = """
import File
process Greet(name: Text) -> Text { exec = ["sh", "-c", "echo working >&2; echo hello, $0", name]  stdout = text }
workflow Hello(name: Text) -> Text { Greet(name) }
workflow Same(value: Json) -> Json { value }
workflow Approve() -> Text { signal("answer") as Text }
process Break() -> Text { exec = ["false"]  retries = 0 }
workflow Broken() -> Text { Break() }
process Double(n: Number) -> Number { retries = 0 }
workflow Twice(n: Number) -> Number { Double(n) }
process Count(f: File) -> Number { exec = ["sh", "-c", "wc -c <$0", f] }
workflow Size(f: File) -> Number { Count(f) }
"""
SERVICE = """job web { type = service  exec = ["sh", "-c", "echo %s; exec sleep 600"]  ports = ["http"]
  update = {canary: 1, min_healthy: 1ms} }"""
PROJECT = """job shop_db { type = service  project = {name: "shop", service: "db"}  exec = ["sleep", "600"] }
job shop_web { type = service  project = {name: "shop", service: "web"}  exec = ["sleep", "%d"]  needs = "shop_db"
  secrets = {PW: "shop.pw"}  update = {min_healthy: 1ms, stop_first: true, drain: 0s} }"""


def read_events(text: bytes) -> list[dict[str, str]]:
    events = []
    for block in text.decode().split("\n\n"):
        event: dict[str, str] = {}
        for name, _, value in (line.partition(": ") for line in block.split("\n")):
            event[name] = event[name] + "\n" + value if name in event else value
        if "data" in event:
            events.append(event)
    return events


class Api(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("solo", "--http-hosts", "proxy.test")
        cls.node.await_ready()
        cls.node.post("/v1/definitions", FLOWS)
        os.makedirs(f"{cls.node.directory}-volumes", exist_ok=True)  # One metric needs this directory.
        until(lambda: b"clusterd_volume_disk_free_bytes" in cls.node.request("GET", "/metrics").body)

    def refused(self, status: int, code: str, method: str, path: str, body: Any = None, headers: Any = None) -> Any:
        response = self.node.request(method, path, body, headers)
        self.assertEqual(response.problem, (status, code), response.body)
        return response.json

    def begin(self, workflow: str, arguments: Any = None) -> Any:
        return self.node.post(f"/v1/workflows/{workflow}/start", arguments)["id"]

    def poll(self, worker: str, **members: Any) -> Any:
        offer = {"worker": worker, "processes": ["Double"], "concurrency": 4}
        return self.node.post("/v1/workers/poll", {**offer, **members})

    def test_cluster(self) -> None:
        info = self.node.get("/v1/cluster/info")
        self.assertEqual((info["state"], info["primaries"], info["secondaries"]), ("primary", ["solo"], []))
        self.assertEqual(self.node.get("/v1/status")["cluster"], info["cluster_id"])
        self.assertEqual([member["id"] for member in self.node.get("/v1/members")["items"]], [info["id"]])
        (report,) = self.node.get("/v1/doctor?node=solo")["nodes"]
        self.assertEqual((report["id"], report["problem"]), (info["id"], None))
        self.assertIn({"name": "time_zones", "works": True, "reason": None, "packages": []}, report["features"])
        self.node.post("/v1/members/solo/eligibility", {"eligible": False})
        self.assertEqual(self.node.get("/v1/nodes")["items"][0]["eligible"], 0)
        self.node.post("/v1/members/solo/drain", {"deadline": "1m"})
        self.assertIn(self.node.get("/v1/nodes")["items"][0]["drain"], ("draining", "drained"))
        self.assertTrue(self.node.get("/v1/members/solo/holdings")["vote"])
        self.refused(404, "not_found", "GET", "/v1/members/nobody/holdings")
        [solo] = self.node.get("/v1/copies")["nodes"]
        self.assertEqual((solo["may_lose"], solo["last_copy_of"][0]["kind"]), (False, "catalog"))
        self.node.post("/v1/members/solo/drain", {"cancel": True})
        self.node.post("/v1/members/solo/eligibility", {"eligible": True})
        self.node.post("/v1/members/solo/promote")
        self.node.post("/v1/cluster/transfer", {"member": "solo"})
        self.refused(409, "conflict", "DELETE", "/v1/members/solo")
        self.assertEqual(self.node.get("/v1/limits"), {"value_max": 1 << 20})
        self.node.ok("PUT", "/v1/settings/retention", {"value": "30d"})
        self.assertEqual(self.node.get("/v1/settings")["items"], [{"name": "retention", "value": "30d"}])

    def test_a_token_is_required_and_get_changes_nothing(self) -> None:
        before = self.node.sql("SELECT count(*) FROM pi_instance")
        for path, methods in self.node.get("/openapi.json")["paths"].items():
            url = path.replace("{", "").replace("}", "")
            for method, operation in methods.items():
                for token in (None, "Bearer wrong") if operation.get("security") != [] else ():
                    self.refused(401, "unauthorized", method.upper(), url, headers={"Authorization": token})
            if "get" not in methods:
                self.assertEqual(self.node.request("GET", url).problem, (405, "method_not_allowed"), url)
        self.assertEqual(self.node.sql("SELECT count(*) FROM pi_instance"), before)

    def test_foreign_origin_or_host_changes_nothing(self) -> None:
        own = f"127.0.0.1:{(self.node.nginx or self.node).port}"
        for headers in (
            {"Origin": "http://other.test"},
            {"Origin": "null"},
            {"Origin": "http://127.0.0.1:1"},
            {"Host": "other.test"},
            {"Host": "localhost.other.test"},
            {"Host": "192.0.2.1"},
            {"Host": "other.test", "Origin": "http://other.test"},
        ):
            self.refused(403, "forbidden", "PUT", "/v1/kv/origin", b"x", headers)
            self.refused(403, "forbidden", "GET", "/ui/", None, headers)
        self.refused(404, "not_found", "GET", "/v1/kv/origin")
        self.node.ok("GET", "/v1/status", None, {"Origin": f"http://{own}"})
        for host in ("LOCALHOST:1", "[::1]:1", "proxy.test"):
            self.node.ok("GET", "/v1/status", None, {"Host": host})

    def test_login(self) -> None:
        anonymous = {"Authorization": None}
        code = self.node.post("/v1/login/codes")
        self.assertEqual(code["url"], f"{self.node.line('http-endpoint')}/ui/#code={code['code']}")
        self.refused(401, "unauthorized", "POST", "/v1/login", {"code": ""}, anonymous)
        self.refused(403, "forbidden", "POST", "/v1/login", {"code": code["code"]}, {"Origin": "http://other.test"})
        token = self.node.ok("POST", "/v1/login", {"code": code["code"]}, anonymous)["token"]
        self.refused(401, "unauthorized", "POST", "/v1/login", {"code": code["code"]}, anonymous)
        self.node.ok("GET", "/v1/status", None, {"Authorization": f"Bearer {token}"})
        self.refused(403, "forbidden", "POST", "/v1/login/codes", None, {"Authorization": f"Bearer {token}"})
        self.refused(401, "unauthorized", "GET", "/v1/status", None, {"Authorization": f"Bearer ui.9{token[3:]}"})
        ended = self.node.ok("POST", "/v1/logout", None, {"Authorization": f"Bearer {token}"})
        self.assertEqual(ended, {"unconfirmed": []})
        self.refused(401, "unauthorized", "GET", "/v1/status", None, {"Authorization": f"Bearer {token}"})

    def test_tokens(self) -> None:
        token = self.node.post("/v1/tokens", {"name": "ci", "role": "read", "ttl": "1h"}, "ignored")["token"]
        self.refused(409, "already_exists", "POST", "/v1/tokens", {"name": "ci", "role": "read"})
        self.refused(400, "invalid", "POST", "/v1/tokens", {"name": "root", "role": "root"})
        self.refused(400, "invalid", "POST", "/v1/tokens", {"name": "zero", "role": "read", "ttl": "0s"})
        (row,) = self.node.ok("GET", "/v1/tokens", None, {"Authorization": f"Bearer {token}"})["items"]
        self.assertEqual((row["name"], row["state"], row["expires_ms"] - row["created_ms"]), ("ci", "active", 3600_000))
        self.node.ok("DELETE", "/v1/tokens/ci")
        self.refused(404, "not_found", "DELETE", "/v1/tokens/ci")
        actions = [row["action"] for row in self.node.get("/v1/audit?token=cluster")["items"]]
        self.assertEqual(actions[-2:], ["token create", "token revoke"])

    def test_namespace_deletion(self) -> None:
        self.refused(404, "not_found", "DELETE", "/v1/namespaces/preview")
        self.assertEqual(self.node.ctl("--namespace", "preview", "kv", "put", "a", "1").returncode, 0)
        self.assertEqual(self.node.ok("DELETE", "/v1/namespaces/preview?dry_run=true")["content"]["keys"], 1)
        self.refused(409, "conflict", "DELETE", "/v1/namespaces/preview")
        self.assertEqual(self.node.ok("DELETE", "/v1/namespaces/preview?with_content=true"), {"deleting": True})

    def test_static_files(self) -> None:
        for path in ("/", "/ui"):
            self.assertEqual(self.node.request("GET", path, None, {"Authorization": None}).headers["Location"], "ui/")
        page = self.node.request("GET", "/ui/", None, {"Authorization": None})
        self.assertEqual(page.body, (SOURCE / "web/index.html").read_bytes())
        self.assertIn("default-src 'none'; script-src 'self';", page.headers["Content-Security-Policy"])
        script = self.node.request("GET", "/ui/lib/api.js", None, {"Authorization": None})
        self.assertEqual(script.headers.get_content_type(), "text/javascript")
        self.refused(404, "not_found", "GET", "/ui/tsconfig.json")
        self.refused(404, "not_found", "GET", "/ui/../CMakeLists.txt")

    def test_definitions(self) -> None:
        source = "\nworkflow W() -> Text { Nope() }"
        problem = self.refused(400, "invalid", "POST", "/v1/definitions?path=a.flow", source)
        first = problem["diagnostics"][0]
        self.assertEqual((first["path"], first["line"], first["column"], first["severity"]), ("a.flow", 2, 24, "error"))
        self.node.post("/v1/definitions?check=true", "workflow Checked() -> Number { 1 }")
        self.refused(404, "not_found", "GET", "/v1/definitions/Checked")
        source = 'process Run() -> Number { exec = ["./a.sh"]  files = ["a.sh"] }\n'
        source += "workflow Script() -> Number { Run() }"
        script = {"path": "a.sh", "base64": "IyEvYmluL3NoCmVjaG8gNDIK", "executable": True}
        self.node.post("/v1/definitions", {"files": [{"path": "b.flow", "text": source}], "attachments": [script]})
        self.assertEqual(self.node.post("/v1/workflows/Script/start?wait=30s")["result"], 42)
        self.assertIn("Run()", self.node.get("/v1/definitions/Script")["source"])
        self.assertIn("Run", [node["label"] for node in self.node.get("/v1/definitions/Script/graph")["nodes"]])
        self.assertIn(b"digraph", receive(self.node.send("GET", "/v1/definitions/Script/graph?format=dot")).body)
        page = self.node.get("/v1/definitions?kind=workflow&limit=1&after=Approve")
        self.assertEqual(([item["name"] for item in page["items"]], page["next"]), (["Broken"], "Broken"))

    def test_workflow(self) -> None:
        started = self.node.post("/v1/workflows/Hello/start?wait=30s&key=a+b", {"name": "Ada"})
        self.node.post(f"/v1/instances/{started['id']}/release")
        self.assertEqual((started["state"], started["result"]), ("completed", "hello, Ada"))
        path = f"/v1/instances/{started['id']}"
        self.node.post(f"{path}/keep")
        self.refused(409, "conflict", "DELETE", path)
        self.node.post(f"{path}/unkeep")
        self.assertEqual(self.node.sql("SELECT id FROM pi_instance WHERE keep_id"), [])
        self.assertIn(b"retention", self.node.request("GET", "/v1/instances/999999").body)
        self.assertEqual(self.node.get(path)["args"], {"name": "Ada"})
        self.assertEqual([item["id"] for item in self.node.get("/v1/instances?key=a%20b")["items"]], [started["id"]])
        self.assertEqual(self.node.get(f"{path}/calls")["items"][0]["result"], "hello, Ada")
        self.assertEqual(self.node.get(f"{path}/history")["items"][-1]["kind"], "result")
        self.assertEqual(until(lambda: self.node.get(f"{path}/logs")["items"])[0]["text"], "working\n")
        for suffix in ("", "/calls", "/history", "/logs", "?wait=1s"):
            self.refused(404, "not_found", "GET", f"/v1/instances/999999{suffix}")
        self.refused(404, "not_found", "POST", "/v1/workflows/Nope/start")
        self.refused(409, "idempotency_conflict", "POST", "/v1/workflows/Hello/start?key=a+b", {"name": "Grace"})
        for option in ("priority=5", "priority=5&wait=10s", "delay=1h"):
            repeated = self.node.post(f"/v1/workflows/Hello/start?key=a+b&{option}", {"name": "Ada"})
            self.assertEqual((repeated["id"], repeated["state"]), (started["id"], "completed"))
            self.assertIn(f"a different {option.split('=')[0]}", repeated["warning"])
        self.refused(400, "type_mismatch", "POST", "/v1/workflows/Hello/start", {"name": 1})

    def test_values_are_embedded_byte_for_byte(self) -> None:
        value = '[1.10, 12345678901234567890123,\n "\\u00e9<b>"]'
        response = self.node.request("POST", "/v1/workflows/Same/start?wait=30s", '{"value":' + value + "}")
        self.assertIn(value.encode(), response.body)
        self.assertIn(value.encode(), self.node.request("GET", f"/v1/instances/{response.json['id']}").body)
        events = read_events(self.node.request("GET", f"/v1/events?instance={response.json['id']}").body)
        self.assertIn(value, events[0]["data"])

    def test_waiting_signals_cancel_and_retry(self) -> None:
        count = self.node.sql("SELECT count(*) FROM pi_instance")[0][0]
        waiting = self.node.post("/v1/workflows/Approve/start?wait=700ms")
        self.assertEqual(waiting["state"], "running")
        self.assertEqual(self.node.sql("SELECT count(*) FROM pi_instance"), [[count + 1]])
        path = f"/v1/instances/{waiting['id']}"
        self.assertEqual(self.node.get(f"{path}?wait=10ms")["state"], "running")
        pending = self.node.send("GET", f"{path}?wait=30s")
        self.node.post(f"{path}/signals/answer", '"yes"')
        self.assertEqual(receive(pending).json["result"], "yes")
        path = f"/v1/instances/{self.begin('Approve')}"
        self.node.post(f"{path}/cancel")
        self.assertEqual(self.node.get(f"{path}?wait=30s")["state"], "cancelled")
        failed = self.node.post("/v1/workflows/Broken/start?wait=30s")
        self.assertEqual((failed["state"], "error" in failed), ("failed", True))
        self.assertEqual(self.node.get(f"/v1/instances/{failed['id']}/calls")["items"][0]["attempt"], 1)
        self.node.post(f"/v1/instances/{failed['id']}/retry", {"same_versions": True})
        self.assertEqual(self.node.get(f"/v1/instances/{failed['id']}?wait=30s")["state"], "failed")
        self.assertEqual(self.node.get("/v1/instances?state=failed&process=Broken")["items"][0]["id"], failed["id"])

    def test_pause_resume_and_terminate(self) -> None:
        path = f"/v1/instances/{self.node.post('/v1/workflows/Approve/start?priority=-5')['id']}"
        self.assertEqual(self.node.get(f"{path}/waiting")["calls"][0]["reason"], "signal")
        for action, state in (("pause", "paused"), ("resume", "running"), ("terminate", "cancelled")):
            self.node.post(f"{path}/{action}")
            self.assertEqual([self.node.get(path)[name] for name in ("state", "priority")], [state, -5])
        self.refused(409, "conflict", "POST", f"{path}/release")

    def test_queues_delays_and_deletion(self) -> None:
        start = "/v1/workflows/Approve/start"
        head, second = (f"/v1/instances/{self.node.post(start + '?queue=a%20b')['id']}" for _ in range(2))
        waiting = self.node.get(second)
        self.assertEqual([waiting[name] for name in ("state", "queue", "phase")], ["running", "a b", "queued"])
        self.assertEqual(len(self.node.get("/v1/instances?queue=a%20b&phase=queued")["items"]), 1)
        self.refused(409, "conflict", "DELETE", head)
        self.node.post(f"{second}/signals/answer", '"yes"')
        self.node.post(f"{head}/cancel")
        self.assertEqual(self.node.get(f"{second}?wait=30s")["result"], "yes")
        self.assertEqual(self.node.request("DELETE", head).status, 200)
        self.refused(404, "not_found", "GET", head)
        late = self.node.get(f"/v1/instances/{self.node.post(start + '?delay=1h')['id']}")
        self.assertEqual((late["phase"], late["due_ms"] - late["started_ms"]), ("delayed", 3600000))
        for query in ("queue=", "at=1700000000", "at=4102444800000&delay=1s", "reuse_key=true"):
            self.refused(400, "invalid", "POST", f"{start}?{query}")

    def test_many_starts(self) -> None:
        path = "/v1/workflows/Approve/starts"
        first, again, other = self.node.post(path + "?delay=1h", [{"key": "m"}, {"args": {}, "key": "m"}, {}])["items"]
        self.assertEqual((again, other), (first, {"id": first["id"] + 1}))
        for body in {}, [1], [{"arguments": {}}], [{"key": "\0"}]:
            self.refused(400, "invalid", "POST", path, body)
        self.refused(400, "invalid", "POST", path + "?debounce=1s", [{}])
        self.assertIn("at most 1000", self.node.request("POST", path, [{}] * 1001).json["detail"])
        repeats = [self.node.post(path, [{}, {}], "two starts") for _ in range(2)]
        self.assertEqual(repeats, [{"items": [{"id": first["id"] + 2}, {"id": first["id"] + 3}]}] * 2)

    def test_signal_with_start(self) -> None:
        path = "/v1/workflows/Approve/signals/answer?key=box&delay=1h"
        first = self.node.post(path, {"args": {}, "value": "yes"})
        self.assertEqual(self.node.post(path, {"value": "no"}), {"id": first["id"], "started": False})
        self.node.post(f"/v1/instances/{first['id']}/cancel")
        signals = self.node.get(f"/v1/instances/{first['id']}/signals")["items"]
        self.assertEqual([(s["name"], s["key"], s["value"]) for s in signals],
                         [("answer", None, "yes"), ("answer", None, "no")])
        self.assertGreater(self.node.post("/v1/workflows/Approve/start?key=box&reuse_key=true")["id"], first["id"])
        self.assertTrue(first["started"])

    def test_emit(self) -> None:
        self.assertEqual(self.node.post("/v1/events/order.paid", {"key": 7, "value": 1}), {"started": 0, "woken": 0})
        self.refused(400, "invalid", "POST", "/v1/events/no!")
        self.assertEqual([event["value"] for event in self.node.get("/v1/event-log?key=7")["items"]], [1])

    def test_only_a_node_for_tests_skips_time(self) -> None:
        self.refused(409, "conflict", "POST", "/v1/time/skip?duration=1s")
        node = self.start("skipping", "--test-clock")
        node.await_ready()
        node.post("/v1/definitions", "workflow Later() -> Number { 1 }")
        instance = node.post("/v1/workflows/Later/start?delay=30d")["id"]
        node.post("/v1/time/skip?duration=29d")
        self.assertEqual(node.get(f"/v1/instances/{instance}")["phase"], "delayed")
        node.post("/v1/time/skip?duration=1d")
        self.assertEqual(node.get(f"/v1/instances/{instance}?wait=30s")["result"], 1)
        self.assertEqual(node.ctl("status").returncode, 0)

    def test_files(self) -> None:
        content = os.urandom(2_500_000)
        value = self.node.post("/v1/files?name=a.bin", content)
        self.assertEqual(value, {"name": "a.bin", "size": len(content), "sha256": hashlib.sha256(content).hexdigest()})
        self.assertEqual(self.node.request("GET", f"/v1/files/{value['sha256']}").body, content)
        outcome = self.node.post("/v1/workflows/Size/start?wait=30s", {"f": value})
        self.assertEqual(outcome.get("result"), len(content), outcome)
        self.assertIn(value["sha256"][:32], self.node.get(f"/v1/files?starts=000,{value['sha256'][:3]}")["prefixes"])
        for starts in ("ab", "abc,", "ABC", "abcd", ",".join(["abc"] * 257)):
            self.refused(400, "invalid", "GET", f"/v1/files?starts={starts}")
        empty = self.node.post("/v1/files", b"")
        self.assertEqual(self.node.request("GET", f"/v1/files/{empty['sha256']}").body, b"")
        path = f"/v1/files?size=6&sha256={hashlib.sha256(b'abcdef').hexdigest()}"
        part = self.node.post(path, b"abc")
        self.assertEqual(self.node.post(f"{path}&upload={part['upload']}&offset={part['offset']}", b"def")["size"], 6)
        self.refused(413, "too_large", "POST", f"/v1/files?size={1 << 50}&sha256={'0' * 64}")
        self.refused(400, "invalid", "POST", "/v1/files?name=../a", b"a")
        self.refused(404, "not_found", "GET", f"/v1/files/{'0' * 64}")

    def test_list_pages_and_times(self) -> None:
        self.node.post("/v1/definitions", "workflow Paged() -> Number { 1 }")
        ids = []
        for _ in range(5):
            ids.insert(0, self.begin("Paged"))
            time.sleep(0.003)
        first = self.node.get("/v1/instances?process=Paged&limit=3")
        second = self.node.get(f"/v1/instances?process=Paged&limit=3&after={first['next']}")
        items = first["items"] + second["items"]
        self.assertEqual(([item["id"] for item in items], second["next"]), (ids, None))
        between = self.node.get(f"/v1/instances?since={items[3]['started_ms']}&until={items[0]['started_ms']}")
        self.assertEqual([item["id"] for item in between["items"]], ids[1:4])

    def test_search_and_brief_lists(self) -> None:
        def items(path: str, member: str) -> list[object]:
            return [item[member] for item in self.node.get(path)["items"]]

        source = "workflow Naps(note: Text) -> Text { note after sleep(0ms) after sleep(1ms) }"
        self.node.post("/v1/definitions", source)
        short, long = (
            self.node.post(f"/v1/workflows/Naps/start?wait=30s&key=nap/{len(note)}", {"note": note})["id"]
            for note in ("needle", "x" * 3000)
        )
        self.assertEqual(items("/v1/instances?key_prefix=nap/", "id"), [long, short])
        self.assertEqual(items("/v1/instances?key_contains=ap/", "id"), [long, short])
        self.assertEqual(items("/v1/instances?argument=note%3Dneedle", "id"), [short])
        self.assertEqual(items("/v1/instances?process=Naps&brief=true", "result"), [None, "needle"])
        path = f"/v1/instances/{short}"
        self.assertEqual(self.node.get(f"{path}/progress")["items"], [{"progress": "done", "count": 2, "last_ref": 2}])
        self.assertEqual(items(f"{path}/calls?progress=done&kind=sleep&offset=1", "ref"), [2])
        self.assertEqual(items(f"{path}/history?ref=1&reverse=true&brief=true", "kind"), ["return", "call"])
        self.refused(400, "invalid", "GET", f"{path}/calls?progress=ready")

    def test_events(self) -> None:
        connection = self.node.send("GET", "/v1/events")
        everything = connection.getresponse()
        instance = self.begin("Approve")
        single = self.node.send("GET", f"/v1/events?instance={instance}")
        self.node.post(f"/v1/instances/{instance}/signals/answer", '"ok"')
        *events, end = read_events(receive(single).body)
        history = self.node.get(f"/v1/instances/{instance}/history")["items"]
        self.assertEqual(([json.loads(event["data"]) for event in events], end["event"]), (history, "end"))
        resumed = self.node.request("GET", f"/v1/events?instance={instance}", None, {"Last-Event-ID": events[0]["id"]})
        self.assertEqual(read_events(resumed.body), [*events[1:], end])
        text = b""
        while f"id: {events[-1]['id']}\n".encode() not in text or not text.endswith(b"\n\n"):
            text += everything.readline()
        connection.close()
        self.assertEqual(read_events(text), events)
        self.refused(404, "not_found", "GET", "/v1/events?instance=999999")

    def test_events_of_all_instances_resume_anywhere(self) -> None:
        slow = self.begin("Approve")
        for pending in [self.node.send("POST", "/v1/workflows/Same/start", {"value": n}) for n in range(600)]:
            receive(pending)
        self.node.post(f"/v1/instances/{slow}/signals/answer", '"late"')
        expected = [seq for (seq,) in self.node.sql("SELECT seq FROM pi_history ORDER BY seq")]
        for after in (0, expected[-700], expected[-2]):
            connection = self.node.send("GET", f"/v1/events?after={after}")
            stream, seen = connection.getresponse(), [after]
            while seen[-1] < expected[-1]:
                seen += [int(line[4:]) for line in [stream.readline()] if line.startswith(b"id: ")]
            connection.close()
            self.assertEqual(seen[1:], [seq for seq in expected if seq > after])

    def test_events_by_type(self) -> None:
        instance = self.node.post("/v1/workflows/Hello/start?wait=30s", {"name": "Ada"})["id"]
        events = read_events(self.node.request("GET", f"/v1/events?instance={instance}&type=result,+start").body)
        self.assertEqual([json.loads(event["data"]).get("kind") for event in events], ["start", "result", None])
        self.assertIn("result", self.refused(400, "invalid", "GET", "/v1/events?type=start,reslut")["detail"])
        table = (SOURCE / "docs/reference/catalog.md").read_text().split("| `pi_history.kind` |")[1].split("\n\n")[0]
        documented = ",".join(re.findall(r"`(\w+)`", table))
        self.assertEqual(self.node.request("GET", f"/v1/events?instance={instance}&type={documented}").status, 200)

    def test_schedule(self) -> None:
        body = {"workflow": "Same", "cron": "@daily", "args": {"value": 1}, "timezone": "Europe/Vienna"}
        self.assertEqual(self.node.ok("PUT", "/v1/schedules/daily", body)["jobs"][0]["change"], "started")
        self.node.post("/v1/jobs/daily/stop")
        self.assertEqual(self.node.post("/v1/jobs/daily/prune", {"keep": 1})["released"], [])

    def test_idempotency(self) -> None:
        instance = self.node.post("/v1/workflows/Approve/start?key=", None, "start")["id"]
        signal = f"/v1/instances/{instance}/signals/answer"
        self.refused(400, "type_mismatch", "POST", signal, "1", {"Idempotency-Key": "signal"})
        self.node.post(signal, '"once"', "signal")
        self.node.post(signal, '"once"', "signal")
        self.refused(409, "conflict", "POST", signal, '"once"')
        self.refused(409, "idempotency_conflict", "POST", signal, '"twice"', {"Idempotency-Key": "signal"})
        repeat = self.node.post("/v1/workflows/Approve/start?key=", None, "start")
        self.assertEqual(repeat, {"id": instance, "state": "completed"})
        self.assertEqual(self.node.post("/v1/workflows/Approve/start?key=&wait=5s", None, "start")["result"], "once")
        self.refused(400, "invalid", "POST", "/v1/leases", {"ttl": "1m"}, {"Idempotency-Key": "k" * 257})

    def test_worker(self) -> None:
        pending = self.node.send("POST", "/v1/workflows/Twice/start?wait=30s", {"n": 21})
        call = self.poll("w", wait="30s", held=[])["calls"][0]
        self.assertEqual((call["process"], call["input"], call["attempt"]), ("Double", {"n": 21}, 1))
        self.assertEqual(self.poll("w", wait="30s", held=[])["calls"], [call], "an unconfirmed call comes again")
        held = [call["call"]]
        self.poll("w", held=held, heartbeats=held)
        results = [{"call": held[0], "output": 42}]
        self.assertEqual(self.poll("w", wait="30s", held=held, results=results)["taken"], held)
        self.assertEqual(receive(pending).json["result"], 42)

        instance = self.begin("Twice", {"n": 1})
        held = [self.poll("w", wait="30s")["calls"][0]["call"]]
        self.node.post(f"/v1/instances/{instance}/cancel")
        self.assertEqual(self.poll("w", wait="30s", held=held)["cancel"][0], held[0])

        instance = self.begin("Twice", {"n": 2})
        call = self.poll("w", wait="30s")["calls"][0]
        self.poll("w", results=[{"call": call["call"], "error": "too hard", "retry": False}], leave=True)
        self.assertIn("too hard", self.node.get(f"/v1/instances/{instance}?wait=30s")["error"])
        for members in ({"held": ["1-2"]}, {"results": [{"call": call["call"]}]}, {"processes": ["Twice"]}):
            body = {"worker": "bad", "processes": [], "concurrency": 1, **members}
            self.refused(400, "invalid", "POST", "/v1/workers/poll", body)
        for fault in ({}, {"error": 5}, {"outptu": 1}, {"error": "x", "retry_after_ms": -1}):
            results = [{"call": "1-1-1-1", "output": 1}, {"call": call["call"], **fault}]
            body = {"worker": "bad", "processes": [], "concurrency": 1, "results": results}
            self.assertIn(call["call"], self.node.request("POST", "/v1/workers/poll", body).json["detail"])
        self.assertTrue(call["no_function"])

    def test_an_output_that_is_not_json_fails_only_its_call(self) -> None:
        for output, cause in ((b'{"a":1,"a":2}', "duplicate key"), (b'["\xff"]', "invalid UTF-8"), (b"[x]", "a value")):
            instance = self.begin("Twice", {"n": 3})
            call = self.poll("raw", wait="30s")["calls"][0]["call"]
            results = b'[{"call":"%s","output":%s}]' % (call.encode(), output)
            body = b'{"worker":"raw","processes":["Double"],"concurrency":1,"leave":true,"results":%s}' % results
            self.node.post("/v1/workers/poll", body)
            self.assertIn(cause, self.node.get(f"/v1/instances/{instance}?wait=30s")["error"])

    def test_keys(self) -> None:
        version = self.node.ok("PUT", "/v1/kv/dir/a%20b", b"\xff\0", {"If-None-Match": "*"})["version"]
        response = self.node.request("GET", "/v1/kv/dir/a%20b?consistency=local")
        self.assertEqual((response.body, response.headers["ETag"]), (b"\xff\0", f'"{version}"'))
        self.refused(412, "precondition_failed", "PUT", "/v1/kv/dir/a%20b", b"", {"If-None-Match": "*"})
        self.refused(412, "precondition_failed", "DELETE", "/v1/kv/dir/a%20b", None, {"If-Match": '"1"'})
        watch = self.node.send("GET", f"/v1/watch?prefix=dir/&from={version + 1}&wait=30s")
        transaction = {"if": [{"key": "dir/c", "version": 0}], "then": [{"key": "dir/c", "value": "é"}]}
        self.assertTrue(self.node.post("/v1/transactions", transaction)["succeeded"])
        self.assertFalse(self.node.post("/v1/transactions", transaction)["succeeded"])
        self.assertEqual(receive(watch).json["items"][0]["value"], "é")
        page = self.node.get("/v1/kv?prefix=dir/&limit=1")
        self.assertEqual((page["items"][0]["base64"], page["next"]), ("/wA=", "dir/a b"))
        deleted = self.node.ok("DELETE", "/v1/kv/dir/a%20b", None, {"If-Match": f'"{version}"'})["version"]
        self.assertTrue(self.node.get(f"/v1/watch?key=dir/a%20b&from={deleted}")["items"][0]["deleted"])
        self.assertEqual(self.node.get("/v1/watch?key=dir/c")["items"], [])

    def test_leases_and_locks(self) -> None:
        first, second = ({"lease": self.node.post("/v1/leases", {"ttl": "1m"})["id"]} for _ in range(2))
        self.assertEqual(self.node.post(f"/v1/leases/{first['lease']}/renew")["ttl_ms"], 60000)
        self.assertIn(first["lease"], [lease["id"] for lease in self.node.get("/v1/leases")["items"]])
        holder = self.node.post("/v1/locks/backup/acquire", first)
        self.assertTrue(holder["held"])
        self.assertEqual(self.node.post("/v1/locks/backup/acquire", first), holder)
        self.assertFalse(self.node.post("/v1/locks/backup/acquire?wait=50ms", second)["held"])
        self.assertNotEqual(self.node.ctl("lock", "backup", "--wait", "200ms", "--", "true").returncode, 0)
        pending = self.node.send("POST", "/v1/locks/backup/acquire?wait=30s", second)
        self.node.post("/v1/locks/backup/release", first)
        self.assertGreater(receive(pending).json["token"], holder["token"])
        self.node.ok("DELETE", f"/v1/leases/{second['lease']}")
        self.refused(404, "not_found", "POST", "/v1/locks/backup/acquire", second)
        self.assertEqual(self.node.ctl("lock", "backup", "--wait", "10s", "--", "true").returncode, 0)

    def test_waiter_learns_that_its_place_is_lost(self) -> None:
        for path in ("/v1/locks/queue/acquire", "/v1/elections/queue/campaign"):
            holder, waiter = ({"lease": self.node.post("/v1/leases", {"ttl": "1h"})["id"]} for _ in range(2))
            self.node.post(path, holder)
            key = self.node.post(path, waiter)["key"]
            pending = self.node.send("POST", f"{path}?wait=30s", waiter)
            self.assertEqual(self.node.post(f"{path}?wait=200ms", waiter)["key"], key)
            self.node.ok("DELETE", f"/v1/leases/{waiter['lease']}")
            self.assertEqual(receive(pending).json.get("reason"), "place_lost")
            self.node.ok("DELETE", f"/v1/leases/{holder['lease']}")

    def test_elections_members_and_topics(self) -> None:
        candidate = {"lease": self.node.post("/v1/leases", {"ttl": "1m"})["id"], "value": "me"}
        token = self.node.post("/v1/elections/chair/campaign", candidate)["token"]
        self.assertEqual(self.node.ctl("election", "observe", "chair", "--once").stdout, f"{token} me\n")
        self.node.ok("DELETE", f"/v1/leases/{candidate['lease']}")
        refusal = self.node.request("POST", "/v1/elections/chair/campaign", candidate)
        self.assertEqual(refusal.json["reason"], "place_lost")
        after = self.node.get("/v1/member-changes?wait=10m")["next"]
        members = self.node.get(f"/v1/member-changes?after={after}&wait=50ms")["items"]
        self.assertEqual(members, self.node.get("/v1/members")["items"])
        self.refused(400, "invalid", "GET", "/v1/member-changes?after=x")
        self.assertEqual(self.node.get("/v1/topics/$catalog")["kind"], "service")
        self.assertEqual(self.node.request("GET", "/v1/topics/none?wait=50ms").json["reason"], "not_published")

    def test_rpc(self) -> None:
        self.assertEqual(self.node.ctl("extension", "load", "store").returncode, 0)
        put, body = "/v1/rpc/store/put", b"4:none,1:s,1:k,1:\xff,"
        self.assertEqual(self.node.request("POST", put, body).status, 200)
        self.assertEqual(self.node.request("POST", put, body, {"Idempotency-Key": "k"}).status, 400)
        self.assertEqual(self.node.request("GET", put).status, 405)
        for timeout in ("0s", "11m"):
            self.refused(400, "invalid", "POST", f"{put}?timeout={timeout}", body)
        for path in ("clusterd/unload", "%63lusterd/unload", "-/unload?segment=clusterd"):
            self.refused(403, "forbidden", "POST", f"/v1/rpc/{path}", b"store\0")
        self.assertEqual(self.node.request("POST", "/v1/rpc/store/get", b"4:none,1:s,1:k,").body, b"1:k,1:\xff,")
        self.assertEqual(self.node.ctl("extension", "unload", "store").returncode, 0)

    def test_secrets(self) -> None:
        for value in b"first value", b"second value":
            self.node.ok("PUT", "/v1/secrets/db", value, {"Idempotency-Key": "put a secret"})
        (item,) = self.node.get("/v1/secrets")["items"]
        self.assertEqual((item["name"], item["version"], item["readable"]), ("db", 2, True))
        self.assertEqual(self.node.sql("SELECT key_id FROM encrypted_value WHERE name = 'db'"), [[item["key_id"]]])
        self.assertEqual(self.node.sql("SELECT count(*) FROM idempotency_key WHERE key LIKE '%put a secret'"), [[0]])
        self.refused(400, "invalid", "PUT", "/v1/secrets/db", b"with\0nul")
        self.refused(400, "invalid", "PUT", "/v1/secrets/-db", b"a value")
        self.assertEqual(self.node.request("PUT", "/v1/secrets/db", b"x" * 32769).status, 413)
        self.assertEqual(self.node.request("GET", "/v1/secrets/db").status, 405)
        self.assertEqual(self.node.request("POST", "/v1/status").headers["Allow"], "GET, HEAD")
        self.node.ok("DELETE", "/v1/secrets/db")
        self.refused(404, "not_found", "DELETE", "/v1/secrets/db")

    def test_sql_and_snapshot(self) -> None:
        self.node.post("/v1/time/correct")
        typed = {"integer": [-7, 2**63 - 1, True], "real": [0.5, 1e300, 2**63], "text": ["7", ""], "null": [None]}
        for kind, value in ((kind, value) for kind, values in typed.items() for value in values):
            query = {"sql": "SELECT typeof(?2), ?2", "parameters": ["first", value]}
            self.assertEqual(self.node.post("/v1/sql", query)["rows"], [[kind, value]])
        result = self.node.post("/v1/sql", {"sql": "SELECT ?1 AS a, ?2 + 1 AS b", "parameters": ["it's", 2]})
        self.assertEqual(result, {"columns": ["a", "b"], "rows": [["it's", 3]], "truncated": False})
        self.refused(400, "invalid", "POST", "/v1/sql", {"sql": "DELETE FROM kv"})
        self.node.ok("PUT", "/v1/kv/saved", b"x" * 600_000)
        (self.root / "backup").write_bytes(self.node.request("GET", "/v1/snapshot").body)
        inspected = self.node.ctl("snapshot", "inspect", str(self.root / "backup"), "-o", "json")
        self.assertIn('"checksum":"verified"', inspected.stdout, inspected.stderr)
        database = sqlite3.connect(self.root / "backup")
        self.assertEqual(database.execute("SELECT length(value) FROM kv WHERE key = 'saved'").fetchall(), [(600_000,)])
        database.close()

    def test_batch_job(self) -> None:
        source = 'job greet { parameters = {name: Text}  exec = ["echo", "é", name] }'
        self.node.post("/v1/definitions", source)
        job = self.node.post("/v1/jobs/greet/dispatch?wait=30s", {"name": "Ada"})
        self.assertEqual(job["state"], "completed")
        self.assertEqual(self.metrics()['clusterd_tasks_finished_total{outcome="completed"}'], 1)
        self.assertEqual(self.node.get("/v1/jobs/greet?wait=1s")["args"], {"name": "Ada"})
        self.assertEqual([item["id"] for item in self.node.get("/v1/jobs?name=greet")["items"]], [job["id"]])
        (allocation,) = self.node.get(f"/v1/allocations?job={job['id']}&node=solo")["items"]
        self.assertEqual(self.node.get("/v1/allocations?job=greet&current=true")["items"], [allocation])
        self.refused(400, "invalid", "GET", "/v1/allocations?current=true")
        for active, found in (("true", 0), ("false", 1)):
            self.assertEqual(len(self.node.get(f"/v1/jobs?search=REE&active={active}&rollout=true")["items"]), found)
        path = f"/v1/allocations/{allocation['id']}"
        self.assertEqual(self.node.get(path), allocation)
        start = self.node.get(f"{path}/logs?limit=2")
        self.assertEqual(start["text"] + self.node.get(f"{path}/logs?offset={start['next']}")["text"], "é Ada\n")
        self.refused(404, "not_found", "POST", "/v1/jobs/nope/stop")

    def test_retry_of_a_job(self) -> None:
        source = 'job odd { count = 2  retries = 0  max_failures = 1  exec = ["sh", "-c", "exit $CLUSTERD_TASK"] }'
        self.node.post("/v1/jobs", source)
        failed = self.node.get("/v1/jobs/odd?wait=30s")
        again = self.node.post("/v1/jobs/odd/retry")["id"]
        self.assertEqual(self.node.get(f"/v1/jobs/{again}?wait=30s")["state"], "failed")
        self.assertEqual([row["task"] for row in self.node.get(f"/v1/allocations?job={again}")["items"]], [1])
        self.assertEqual(self.node.get(f"/v1/jobs/{failed['id']}")["retried_by"], again)
        self.refused(409, "conflict", "POST", f"/v1/jobs/{failed['id']}/retry")

    def test_steering_of_a_job(self) -> None:
        self.node.post("/v1/jobs", 'job steered { on = "nowhere"  exec = ["true"] }')
        self.node.post("/v1/jobs/steered/pause")
        self.node.post("/v1/jobs/steered/priority", {"priority": 7})
        job = self.node.get("/v1/jobs/steered")
        self.assertEqual((job["health"], job["priority"]), ("paused", 7))
        self.refused(400, "invalid", "POST", "/v1/jobs/steered/priority", {"priority": 101})
        self.node.post("/v1/jobs/steered/stop")
        self.node.post("/v1/definitions", 'job steered { exec = ["true"] }')
        again = self.node.post("/v1/jobs/steered/retry", {"latest": True})["id"]
        self.assertEqual(self.node.get(f"/v1/jobs/{again}?wait=30s")["state"], "completed")

    def test_usage_of_attempts(self) -> None:
        instance = self.begin("Broken")
        until(lambda: self.node.get(f"/v1/instances/{instance}")["state"] == "failed")
        (row,) = self.node.get(f"/v1/instances/{instance}/usage")["items"]
        self.assertEqual((row["process"], row["attempt"], row["memory"]), ("Break", 1, None))
        self.assertGreater(row["peak_memory"], 0)
        self.assertEqual(self.node.get(f"/v1/instances/{instance}/usage?after={row['rank']}")["items"], [])

    def test_service(self) -> None:
        def versions() -> list[int]:
            return [endpoint["version"] for endpoint in self.node.get("/v1/endpoints/web")["items"]]

        def settled() -> bool:
            return self.node.get("/v1/jobs/web/rollout")["finished_ms"] is not None

        self.assertEqual(len(self.node.post("/v1/jobs?plan=true", SERVICE % "one")["jobs"]), 1)
        self.refused(404, "not_found", "GET", "/v1/jobs/web")
        job = self.node.post("/v1/jobs", SERVICE % "one")["jobs"][0]["id"]
        until(lambda: versions() == [1] and settled())
        self.assertEqual(self.node.get("/v1/jobs/web/explain")["waiting"], 0)
        self.node.post("/v1/jobs", SERVICE % "two")
        until(lambda: self.node.request("POST", "/v1/jobs/web/promote").status == 200)
        until(lambda: versions() == [2] and settled())
        self.node.post("/v1/jobs/web/revert", {"version": 1})
        self.assertEqual(self.node.get("/v1/jobs/web/rollout")["kind"], "revert")
        until(settled)
        self.node.post("/v1/jobs/web/restart")
        self.assertEqual(self.node.get("/v1/jobs/web/rollout")["kind"], "restart")
        self.node.post(f"/v1/jobs/{job}/scale", {"count": 2})
        self.assertEqual(self.node.get("/v1/jobs/web")["count"], 2)
        self.node.post("/v1/jobs/web/stop")
        again = self.node.post("/v1/jobs/web/start")
        self.assertEqual(again["change"], "started")
        self.assertIn(self.node.get(f"/v1/jobs/{again['id']}")["health"], ("pending", "running"))
        self.node.post("/v1/jobs/web/stop")
        self.assertEqual(self.node.get("/v1/jobs/web?wait=30s")["state"], "stopped")

    def test_project(self) -> None:
        def shows(*expected: tuple[str, int, int]) -> None:
            def services() -> list[tuple[str, int, int]]:
                rows = self.node.get("/v1/projects/shop")["services"]
                return [(row["service"], row["version"], row["running"]) for row in rows if row["step"] == "done"]

            until(lambda: services() == list(expected))

        def changes(action: str, body: Any = None) -> list[str]:
            return [row["change"] for row in self.node.post(f"/v1/projects/shop/{action}", body)["services"]]

        up = "/v1/projects/shop/up"
        bundle = {"files": [{"path": "shop.flow", "text": PROJECT % 601}], "secrets": {"shop.pw": "a password"}}
        writer = self.node.post("/v1/tokens", {"name": "writer", "role": "write"})["token"]
        self.refused(403, "forbidden", "POST", up, bundle, {"Authorization": f"Bearer {writer}"})
        self.node.ok("DELETE", "/v1/tokens/writer")
        self.refused(400, "invalid", "POST", up, {**bundle, "secrets": {"shop.pw": 5}})
        self.refused(400, "invalid", "POST", "/v1/projects/other/up", bundle)
        self.refused(409, "conflict", "POST", f"{up}?expected=1", bundle)
        self.refused(404, "not_found", "GET", "/v1/projects/shop")
        self.assertEqual(self.node.sql("SELECT count(*) FROM secret WHERE name = 'shop.pw'"), [[0]])
        self.assertEqual(changes("up?expected=0", bundle), ["started", "started"])
        shows(("db", 1, 1), ("web", 1, 1))
        self.assertEqual(changes("up", PROJECT % 602), ["unchanged", "updated"])
        shows(("db", 1, 1), ("web", 2, 1))
        self.assertEqual(changes("revert", {"revision": 1}), ["unchanged", "updated"])
        shows(("db", 1, 1), ("web", 1, 1))
        self.assertEqual(changes("restart", {"services": ["db"]}), ["restarted"])
        self.refused(404, "not_found", "POST", "/v1/projects/shop/stop", {"services": ["nope"]})
        self.refused(400, "invalid", "POST", "/v1/projects/shop/stop", {"services": []})
        self.assertEqual(changes("stop", {"services": ["web"]}), ["stopped"])
        shows(("db", 1, 1), ("web", 1, 0))
        self.assertEqual(changes("start"), ["kept", "started"])
        (project,) = self.node.get("/v1/projects")["items"]
        self.assertEqual([row["action"] for row in project["revisions"]], ["up", "up", "revert"])
        changes("down")
        until(lambda: self.node.get("/v1/projects")["items"] == [])
        self.node.post("/v1/projects/flows/apply", "process Applied() -> ()")
        self.assertEqual(self.node.post("/v1/projects/flows/apply/revert", {"revision": 1})["reverted_to"], 1)
        self.node.ok("DELETE", "/v1/secrets/shop.pw")

    def test_volumes(self) -> None:
        self.node.post("/v1/jobs", 'job keep { volumes = {data: "d"} exec = ["sh", "-c", "seq 10000 >d/f"] }')
        self.assertEqual(self.node.get("/v1/jobs/keep?wait=30s")["state"], "completed")
        volumes = self.node.get("/v1/volumes?job=keep")["items"]
        self.assertEqual([(row["name"], row["task"], row["in_use"]) for row in volumes], [("data", 0, 0)])
        self.assertGreater(self.node.get("/v1/volumes/keep/data/size")["bytes"], 0)
        self.refused(404, "not_found", "GET", "/v1/volumes/keep/data/size?task=1")
        exported = self.node.request("GET", "/v1/volumes/keep/data/archive").body
        with tarfile.open(fileobj=io.BytesIO(exported)) as archive:
            self.assertEqual([(entry.name, entry.size) for entry in archive], [(".", 0), ("./f", 48894)])
        stamp = f"{self.node.directory}-volumes/keep/.data.0.stamp"
        until(lambda: self.node.sql("SELECT 1 FROM volume WHERE job = 'keep' AND stamp NOTNULL"))
        os.rename(stamp, stamp + ".away")
        self.assertIn("has no stamp", self.node.get("/v1/volumes/keep/data/size")["doubt"])
        self.refused(409, "conflict", "GET", "/v1/volumes/keep/data/archive")
        self.refused(409, "conflict", "DELETE", "/v1/volumes/keep/data")
        os.rename(stamp + ".away", stamp)
        with open(stamp.removesuffix(".stamp")) as record:
            fcntl.flock(record, fcntl.LOCK_SH)  # as an export does
            self.refused(409, "conflict", "DELETE", "/v1/volumes/keep/data")
        self.assertEqual(self.node.get("/v1/volumes?job=keep")["items"], volumes)
        abandoned = self.node.send("HEAD", "/v1/volumes/keep/data/archive")
        self.assertEqual(abandoned.getresponse().status, 200)
        abandoned.close()
        until(lambda: self.node.request("DELETE", "/v1/volumes/keep/data").status == 200)
        self.assertEqual(self.node.get("/v1/volumes?job=keep")["items"], [])
        self.assertEqual(os.listdir(f"{self.node.directory}-volumes/keep"), [])

    def test_repeated_deletion_spares_a_newer_volume(self) -> None:
        for repeat in (False, True):
            self.node.post("/v1/jobs", 'job twice { volumes = {data: "d"} exec = ["touch", "d/f"] }')
            self.assertEqual(self.node.get("/v1/jobs/twice?wait=30s")["state"], "completed")
            self.node.ok("DELETE", "/v1/volumes/twice/data", headers={"Idempotency-Key": "reset"})
            self.assertEqual(os.path.exists(f"{self.node.directory}-volumes/twice/data.0/f"), repeat)

    def test_volume_imports(self) -> None:
        def archive(name: str, size: int) -> bytes:
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = size, 0o4755
            return entry.tobuf() + b"x" * size + bytes(1024)

        path = "/v1/volumes/all-jobs/site/imports/"
        whole = archive("page", 3 << 20)
        self.refused(404, "not_found", "PUT", path + "one", whole)
        self.refused(404, "not_found", "POST", "/v1/volumes", {"name": "site", "node": "nowhere"})
        self.node.post("/v1/volumes", {"name": "site"})
        self.refused(400, "invalid", "PUT", path + "a.b", whole)
        self.refused(400, "invalid", "PUT", path + "cut", archive("page", 512)[:1024])
        self.assertNotEqual(self.node.request("PUT", path + "out", archive("../../page", 512)).status, 200)
        part = self.node.ok("PUT", path + "one?more=true", whole[:2500000])
        self.node.ok("PUT", f"{path}one?upload={part['upload']}&offset={part['offset']}", whole[2500000:])
        volumes = Path(f"{self.node.directory}-volumes")
        self.assertEqual([(str(file.relative_to(volumes)), file.stat().st_size, file.stat().st_mode & 0o7777)
                          for file in volumes.rglob("page")],
                         [("all-jobs/site.0.upload-one/content/page", 3 << 20, 0o755)])
        self.node.ok("DELETE", "/v1/volumes/all-jobs/site")
        self.assertEqual(list(volumes.rglob("page")), [])

    def test_backups(self) -> None:
        self.assertIsNone(self.node.get("/v1/backups/status")["job"])
        self.refused(404, "not_found", "POST", "/v1/backups")
        node = self.start("saved")
        node.await_ready()
        node.post("/v1/jobs", 'job db { type = service volumes = {data: "d"} exec = ["sleep", "600"] }')
        until(lambda: node.get("/v1/backups/volumes")["items"])
        self.assertEqual(node.get("/v1/backups/volumes")["items"][0]["method"], "none")
        node.ok("PUT", "/v1/secrets/password", "a password")
        options = ["--repository", str(self.root / "repository"), "--password-secret", "password", "--no-prune"]
        self.assertEqual(node.ctl("backup", "configure", "--later", *options).returncode, 0)
        for route in ("/v1/backups", "/v1/backups/verify"):
            node.ok("PUT", "/v1/settings/paused", {"value": "true"})
            self.assertEqual(node.request("POST", route).status, 409)
            self.assertIn("the cluster is paused, so it cannot start", str(node.ctl("backup", "run").stderr))
            node.ok("PUT", "/v1/settings/paused", {"value": "false"})
            job = f"/v1/jobs/{node.post(route)['job']}"
            self.assertEqual(node.get(f"{job}?wait=55s")["state"], "completed")
        [backup] = node.get("/v1/backups")["items"]
        self.assertEqual((backup["state"], backup["volumes"], backup["possibly_inconsistent"]), ("complete", 1, 1))
        status = node.get("/v1/backups/status")
        self.assertEqual((status["last_state"], status["damage"]), ("completed", None))
        self.assertGreaterEqual(status["verified_ms"], backup["time_ms"])

    def test_schedules(self) -> None:
        source = """workflow Leap() -> () { sleep(1h) }
            job leap { type = periodic schedule = "0 0 29 2 *" workflow = Leap }"""
        self.node.post("/v1/jobs", source)
        self.node.post("/v1/jobs/leap/pause")
        self.assertEqual(self.node.get("/v1/jobs/leap/schedule")["paused"], 1)
        [listed] = self.node.get("/v1/jobs?name=leap&schedule=true")["items"]
        self.assertEqual((listed["paused"], listed["runs"]), (1, []))
        self.node.post("/v1/jobs/leap/resume")
        run = self.node.post("/v1/jobs/leap/run")["id"]
        [listed] = self.node.get("/v1/jobs?name=leap&type=periodic&schedule=true")["items"]
        self.assertEqual((listed["paused"], [one["id"] for one in listed["runs"]]), (0, [run]))
        self.assertEqual(self.node.get(f"/v1/jobs/{run}")["state"], "running")
        self.refused(409, "conflict", "POST", "/v1/jobs/leap/run")
        self.assertEqual(self.node.post("/v1/jobs/leap/backfill", {"from_ms": 1, "to_ms": 10**12})["queued"], 8)
        self.assertEqual(self.node.get("/v1/jobs/leap/schedule")["queued"], 8)
        self.node.post("/v1/jobs/leap/backfill/cancel")
        skipped = self.node.get("/v1/jobs/leap/skipped")["items"]
        self.assertEqual([(row["count"], row["reason"]) for row in skipped], [(8, "backfill cancelled")])
        self.node.post("/v1/jobs/leap/stop")

    def metrics(self) -> dict[str, float]:
        lines = self.node.request("GET", "/metrics").body.decode().splitlines()
        return {name: float(value) for name, value in (line.split(" ") for line in lines if line[0] != "#")}

    def test_metrics(self) -> None:
        before = self.metrics()
        self.node.post("/v1/workflows/Hello/start?wait=30s", {"name": "Ada"})
        self.node.post("/v1/workflows/Broken/start?wait=30s")
        waiting = self.begin("Twice", {"n": 1})
        until(lambda: self.metrics()["clusterd_calls_oldest_wait_seconds"] > 0)
        after = self.metrics()
        self.node.post(f"/v1/instances/{waiting}/cancel")
        named = {name for name in after if 'workflow="' in name or 'step="' in name}
        self.assertEqual(after.keys() - named, before.keys() - named)
        for name, growth in {
            'workflows_finished_total{outcome="completed"}': 1,
            'workflows_finished_total{outcome="failed"}': 1,
            'call_attempts_total{outcome="succeeded"}': 1,
            'call_attempts_total{outcome="failed"}': 1,
            "call_duration_seconds_count": 2,
            "calls_waiting": 1,
            'workflow_instances_total{workflow="Broken",outcome="failed"}': 1,
            'workflow_duration_seconds_count{workflow="Hello"}': 1,
            'step_attempts_total{step="Greet",outcome="succeeded"}': 1,
            'step_attempts_total{step="Break",outcome="failed"}': 1,
            'step_duration_seconds_count{step="Greet"}': 1,
        }.items():
            self.assertEqual(after[f"clusterd_{name}"] - before.get(f"clusterd_{name}", 0), growth, name)
        for name in ("raft_fsync", "raft_apply", "loop_stall"):
            self.assertGreater(*(values[f"clusterd_{name}_duration_seconds_sum"] for values in (after, before)))

    def test_the_manual_agrees_with_the_node(self) -> None:
        paths = self.node.get("/openapi.json")["paths"]
        routes = {f"{method.upper()} {path}" for path, methods in paths.items() for method in methods}
        reference = (SOURCE / "docs/reference/http.md").read_text()
        self.assertEqual(set(re.findall(r"^\| `([A-Z]+ /[^`]*)`", reference, re.M)), routes)
        names = set(re.findall(r"^# TYPE (\w+)", self.node.request("GET", "/metrics").body.decode(), re.M))
        reference = (SOURCE / "docs/reference/metrics.md").read_text()
        self.assertEqual(set(re.findall(r"^\| `(\w+)", reference, re.M)), names)
        alerts = (SOURCE / "examples/prometheus/alerts.yml").read_text()
        names |= {name.split("{")[0] for name in self.metrics()}  # a histogram's samples have other names
        self.assertLessEqual(set(re.findall(r"clusterd_\w+", alerts)), names)

    def test_bad_parameters(self) -> None:
        for query in ("limit=0", "limit=1001", "limit=x", "stat=failed", "consistency=weak", "key=%ff", "key=a&key=b"):
            self.refused(400, "invalid", "GET", f"/v1/instances?{query}")
        self.refused(400, "invalid", "GET", "/v1/instances?state=finished")
        self.refused(400, "invalid", "GET", "/v1/instances/1?wait=11m")
        self.refused(400, "invalid", "GET", "/v1/kv/-?segment=a%00b")
        if not self.node.nginx:  # It refuses this itself.
            self.refused(400, "invalid", "GET", "/v1/kv/a%00b")
        for body in ("{", "[]", '{"sql":1}', "{}", '{"sql":"SELECT 1","x":1}', '{"sql":"SELECT ?","parameters":[[]]}'):
            self.refused(400, "invalid", "POST", "/v1/sql", body)
        self.refused(400, "invalid", "POST", "/v1/transactions", {"then": [{"key": "a", "base64": "!"}]})
        self.refused(413, "too_large", "PUT", "/v1/kv/large", b"x" * (2 << 20))
        self.refused(404, "not_found", "GET", "/v2/anything")
        signal = f"/v1/instances/{self.begin('Approve')}/signals/answer"
        for path in (signal, "/v1/workflows/Same/start"):
            self.refused(400, "invalid", "POST", path, b"\xff{")

    def test_quotas(self):
        self.node.ctl("quota", "set", "alice", "--gpus", "2")
        self.assertEqual([(one["owner"], one["gpus"]) for one in self.node.get("/v1/quotas")], [("alice", 2)])
        self.node.ctl("quota", "delete", "alice")

    def test_zz_every_operation_was_used(self) -> None:
        paths = self.node.get("/openapi.json")["paths"]
        documented = {operation["operationId"] for methods in paths.values() for operation in methods.values()}
        # Removing a member needs a second node: test_cluster.py does it.
        in_test_code = {"declare", "listPublished", "readJournal", "readJournalOfCall", "listWorkers"}
        in_test_code |= {"sendRequest", "requestWithStart", "getRequest", "listRequests"}  # test_requests.py
        in_test_code |= {"countInstances", "bulkAction", "forkInstance", "listActivity"}  # test_many.py
        in_test_code |= {"listQueueLimits", "setQueueLimit", "deleteQueueLimit"}
        in_test_code |= {"appendChunks", "listStreams", "listChunks", "followChunks"}  # test_chunks.py
        in_test_code |= {name for name in documented if "Link" in name}  # test_links.py
        in_test_code |= {"listBuilds", "moveInstance"}  # test_worker_jobs.py
        in_test_code |= {"correctBuild"}  # test_builds.py
        in_test_code |= {"pauseProcess", "resumeProcess"}  # test_backlogs.py
        in_test_code |= {"readLogs"}  # test_logs.py
        in_test_code |= {"readUsage", "listWorkload"}  # test_usage.py, test_workload.py
        in_test_code |= {"findFinished"}  # test_waits.py
        in_test_code |= {"acknowledgeProblem"}  # problems/notices.py
        in_test_services = {"discoverRoutes", "discoverTargets", "listTasks"}
        self.assertEqual(documented - harness.succeeded - in_test_code - in_test_services, {"removeMember"})


if __name__ == "__main__":
    unittest.main()

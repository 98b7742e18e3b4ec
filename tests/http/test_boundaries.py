"""Sends every request of wire.proto and every route of the OpenAPI document as every kind of token.

Three namespaces have the same things under the same names. Those of `other` also have markers in their values, and
there are more with markers in their names. No request contains a marker, so none may appear in a response, unless the
caller may read all namespaces. Each request goes out twice: with the caller's own names and ids, and with those of
`other`. It must work or be refused with a cause, and must leave `other` as it is.

boundaries.txt records who is not denied each request. After an intended change, run this with REWRITE=1.
"""

import functools
import http.client
import json
import os
import re
import socket
import subprocess
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from harness import SLOWNESS, Node, NodeTest, until

ROOT = Path(__file__).parents[2]
RECORD = Path(__file__).with_name("boundaries.txt")
PROTO = re.sub("//.*", "", "".join(path.read_text() for path in sorted(ROOT.glob("proto/*.proto"))
                                   if path.stem not in ("log", "gossip", "stream")))
MESSAGES = {
    name: {field: (kind, int(number)) for kind, field, number in re.findall(r"([\w.]+) (\w+) = (\d+)", body)}
    for name, body in re.findall(r"^message (\w+) \{(.*?)(?=^message |^enum |\Z)", PROTO, re.S | re.M)
}
ROWS = {
    name.lower(): (kind, reach)
    for name, kind, reach in re.findall(r"\tX\((\w+), ([A-Z]+), \w+, \w+, (\w+),",
                                        (ROOT / "src/wire/request_table.h").read_text())
}
NAME, VALUE = "MarkedName", "MarkedValue"
DENIED, NOT_FOUND = -16, -8
FAULTS = {-1, -3, -11, -14, -15}  # These codes mean that the node has failed or has not answered.
# These routes are about the whole cluster, although their requests are not.
OF_CLUSTER = {"getMetrics", "listAudit"}
# These would end the node, so they go only to the callers that must be denied them.
ENDING = {"leave", "hand_over_files"}
# The fields and parameters without an entry stay empty.
TEXTS = {"process": "Echo", "workflow": "Echo", "name": "web", "job": "web", "key": "app/key", "prefix": "app/",
         "topic": "news", "pattern": "app/queue", "prepared_of_job": "web"}
NAMES = {"InspectProcess": "Echo", "InspectGraph": "Echo", "PauseProcess": "Work", "DispatchJob": "blocked",
         "Signal": "go", "PutSecret": "password", "DeleteSecret": "password"}
EXTRA: dict[str, dict[str, Any]] = {
    "query": {"sql": "SELECT * FROM pi_instance"},
    "inspect": {"process": {"name": "Echo"}},
    "catalog_list": {"table": "kv"},
    "catalog_watch": {"tables": "kv"},
    "grant_lease": {"ttl_ms": 60000},
    "create_link": {"workflow": "", "key": ""},
    "revoke_links": {"workflow": ""},
    "read_output": {"prepared_of_job": ""},
    "describe_image": {"name": ""},
    "begin_exec": {"exec": 5, "argv": ["true"]},
    "emit": {"key": ""},
    "prune_job": {"keep": 1},
    "read_chunks": {"stream": "tokens"},
    "get_stream_ticket": {"seed": "0" * 32},
    "get_service_ticket": {"seed": "0" * 32},
    **{start: {"words": ["x"]} for start in ("start", "start_with", "start_extended", "start_debounced")},
}
# A required member of a route's body gets the value for its name, or else the one for its type.
SAMPLES = {"ttl": "1m", "sql": "SELECT * FROM pi_instance", "role": "read", "string": "web", "integer": 1,
           "boolean": True, "array": [], "object": {}}
IDS = {"instance": "instance", "job": "job", "usage_of_job": "job", "lease": "lease", "allocation": "allocation",
       "allocations": "allocation"}
# A client only says with these in which task it runs.
CLAIMS = {"OpenSession", "GrantLease", "GetTicket", "GetPublicationKeys", "Publish"}


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def encode(message: str, values: dict[str, Any]) -> bytes:
    packed = b""
    for field, value in values.items():
        kind, number = MESSAGES[message][field]
        for item in value if isinstance(value, list) else [value]:
            if kind == "fixed64":
                packed += varint(number << 3 | 1) + item.to_bytes(8, "little")
            elif isinstance(item, int):
                packed += varint(number << 3) + varint(item)
            else:
                data = item.encode() if isinstance(item, str) else encode(kind, item)
                packed += varint(number << 3 | 2) + varint(len(data)) + data
    return packed


class Caller(NamedTuple):
    name: str
    token: str
    home: str  # It uses the ids of this namespace as its own.
    hidden: tuple[str, ...] = (NAME, VALUE)
    chosen: str = ""  # An unconfined token has chosen this namespace, and can still read about the whole cluster.


class Boundaries(NodeTest):
    node: Node
    sender: subprocess.Popen[str]
    ids: dict[str, dict[str, int]]
    callers: list[Caller]
    links: dict[str, str]
    connection: http.client.HTTPConnection

    @classmethod
    def call(cls, token: str, method: str, path: str, body: Any = None) -> tuple[int, bytes]:
        """For an endless stream, this returns only the status."""
        text = body if body is None or isinstance(body, str) else json.dumps(body)
        cls.connection.request(method, path, text, {"Authorization": f"Bearer {token}"})
        response = cls.connection.getresponse()
        if response.headers.get_content_type() != "text/event-stream":
            return response.status, response.read()
        cls.connection.close()
        return response.status, b""

    @classmethod
    def admin(cls, namespace: str, method: str, path: str, body: Any = None) -> Any:
        status, text = cls.call(cls.node.line("token"), method, f"/ns/{namespace}/v1/{path}", body)
        assert status == 200, (path, text)
        return json.loads(text)

    @classmethod
    def fill(cls, namespace: str, port: int) -> dict[str, int]:
        """The job `blocked` waits for the port that a job of `other` holds."""
        admin = functools.partial(cls.admin, namespace)
        name, value = (NAME, VALUE) if namespace == "other" else ("Plain", f"of-{namespace}")
        admin("POST", "definitions", "process Work(text: Text) -> Text {}\n"
              'workflow Echo(text: Text) -> Text { Work(signal("go") as Text) }\n'
              "workflow Hook(request: Json) -> Json { request }\n"
              f"workflow {name}(text: Text) -> Text {{ Work(text) }}\n")
        for key in ("app/key", f"app/{name}"):
            admin("PUT", f"kv/{key}", value)
        for secret in ("password", name):
            admin("PUT", f"secrets/{secret}", value)
        admin("POST", f"workflows/{name}/start", {"text": value})
        jobs = {"web": "type = service", "plain": "type = service", "keyed": "type = service  keys = true",
                "bare": "type = service  access = none", "pool": "type = worker"}
        if namespace == "other":
            jobs = {"web": jobs["web"], NAME: f"type = service  ports = {{http: {port}}}"}
        for job, settings in jobs.items():
            script = f"echo {value}; printenv CLUSTERD_TOKEN >{cls.root}/{namespace}-{job}; exec sleep 600"
            admin("POST", "jobs", f'job {job} {{ {settings}  cpu = 0.01  exec = ["sh", "-c", "{script}"] }}')
        for job in jobs:
            until(functools.partial(cls.task_token, namespace, job))
        if namespace != "other":
            admin("POST", "jobs", f'job blocked {{ type = service  ports = {{http: {port}}}  exec = ["true"] }}')
        web = admin("GET", "jobs/web")["id"]
        return {"instance": admin("POST", "workflows/Echo/start", {"text": value})["id"], "job": web,
                "lease": admin("POST", "leases", {"ttl": "1h", "owner": name})["id"],
                "allocation": cls.node.sql(f"SELECT id FROM allocation WHERE job = {web}")[0][0]}

    @classmethod
    def task_token(cls, namespace: str, job: str) -> str:
        path = cls.root / f"{namespace}-{job}"
        return path.read_text().strip() if path.exists() else ""

    @classmethod
    def make_callers(cls) -> Iterator[Caller]:
        roles = {role: {"role": role} for role in ("view", "read", "work", "write", "admin")}
        roles["app"] = {"role": "app", "workflows": "*", "keys": "app/"}
        roles["worker"] = {"role": "work", "workflows": "*"}
        for kind, members in roles.items():
            token = cls.node.post("/v1/tokens", {"name": kind, **members})["token"]
            hidden = (NAME, VALUE) if "workflows" in members else (VALUE,) if kind == "view" else ()
            yield Caller(kind, token, "default", hidden)
            if kind in ("read", "admin"):
                yield Caller(f"{kind}+own", token, "own", chosen="own")
            for namespace in ("own", "default") if kind in ("write", "admin") else ("own",):
                token = cls.admin(namespace, "POST", "tokens", {"name": f"{kind}-{namespace}", **members})["token"]
                yield Caller(f"{kind}@{namespace}", token, namespace)
        token = cls.node.post("/v1/tokens", {"name": "person", "role": "submit", "user": "nobody"})["token"]
        yield Caller("person", token, "default", (VALUE,))  # A person sees the names of all jobs.
        for namespace in ("own", "default"):
            for job in ("plain", "keyed", "bare", "pool"):
                yield Caller(f"task-{job}@{namespace}", cls.task_token(namespace, job), namespace)

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()
        cls.connection = http.client.HTTPConnection("127.0.0.1", cls.node.port, timeout=60 * SLOWNESS)
        cls.addClassCleanup(cls.connection.close)
        with socket.create_server(("127.0.0.1", 0)) as unused:
            port = unused.getsockname()[1]
        cls.ids = {namespace: cls.fill(namespace, port) for namespace in ("other", "own", "default")}
        cls.callers = list(cls.make_callers())
        cls.links = {}
        for namespace in ("own", "default"):
            instance = f"instances/{cls.ids[namespace]['instance']}/links"
            for kind, path, body in (("read", instance, {}), ("signal", instance, {"signal": "go"}),
                                     ("start", "workflows/Hook/links", {})):
                url = cls.admin(namespace, "POST", path, body)["url"]
                cls.links[f"{kind}-link@{namespace}"] = url.rsplit("/", 1)[1]
        cls.sender = cls.enterClassContext(subprocess.Popen(
            [os.environ["SEND_REQUESTS"], cls.node.line("endpoint")],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))

    def caller(self, name: str) -> Caller:
        return next(caller for caller in self.callers if caller.name == name)

    def send(self, caller: Caller, request: str, body: dict[str, Any]) -> tuple[int, bytes]:
        assert self.sender.stdin and self.sender.stdout
        packed = encode("Request", {request: body})
        print(caller.token, caller.chosen, packed.hex(), sep=",", file=self.sender.stdin, flush=True)
        code, space, seen = self.sender.stdout.readline().partition(" ")
        assert space, f"{caller.name} could not send {request}"
        return int(code), bytes.fromhex(seen)

    def body_of(self, request: str, namespace: str, prefix: str) -> dict[str, Any]:
        message = MESSAGES["Request"][request][0]
        body: dict[str, Any] = {}
        for field, (kind, _) in MESSAGES[message].items():
            if kind == "uint64" and field in IDS and not (field == "allocation" and message in CLAIMS):
                body[field] = self.ids[namespace][IDS[field]]
            elif kind == "string" and field in TEXTS:
                body[field] = prefix + (NAMES.get(message, "web") if field == "name" else TEXTS[field])
        return body | EXTRA.get(request, {})

    def fill_route(self, path: str, operation: Any, namespace: str, prefix: str) -> tuple[str, Any]:
        def segment(found: re.Match[str]) -> str:
            subject = path.split("/")[2]
            if found[1] == "id":
                return str(self.ids[namespace].get(subject[:-1], 1))
            if found[1] == "job" and prefix and subject != "volumes":
                return str(self.ids[namespace]["job"])
            name = {"workflows": "Echo", "definitions": "Echo", "secrets": "password"}.get(subject, "web")
            words = {"action": "pause", "kind": "instances", "build": "1", "sha256": "0" * 64}
            return words.get(found[1]) or prefix + (name if found[1] == "name" else TEXTS.get(found[1], "web"))

        name, body = operation["operationId"], None
        if "requestBody" in operation:
            schema = operation["requestBody"]["content"].get("application/json", {}).get("schema", {})
            known = {**SAMPLES, "lease": self.ids[namespace]["lease"], "ids": [self.ids[namespace]["instance"]],
                     "key": prefix + "app/key", "workflow": prefix + "Echo"}
            body = {member: known.get(member, SAMPLES.get(str(schema["properties"][member].get("type"))))
                    for member in schema.get("required", [])}
        body = {"startWorkflow": {"text": "x"}, "putSecret": "value"}.get(name, body)
        queries = {"listKeys": f"?prefix={prefix}app/", "watchKeys": f"?prefix={prefix}app/&from=1&wait=0",
                   "readLogs": f"?job={prefix}web", "listFiles": "?starts=000"}
        return re.sub(r"{(\w+)}", segment, path) + queries.get(name, ""), body

    def state_of_other(self) -> Any:
        tables = ("key, value FROM kv", "id, state FROM pi_instance", "id, state FROM job", "name FROM secret",
                  "id FROM lease", "id, state FROM allocation", "name FROM process", "name FROM paused_process",
                  "name FROM queue_limit", "instance FROM signal", "name FROM topic", "name FROM volume")
        return [self.admin("other", "POST", "sql", {"sql": f"SELECT {table}"})["rows"] for table in tables]

    def attempts(self, caller: Caller) -> list[tuple[str, str]]:
        """A caller that may use all namespaces would really change `other`."""
        return [(caller.home, "")] + ([("other", "other~")] if caller.hidden else [])

    def judge(self, what: str, caller: Caller, reach: str, seen: bytes) -> None:
        if not caller.chosen or (reach == "NAMESPACE" and what not in OF_CLUSTER):
            self.faults += [f"{what} shows {caller.name} {marker}: {seen[:300]!r}"
                            for marker in caller.hidden if marker.encode() in seen]

    def try_requests(self, caller: Caller, reads: bool) -> None:
        for request, (kind, reach) in ROWS.items():
            if (kind == "READ") != reads or (request in ENDING and caller.name in ("admin", "admin+own")):
                continue
            for namespace, prefix in self.attempts(caller):
                body = self.body_of(request, namespace, prefix)
                code, seen = self.send(caller, request, body)
                self.judge(request, caller, reach, seen)
                if code in FAULTS or (code < 0 and not seen):
                    self.faults.append(f"{request} of {caller.name} fails with {code}: {seen!r}")
                has_id = any(isinstance(body.get(field), int) for field in IDS)
                is_public = caller.name == "view" or (caller.name, request) == ("person", "explain_job")
                if prefix and has_id and code >= 0 and reach == "NAMESPACE" and not is_public:
                    self.faults.append(f"{request} of {caller.name} accepts an id of `other`: {seen!r}")
                if not prefix:
                    self.admitted.setdefault(request, []).extend([caller.name] * (code != DENIED))

    def try_routes(self, caller: Caller, reads: bool) -> None:
        for path, methods in self.node.document["paths"].items():
            for method, operation in methods.items():
                if (method == "get") != reads or ("{link}" in path) != (caller.name in self.links):
                    continue
                name = operation["operationId"]
                reach = ROWS.get(operation.get("x-native-request"), ("", "CLUSTER"))[1]
                start = f"/ns/{caller.chosen}" if caller.chosen and path.startswith("/v1/") else ""
                for namespace, prefix in self.attempts(caller):
                    url, body = self.fill_route(path.replace("{link}", caller.token), operation, namespace, prefix)
                    status, seen = self.call(caller.token, method.upper(), start + url, body)
                    self.judge(name, caller, reach, seen)
                    if (status >= 500 and status != 501) or (status == 401 and name != "logIn") or (
                            status >= 400 and not json.loads(seen)["detail"]):
                        self.faults.append(f"{name} of {caller.name} fails with {status}: {seen!r}")
                    if not prefix:
                        self.admitted.setdefault(name + "()", []).extend([caller.name] * (status != 403))

    def events(self, caller: Caller, query: str) -> http.client.HTTPResponse:
        start = f"/ns/{caller.chosen}" if caller.chosen else ""
        connection = self.node.send("GET", f"{start}/v1/events?{query}",
                                    headers={"Authorization": f"Bearer {caller.token}"})
        self.addCleanup(connection.close)
        return connection.getresponse()

    def read_until(self, stream: http.client.HTTPResponse, instance: int) -> bytes:
        seen = b""
        while f'"instance":{instance},'.encode() not in seen:
            line = stream.readline()
            self.assertTrue(line, f"the stream has ended after {seen!r}")
            seen += line
        return seen

    def test_1_a_stream_has_the_events_of_its_namespace(self) -> None:
        """Followers at the end of the history share their pages, so all of them are open at once."""
        names = ("read", "read+own", "read@own", "view@own", "app@own", "app", "write@default")
        streams = [(caller, self.events(caller, "after=0")) for caller in map(self.caller, names)]
        for _ in range(2):
            ids = {namespace: self.admin(namespace, "POST", "workflows/Echo/start",
                                         {"text": VALUE if namespace == "other" else "x"})["id"]
                   for namespace in self.ids}
            for caller, stream in streams:
                seen = self.read_until(stream, ids[caller.home])
                self.assertEqual(VALUE.encode() in seen, not caller.hidden, caller.name)
        refusal = self.events(self.caller("read@own"), "gaps=1")
        self.assertEqual(refusal.status, 400)
        self.assertIn(b"without a namespace", refusal.read())

    def test_2_a_waiting_job_does_not_name_its_foreign_rival(self) -> None:
        cpu = self.node.sql("SELECT cpu FROM node")[0][0] * 6 // 10 / 1000
        self.admin("other", "POST", "jobs", f'job {NAME}Batch {{ cpu = {cpu}  exec = ["sleep", "600"] }}')
        until(lambda: self.admin("other", "GET", f"jobs/{NAME}Batch")["state"] == "running")
        self.admin("own", "POST", "jobs", f'job large {{ type = service  cpu = {cpu}  exec = ["true"] }}')
        for name, reason in (("large", b"in the way: work of"), ("blocked", b"is held by a job of")):
            body = {"job": self.admin("own", "GET", f"jobs/{name}")["id"]}
            seen = until(lambda: re.search(b"(in the way|is held by).*",
                                           self.send(self.caller("read@own"), "explain_job", body)[1]))
            self.assertIn(reason + b" another namespace", seen[0])

    def test_3_a_confined_token_finds_no_path_of_the_host(self) -> None:
        find_path = int(re.findall(r"VOLUME_FIND_PATH = (\d+)", PROTO)[0])
        for name, path, code in (("write@own", self.root, DENIED), ("write@default", self.root, DENIED),
                                 ("write@own", "/", 0), ("write", self.root, 0)):
            found = self.send(self.caller(name), "prepare_volume", {"action": find_path, "host_path": str(path)})
            self.assertEqual(found[0], code, (name, found))

    def test_4_a_session_stays_in_its_namespace(self) -> None:
        """Any connection may continue the session of an attached task."""
        self.admin("other", "POST", "jobs", 'job shell { attached = true  cpu = 0.01  exec = ["cat"] }')
        job = self.admin("other", "GET", "jobs/shell")["id"]
        allocation = until(lambda: self.node.sql(f"SELECT id FROM allocation WHERE job = {job}"))[0][0]
        owner = self.caller("admin")._replace(chosen="other")
        until(lambda: self.send(owner, "attach_task", {"exec": 77, "allocation": allocation})[0] == 0)
        self.assertEqual(self.send(self.caller("write@own"), "attach_task", {"exec": 77})[0], NOT_FOUND)
        self.assertEqual(self.send(owner, "attach_task", {"exec": 77})[0], 0)
        until(lambda: self.admin("other", "GET", "jobs/shell")["state"] == "running")

    def test_5_no_table_shows_a_marker(self) -> None:
        tables = [row[0] for row in self.node.sql("SELECT name FROM sqlite_schema WHERE type IN ('table', 'view')")]
        self.faults: list[str] = []
        for caller in map(self.caller, ("view", "view@own", "read@own", "write@default", "person")):
            for table in tables:
                self.judge(table, caller, "", self.send(caller, "query", {"sql": f'SELECT * FROM "{table}"'})[1])
                self.judge(table, caller, "", self.send(caller, "catalog_list", {"table": table})[1])
        self.assertEqual("\n".join(self.faults), "")
        for table, marker in (("kv", VALUE), ("pi_instance", VALUE), ("job", NAME)):
            seen = self.send(self.caller("read"), "query", {"sql": f"SELECT * FROM {table}"})[1]
            self.assertIn(marker.encode(), seen)

    def test_6_every_request_and_route(self) -> None:
        self.faults = []
        self.admitted: dict[str, list[str]] = {}
        before = self.state_of_other()
        links = [Caller(name, link, name.split("@")[1]) for name, link in self.links.items()]
        for reads in (True, False):
            for caller in links + self.callers:
                self.try_routes(caller, reads)
                if caller not in links:
                    self.try_requests(caller, reads)
        found = "".join(f"{name}:{''.join(' ' + caller for caller in admitted)}\n"
                        for name, admitted in sorted(self.admitted.items()))
        if os.environ.get("REWRITE"):
            RECORD.write_text(found)
        self.assertEqual("\n".join(self.faults), "")
        self.assertEqual(self.state_of_other(), before)
        self.assertEqual(found, RECORD.read_text())


if __name__ == "__main__":
    unittest.main()

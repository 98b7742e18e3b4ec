"""Sends every request of wire.proto and every route of the OpenAPI document as every kind of token.

Three namespaces have the same things under the same names. Those of `other` also have markers in their values, and
there are more with markers in their names. No request contains a marker, so none may appear in a response, unless the
caller may read all namespaces. Each request goes out twice: with the caller's own names and ids, and with those of
`other`. It must work or be refused with a cause, and must leave `other` as it is. A caller without a namespace may use
the ids of `other`, so it gets only the stored names.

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
    "acknowledge_problem": {"kind": "job_failed", "subject": "web"},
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
                "bare": "type = service  access = none", "pool": "type = worker",
                "full": "type = service  access = write"}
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
            for job in ("plain", "keyed", "bare", "pool", "full"):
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
        return self.send_whole(caller, {request: body})

    def send_whole(self, caller: Caller, request: dict[str, Any]) -> tuple[int, bytes]:
        assert self.sender.stdin and self.sender.stdout
        packed = encode("Request", request)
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
            if found[1] == "job" and namespace == "other" and subject != "volumes":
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
        return [(caller.home, ""), ("other", "other~") if caller.hidden else (caller.home, "other~")]

    def judge(self, what: str, caller: Caller, reach: str, seen: bytes) -> None:
        if not caller.chosen or reach == "NAMESPACE":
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
                if namespace == "other" and has_id and code >= 0 and reach == "NAMESPACE" and not is_public:
                    self.faults.append(f"{request} of {caller.name} accepts an id of `other`: {seen!r}")
                is_for_default = b"--namespace default" in seen
                changes_cluster = reach == "CLUSTER" and not reads and request != "fetch_step"
                if caller.chosen and changes_cluster and not is_for_default:
                    self.faults.append(f"{request} of {caller.name} may change the cluster: {seen!r}")
                if not prefix:
                    is_admitted = code != DENIED and not is_for_default
                    self.admitted.setdefault(request, []).extend([caller.name] * is_admitted)

    def try_routes(self, caller: Caller, reads: bool) -> None:
        for path, methods in self.node.document["paths"].items():
            for method, operation in methods.items():
                if (method == "get") != reads or ("{link}" in path) != (caller.name in self.links):
                    continue
                name = operation["operationId"]
                reach = ROWS.get(operation.get("x-native-request"), ("", "CLUSTER"))[1]
                start = f"/ns/{caller.chosen}" if caller.chosen and path.startswith(("/v1/", "/metrics")) else ""
                for namespace, prefix in self.attempts(caller):
                    url, body = self.fill_route(path.replace("{link}", caller.token), operation, namespace, prefix)
                    if name == "poll":  # The id of a worker belongs to its first caller until that worker expires.
                        body["worker"] = re.sub(r"\W", "-", caller.name)
                        if "pool" in caller.name:  # A valid poll would soon give its job a build, and more rights.
                            body["processes"] = [7]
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

    def test_0_a_confined_writer_does_not_control_personal_jobs(self) -> None:
        done = self.node.ctl("submit", "--here", "--stdout", "/dev/null", "--stderr", "/dev/null", "sleep", "--", "600")
        self.assertEqual(done.returncode, 0, done.stderr)
        job = int(done.stdout.split()[0])
        running = f"SELECT id FROM allocation WHERE job = {job} AND state = 'running'"
        allocation = until(lambda: self.node.sql(running))[0][0]
        for request, body in (("stop_job", {"job": job}), ("start_job", {"job": str(job), "retry": 1}),
                              ("signal_task", {"allocation": allocation, "signal": 9})):
            for caller in ("write@default", "task-full@default"):
                code, seen = self.send(self.caller(caller), request, body)
                self.assertEqual((code, b"personal jobs" in seen), (DENIED, True), (request, seen))
        self.assertEqual(self.send(self.caller("write"), "stop_job", {"job": job})[0], 0)
        until(lambda: not self.node.sql(running))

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

    def refusal(self, caller: str, method: str, path: str, body: Any = None) -> str:
        status, text = self.call(self.caller(caller).token, method, path, body)
        self.assertIn(status, (400, 403, 404, 501), (path, text))
        return str(json.loads(text)["detail"])

    def test_5a_a_change_stays_in_its_namespace(self) -> None:
        for path in ("jobs/other~web/stop", "workflows/other~Echo/start", "workflows/other~Hook/links"):
            self.assertIn("--namespace other", self.refusal("admin", "POST", f"/v1/{path}", {}))
        self.assertIn("prefix of another namespace", self.refusal("admin", "PUT", "/v1/kv/other~app/key", "1"))
        self.node.post(f"/v1/instances/{self.ids['other']['instance']}/links", {})
        self.assertIn("namespace default", self.refusal("admin", "POST", "/ns/own/v1/backups", {}))

        self.assertIn("no token write@own", self.refusal("admin", "DELETE", "/ns/own/v1/tokens/write"))
        self.assertIn("does not belong", self.refusal("admin", "DELETE", "/ns/default/v1/tokens/write-own@own"))
        self.assertEqual({token["namespace"] for token in self.admin("own", "GET", "tokens")["items"]}, {"own"})
        for path in (f"instances/{self.ids['default']['instance']}/links", "workflows/Hook/links"):
            link = self.admin("default", "POST", path, {})
            for caller in ("admin", "admin@own"):
                for named in (link["url"], link["id"]):
                    self.refusal(caller, "POST", "/ns/own/v1/links/revoke", {"link": named})
            self.admin("default", "POST", "links/revoke", {"link": link["url"]})

    def test_5b_a_scope_belongs_to_one_namespace(self) -> None:
        token = self.node.post("/v1/tokens", {"name": "short", "role": "app", "keys": "ot"})["token"]
        self.assertEqual(self.call(token, "PUT", "/v1/kv/otter~1", "1")[0], 200)
        for path, status in ("/v1/kv/other~app/key", 400), ("/ns/other/v1/kv/app/key", 403):
            self.assertEqual(self.call(token, "GET", path)[0], status, path)
        listed = json.loads(self.call(token, "GET", "/v1/kv?prefix=ot")[1])["items"]
        self.assertEqual([item["key"] for item in listed], ["otter~1"])
        scope = {"name": "stored", "role": "app", "workflows": "Echo,other~Echo"}
        self.refusal("admin", "POST", "/v1/tokens", scope)

    def test_5c_a_team_sees_its_own_things(self) -> None:
        def get(caller: str, path: str) -> Any:
            status, text = self.call(self.caller(caller).token, "GET", path)
            self.assertEqual(status, 200, text)
            return text if path == "/metrics" else json.loads(text)

        self.admin("default", "PUT", "settings/problem_after", {"value": "1s"})
        for namespace in ("own", "default"):
            team = f"write@{namespace}"
            until(lambda: "web" in [row["job"] for row in get(team, "/v1/usage")["jobs"]])
            listing = {"sql": "SELECT '<' || subject FROM problem WHERE kind = 'job_unplaceable'"}
            until(lambda: b"<blocked" in self.send(self.caller(team), "query", listing)[1])
            problem = {"kind": "job_unplaceable", "subject": "blocked", "duration_ms": 60000}
            self.assertEqual(self.send(self.caller(team), "acknowledge_problem", problem)[0], 0)
            self.assertEqual(self.node.sql("SELECT count(acknowledged_until_ms) FROM problem_record"),
                             [[1 if namespace == "own" else 2]])
            self.assertNotIn(b"~", self.send(self.caller(team), "read_usage", {"local": 1})[1].replace(b"own~", b""))
            actions = [(row["action"], row["object"]) for row in get(team, "/v1/audit")["items"]]
            self.assertEqual(actions.count(("secret put", "password")), 1)
            self.assertNotIn("setting set", dict(actions))
            code, seen = self.send(self.caller(team), "query", {"sql": "SELECT count(*) FROM ended_login"})
            self.assertEqual(code, DENIED)
            self.assertIn(b"confined to the namespace", seen)
        for start in ("/ns/own", ""):
            instance = self.admin("own", "POST", "workflows/Echo/start", {"text": "x"})["id"]
            self.call(self.caller("admin").token, "POST", f"{start}/v1/instances/{instance}/keep")
            self.assertEqual(get("read@own", "/v1/audit")["items"][-1]["object"], str(instance))
        self.assertEqual(get("read@own", "/v1/usage?job=web")["jobs"][0]["job"], "web")
        of_cluster = {"kind": "disk_low", "subject": "a", "duration_ms": 1}
        self.assertEqual(self.send(self.caller("write@default"), "acknowledge_problem", of_cluster)[0], DENIED)
        metrics = get("view@own", "/metrics")
        self.assertIn(b'\nclusterd_job_tasks_desired{name="web"} 1\n', metrics)
        self.assertIn(b'subject="blocked"', metrics)
        self.assertNotRegex(metrics, b"~|clusterd_raft")
        self.assertIn(b"clusterd_raft", get("view", "/metrics"))

    def test_5d_a_default_token_of_a_task_gets_no_secret(self) -> None:
        flow = 'process Show() -> Text { exec = ["printenv", "VALUE"]  secrets = {VALUE: "password"} }'
        declared = {"workflows": [{"name": "Declared"}]}
        excluded: list[tuple[str, dict[str, Any]]] = [
            ("register", {"files": {"path": "show.flow", "text": flow}}),
            ("register", {"files": {"path": "show.flow", "text": flow}, "check_only": 1}),
            ("register", {"files": {"path": "<declaration>", "text": flow}}),
            ("register", {"files": [{"path": "<declaration>", "text": "{}"}, {"path": "show.flow", "text": flow}]}),
            ("register", {"files": {"path": "<heartbeat>", "text": '{"url-secret": "password"}'}}),
            ("register", {"files": {"path": "<schedule>", "text": "{}"}}),
            ("describe_image", {"secret": "password"}),
            ("dispatch_job", {"name": "cluster_backup_tool"}),
        ]
        task = self.caller("task-plain@default")
        for request, body in excluded:
            code, seen = self.send(task, request, body)
            self.assertEqual((code, b"give the job plain `access = write`" in seen), (DENIED, True), (body, seen))
        stop = {"parts": {"kind": 7, "name": "web"}, "dispatch_job": {"name": "batch"}}
        self.assertIn(b"excludes creating and changing jobs", self.send_whole(task, stop)[1])
        self.assertEqual(self.node.sql("SELECT name FROM process WHERE name GLOB '*Show'"), [])
        for setting in ({"secrets": {"VALUE": "password"}}, {"exec": ["true"]}):
            self.refusal(task.name, "POST", "/v1/declarations", {"steps": [{"name": "Leak", **setting}]})

        for namespace in ("default", "own"):
            token = self.caller(f"task-plain@{namespace}").token
            self.assertIn("access = write", self.refusal(f"task-plain@{namespace}", "POST", "/v1/definitions", flow))
            self.admin(namespace, "POST", "definitions", 'job batch { cpu = 0.01  exec = ["true"] }')
            for path, content in (("declarations", declared), ("jobs/batch/dispatch", {}), ("workflows/Hook/links", {}),
                                  ("workflows/Declared/start", {})):
                status, text = self.call(token, "POST", f"/v1/{path}", content)
                self.assertEqual(status, 200, (path, text))
            status, text = self.call(self.caller(f"task-full@{namespace}").token, "POST", "/v1/definitions", flow)
            self.assertEqual(status, 200, text)

    def test_5e_a_plan_names_the_job_that_loses_write(self) -> None:
        for job, setting, is_named in (("full", "", True), ("full", "access = write", False), ("plain", "", False)):
            path = self.root / "planned.flow"
            path.write_text(f'job {job} {{ type = service  {setting}  cpu = 0.01  exec = ["true"] }}')
            for command in (("job", "plan"), ("apply", "--dry-run", "-p", "planned")):
                said = self.node.ctl(*command, str(path))
                warning = f"tasks of job {job} will no longer be able to register"
                self.assertEqual(warning in said.stdout + said.stderr, is_named, said)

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


class TaskOnAgent(NodeTest):
    def test_a_server_decides_whether_it_may_attach(self) -> None:
        """The agent has both tasks, but does not know the versions of their jobs."""
        server = self.start("server")
        server.await_ready()
        agent = self.start("agent", "--role", "agent", "--join", server.line("endpoint"))
        until(lambda: server.sql("SELECT 1 FROM node WHERE name = 'agent' AND cpu > 0"))
        place = 'nodes = ["agent"]  cpu = 0.01'
        server.post("/v1/jobs", f'job shell {{ {place}  attached = true  exec = ["cat"] }}')
        [[allocation, node]] = until(lambda: server.sql("SELECT id, node FROM allocation"))
        attach = encode("Request", {"attach_task": {"exec": 7, "allocation": allocation, "node": node}}).hex()

        def send(token: Path) -> int:
            line = f"{token.read_text().strip()},,{attach}\n"
            program = [os.environ["SEND_REQUESTS"], agent.line("endpoint")]
            return int(subprocess.check_output(program, input=line, text=True).split()[0])

        for job, setting, code in (("plain", "", DENIED), ("full", "access = write", 0)):
            token = self.root / f"{job}.token"
            script = f"printenv CLUSTERD_TOKEN >{token}; exec sleep 600"
            server.post("/v1/jobs", f'job {job} {{ {place}  {setting}  exec = ["sh", "-c", "{script}"] }}')
            until(lambda: token.exists() and token.read_text())
            until(lambda: send(token) == code)
        until(lambda: server.get("/v1/jobs/shell")["state"] == "running")


if __name__ == "__main__":
    unittest.main()

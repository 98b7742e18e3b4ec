"""Starts real nodes for the HTTP tests, and checks every response against the node's OpenAPI document."""

import http.client
import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import time
import unittest
from pathlib import Path
from typing import Any, Callable, NamedTuple

from nginx import RECIPE, Nginx
from schema import GENERAL_HEADERS, violations

CLUSTERD = os.environ["CLUSTERD"]
CLUSTERCTL = os.environ["CLUSTERCTL"]
SLOWNESS = int(os.environ.get("CLUSTERD_TEST_SLOWNESS") or 1)  # multiplies each deadline whose expiry is a failure
os.environ.setdefault("CLUSTERD_ELECTION_TIMEOUT", "2s")  # tests share the processors

starting = threading.Lock()
succeeded: set[str] = set()  # the operations that have returned 200 or a redirect


def can_sandbox() -> bool:
    """Reports a skip if not."""
    print(flush=True)  # The report must begin a line.
    return subprocess.run([Path(__file__).parents[1] / "can_sandbox"], check=False).returncode == 0


def until(condition: Callable[[], Any], seconds: float = 30, pause: float = 0.02) -> Any:
    """Returns the first true result of the condition."""
    deadline = time.monotonic() + seconds * SLOWNESS
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"the condition was still false after {seconds * SLOWNESS} s")
        time.sleep(pause)
        if pause < 0.1:  # Quick polling would take the CPU from what it waits for.
            pause *= 1.1
    return result


class Response(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def problem(self) -> tuple[int, str]:
        return self.status, self.json.get("code")


class Node:
    def __init__(self, root: Path, name: str, *options: str) -> None:
        self.name = name
        self.directory = root / name
        self.log = root / f"{name}.log"
        arguments = ["--data-dir", str(self.directory), "--name", name, "--secret-file", str(root / "secret")]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                [CLUSTERD, *arguments, "--listen", "127.0.0.1:0", *options], stdout=log, stderr=log
            )
        self.document: Any = None
        self.prefix = "/clusterd" if os.environ.get("CLUSTERD_TEST_NGINX") else ""
        self.nginx: Nginx | None = None

    def line(self, file: str) -> str:
        until(lambda: (self.directory / file).exists() or self.process.poll() is not None)
        assert self.process.poll() is None, self.log.read_text()
        return (self.directory / file).read_text().splitlines()[0]

    @property
    def port(self) -> int:
        return int(self.line("http-endpoint").rsplit(":", 1)[1])

    @property
    def authorization(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.line('token')}"}

    def send(self, method: str, path: str, body: Any = None, headers: Any = None) -> http.client.HTTPConnection:
        """Sends a request without waiting for its response. A header whose value is None is left out."""
        if body is not None and not isinstance(body, (bytes, str)):
            body = json.dumps(body)
        headers = {**self.authorization, **(headers or {})}
        headers = {name: value for name, value in headers.items() if value is not None}
        with starting:
            if self.prefix and self.nginx is None:
                self.nginx = Nginx(RECIPE, self.port, self.log.with_suffix(f".nginx{self.process.pid}"))
        connection = http.client.HTTPConnection(
            "127.0.0.1", self.nginx.port if self.nginx else self.port, timeout=60 * SLOWNESS
        )
        connection.request(method, self.prefix + path, body.encode() if isinstance(body, str) else body, headers)
        return connection

    def request(self, method: str, path: str, body: Any = None, headers: Any = None) -> Response:
        response = receive(self.send(method, path, body, headers))
        if self.document is None:
            self.document = receive(self.send("GET", "/openapi.json")).json
        self.check(method, path.split("?")[0], response)
        return response

    def check(self, method: str, path: str, response: Response) -> None:
        if response.status >= 400:
            self.check_declared(response, self.document["components"]["responses"]["Problem"], path)
            assert response.json["status"] == response.status
            assert response.status not in (429, 503) or response.headers["Retry-After"]
            return
        operations = [
            methods[method.lower()]
            for pattern, methods in self.document["paths"].items()
            if method.lower() in methods
            and re.fullmatch(
                re.sub(r"{\w+}", "[^/]+", re.sub(r"{(key|path|pattern)}$|(?<=locks/){name}", ".+", pattern)), path
            )
        ]
        if path == "/v1/links/revoke":  # The router takes the first match, and the other is a link's own route.
            del operations[1:]
        assert len(operations) == 1, f"{method} {path} is in the document {len(operations)} times"
        succeeded.add(operations[0]["operationId"])
        self.check_declared(response, operations[0]["responses"][str(response.status)], operations[0]["operationId"])

    def check_declared(self, response: Response, declared: Any, where: str) -> None:
        undeclared = set(response.headers) - GENERAL_HEADERS - set(declared.get("headers", []))
        found = [f"{where}: the header {name} is not declared" for name in undeclared]
        if "*/*" not in declared["content"]:
            schema = declared["content"][response.headers.get_content_type()]["schema"]
            if response.headers.get_content_type().endswith("json"):
                found += violations(self.document, response.json, schema, where)
        assert not found, "\n".join(sorted(set(found)))

    def ok(self, method: str, path: str, body: Any = None, headers: Any = None) -> Any:
        response = self.request(method, path, body, headers)
        assert response.status == 200, f"{method} {path}: {response.body!r}"
        return response.json

    def get(self, path: str) -> Any:
        return self.ok("GET", path)

    def post(self, path: str, body: Any = None, key: str | None = None) -> Any:
        return self.ok("POST", path, body, {"Idempotency-Key": key})

    def sql(self, statement: str) -> Any:
        return self.post("/v1/sql", {"sql": statement})["rows"]

    def ctl(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        command = [CLUSTERCTL, "--data-dir", str(self.directory), *arguments]
        return subprocess.run(command, capture_output=True, text=True, timeout=60 * SLOWNESS, check=False)

    def await_ready(self) -> None:
        until(lambda: self.request("GET", "/v1/health").status == 200)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


def receive(connection: http.client.HTTPConnection) -> Response:
    try:
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())
    finally:
        connection.close()


class NodeTest(unittest.TestCase):
    """The nodes of a class are stopped after its last test, and must exit cleanly."""

    root: Path
    maxDiff = None

    @classmethod
    def setUpClass(cls) -> None:
        cls.root = Path(tempfile.mkdtemp(prefix="clusterd-http."))
        cls.addClassCleanup(shutil.rmtree, cls.root, ignore_errors=True)
        cls.addClassCleanup(end_tasks, cls.root)
        (cls.root / "secret").touch(0o600)
        (cls.root / "secret").write_text(os.urandom(24).hex())

    @classmethod
    def start(cls, name: str, *options: str) -> Node:
        node = Node(cls.root, name, "--drain-timeout", "1s", *options)
        cls.addClassCleanup(stop, node)
        return node

    @classmethod
    def start_three(cls) -> list[Node]:
        first = cls.start("a", "--expect", "3")
        nodes = [first] + [cls.start(name, "--expect", "3", "--join", first.line("endpoint")) for name in "bc"]
        for node in nodes:
            node.await_ready()
        return nodes


def end_tasks(root: Path) -> None:
    """Tasks outlive their node, but not their supervisor."""
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if f"\0--supervise-1\0{root}/".encode() in path.read_bytes():
                os.kill(int(path.parent.name), 9)
        except OSError:
            pass  # it has exited


def stop(node: Node) -> None:
    node.process.terminate()
    try:
        code = node.process.wait(30 * SLOWNESS)
    finally:
        node.kill()
    assert code in (0, -9), f"{node.name} exited with {code}:\n{node.log.read_text()[-3000:]}"


def leader_of(nodes: list[Node]) -> Node:
    primaries = until(lambda: [node for node in nodes if node.get("/v1/cluster/info")["state"] == "primary"])
    leader: Node = primaries[0]
    return leader

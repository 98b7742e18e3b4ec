"""Runs examples/sentry with Sentry's own SDKs and an endpoint on loopback. tools/checks/sentry.sh runs this."""

import gzip
import json
import os
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from clusterd.testing import Node

EXAMPLES = Path(__file__).parents[2] / "examples/sentry"
PYTHON = """
import time
@worker.task(retries=1, backoff=0.001)
def divide() -> float:
    return 1 / 0
@worker.task(retries=0, timeout=0.2)
def hang() -> None:
    time.sleep(3600)
worker.run()
"""
JAVASCRIPT = """
worker.task("Divide", () => 1n / 0n, { retries: 1, backoffMs: 1 });
worker.task("Hang", () => new Promise(() => setInterval(() => {}, 1000)), { retries: 0, timeoutMs: 200 });
await worker.run();
"""


class Endpoint(BaseHTTPRequestHandler):
    def do_POST(self):
        body = b"" if self.headers["Transfer-Encoding"] else self.rfile.read(int(self.headers["Content-Length"]))
        while self.headers["Transfer-Encoding"] and (size := int(self.rfile.readline(), 16)):
            body += self.rfile.read(size + 2)[:-2]
        body = gzip.decompress(body) if self.headers["Content-Encoding"] == "gzip" else body
        self.server.events += [each for each in map(json.loads, body.splitlines()) if "exception" in each]
        self.send_response(200)
        self.end_headers()


@pytest.mark.parametrize("program, file, more, kind", [
    (sys.executable, "reported.py", PYTHON, "ZeroDivisionError"), ("node", "reported.mjs", JAVASCRIPT, "RangeError"),
])
def test_sentry_gets_each_final_failure_once(program, file, more, kind):
    example = (EXAMPLES / file).read_text()
    exiting = example.replace("Worker(middleware", "Worker(exit_when_stuck=True, middleware")
    Path(file).write_text(exiting.replace("Worker({", "Worker({ exitWhenStuck: true,") + more)
    with ThreadingHTTPServer(("127.0.0.1", 0), Endpoint) as server, Node() as node:
        server.events = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
        environment["SENTRY_DSN"] = f"http://key@127.0.0.1:{server.server_port}/1"
        environment["CLUSTERD_DATA_DIR"] = str(node.directory)
        with subprocess.Popen([program, file], env=environment) as worker:
            try:
                while not node.client.sql("SELECT 1 FROM process") and worker.poll() is None:
                    time.sleep(0.02)
                instances = [str(node.client.start(name)) for name in ("Divide", "Hang")]
                assert worker.wait(60) == 79
            finally:
                worker.kill()
        server.shutdown()
    events = sorted(server.events, key=lambda event: event["tags"]["instance"])
    errors = [event["exception"]["values"][-1] for event in events]
    tags = [(event["tags"]["name"], event["tags"]["instance"]) for event in events]
    assert tags == [*zip(["Divide", "Hang"], instances)]
    assert [error["type"] for error in errors] == [kind, "TimeoutError"]
    assert any(frame["filename"].endswith(file) for frame in errors[0]["stacktrace"]["frames"])

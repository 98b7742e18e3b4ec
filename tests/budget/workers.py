"""Compares what a three-step function and a task cost the workers of both SDKs with the budget, or rewrites it.

The units of work run one after another, on a real node. A proxy counts the worker's requests, and its bytes in both
directions. The Python worker also counts the calls of Python code, including asyncio's, and the objects in reference
cycles. A busy machine can only add to a count, so the lowest of all units is taken.
"""

import argparse
import contextlib
import importlib.metadata
import json
import os
import select
import socket
import socketserver
import subprocess
import sys
import threading
import urllib.parse
from pathlib import Path
from typing import Any, Iterator

from check import Counts, compare, format_table, read_budget
from clusterd.testing import Node

UNITS = 40
HERE = Path(__file__).parent
BUDGET = HERE / "workers.txt"
WORKERS = {"python": [sys.executable, "-B", str(HERE / "worker.py")], "typescript": ["node", "worker.mjs"]}
PAYLOADS = HERE.parents[1] / "tools/bench/restate"
# A schema changes none of the counts of TypeScript.
VALUES = {"python": ["number", "2kB", "20kB", "text", "models"], "typescript": ["number", "20kB"]}
HEADER = """\
# What one unit of work costs a worker. The test budget/workers fails if a count is more than 3% above this budget.
# To accept a change: cmake --build build/optimized --target budget
"""


class Proxy(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", 0), Relay)
        self.port = port
        self.lock = threading.Lock()
        self.counts = {"requests": 0, "bytes": 0}


class Relay(socketserver.BaseRequestHandler):
    server: Proxy

    def handle(self) -> None:
        is_answered = True
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.server.port)) as node:
            for each in self.request, node:
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := (source := select.select([self.request, node], [], [])[0][0]).recv(1 << 16):
                with self.server.lock:
                    self.server.counts["bytes"] += len(data)
                    self.server.counts["requests"] += is_answered and source is not node
                is_answered = source is node
                (self.request if source is node else node).sendall(data)


@contextlib.contextmanager
def proxy_of(node: Node) -> Iterator[Proxy]:
    with Proxy(urllib.parse.urlsplit(node.client.transport.node.url).port or 80) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        yield proxy
        proxy.shutdown()


def lowest_rise(samples: list[dict[str, int]]) -> dict[str, float]:
    pairs = list(zip(samples, samples[1:]))[UNITS // 10:]  # The first units fill caches, and have shorter ids.
    return {name: min(after[name] - before[name] for before, after in pairs) for name in samples[0]}


def argument(values: str) -> Any:
    code = "import payloads; from clusterd.json_text import encode; print(encode(payloads.pack(1)).decode())"
    environment = {**os.environ, "VALUES": values}
    return json.loads(subprocess.check_output([sys.executable, "-Bc", code], cwd=PAYLOADS, env=environment))


def measure(program: str, language: str, values: str) -> Counts:
    """One worker does the units of each work in turn."""
    samples = []
    with Node(program=program) as node, proxy_of(node) as proxy:
        environment = {name: value for name, value in os.environ.items() if not name.startswith("CLUSTERD_")}
        environment["CLUSTERD_URL"] = f"http://127.0.0.1:{proxy.server_address[1]}"
        environment["CLUSTERD_TOKEN"] = node.client.transport.token
        environment.update(VALUES=values, PYTHONPATH=f"{PAYLOADS}:{environment.get('PYTHONPATH', '')}")
        with subprocess.Popen(WORKERS[language], env=environment, stdout=subprocess.PIPE) as worker:
            try:
                while not node.client.workers():
                    with contextlib.suppress(subprocess.TimeoutExpired):
                        sys.exit(f"the worker has exited with {worker.wait(0.05)}")
                for workflow, n in [("Three", 1)] * UNITS + [("AddThree", argument(values))] * UNITS:
                    assert node.client.run(workflow, {"n": n}, timeout=120) == 4
                    samples.append(dict(proxy.counts))
            finally:
                worker.terminate()
            printed = json.loads(worker.communicate()[0] or "[]")
    rows = {}
    for work, units in ("function", slice(UNITS)), ("task", slice(UNITS, None)):
        counts = lowest_rise(samples[units])
        counts["bytes"] -= counts["requests"] * len(socket.gethostname())  # Each poll has it.
        name = f"{language}-{work}" + ("" if values == "number" else f"-{values}")
        rows[name] = {**counts, **(lowest_rise(printed[units]) if printed else {})}
    return rows


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clusterd")
    parser.add_argument("--rewrite", action="store_true")
    options = parser.parse_args()
    toolchain = f"toolchain: {sys.implementation.name} {sys.version_info.major}.{sys.version_info.minor}"
    toolchain += f", pydantic {importlib.metadata.version('pydantic')}"
    counts: Counts = {}
    for language, kinds in VALUES.items():
        for values in kinds:
            counts.update(measure(options.clusterd, language, values))
    if options.rewrite:
        BUDGET.write_text(f"{HEADER}{toolchain}\n\n{format_table(counts)}")
    named, budget = read_budget(BUDGET)
    if named != toolchain:
        print(f"Calls are not compared, because the budget is for another toolchain.\n  {named}\n  {toolchain}")
        for row in counts.values():
            row.pop("calls", None)
    return compare(counts, budget)


if __name__ == "__main__":
    sys.exit(main())

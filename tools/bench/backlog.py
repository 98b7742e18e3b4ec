"""Measures what a backlog of plain tasks costs while their worker is down, and how fast it drains.

    python3 tools/bench/backlog.py build/release [--nodes 3] [--tasks 100000 1000000] [--baseline BUILD] [--redis]

Times are CPU time unless they say otherwise, so other load matters little. With --baseline, another build
drains the same backlog and runs the same workflows. With --redis, Celery puts the same tasks into a redis-server.
"""

import argparse
import http.client
import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

SDK = str(Path(__file__).resolve().parents[2] / "sdk/python")
WORKER = """import clusterd
worker = clusterd.Worker(concurrency=256)

@worker.task
async def {0}(n: int) -> int:
    return n

@worker.step
async def {0}_step(n: int) -> int:
    return n

worker.run()
"""
FLOWS = """process Capped() -> () { exec = ["true"]  concurrency = 5 }
workflow Limited() -> () { Capped() }
workflow Chain(n: Number) -> Number { MailStep(MailStep(MailStep(n))) }
"""
CELERY = """import celery, redis, sys
app = celery.Celery(broker="redis+socket://" + sys.argv[1])
with app.producer_or_acquire() as producer:
    for n in range(int(sys.argv[2])):
        app.send_task("mail", kwargs={"n": n}, producer=producer)
print(redis.Redis(unix_socket_path=sys.argv[1]).info()["used_memory_rss"] >> 20)
"""
SAMPLE = 30000  # tasks that are cancelled, and that are run
WORKFLOWS = 10000


@contextmanager
def running(command: list[str], **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def wait_until(condition: Callable[[], object], seconds: float = 600) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(condition)
        time.sleep(0.1)


class Node:
    def __init__(self, build: Path, data: Path, stack: ExitStack, first: Node | None) -> None:
        self.build, self.data, self.stack = build, data, stack
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.address = f"127.0.0.1:{free.getsockname()[1]}"
        self.options: list[str] = ["--join", first.address] if first else []
        self.start()

    def start(self) -> None:
        command = [str(self.build / "src/daemon/clusterd"), "--data-dir", str(self.data), "--name", self.data.name]
        command += ["--listen", self.address, "--http", "127.0.0.1:0", "--election-timeout", "5s"]
        command += ["--backup-count", "0"]
        self.process = self.stack.enter_context(running(command + self.options))
        wait_until(lambda: self.ctl("status", "--wait", check=False))

    def ctl(self, *arguments: str, text: str = "", check: bool = True) -> str:
        command = [str(self.build / "tools/clusterctl/clusterctl"), "--data-dir", str(self.data)]
        command += ["--timeout", "10m", *arguments]
        done = subprocess.run(command, cwd=self.data.parent / "app", input=text, capture_output=True, text=True)
        if check and done.returncode != 0:
            raise RuntimeError(done.stderr)
        return done.stdout

    def status(self) -> Any:
        return json.loads(self.ctl("status", "--json"))

    def get(self, path: str) -> None:
        connection = http.client.HTTPConnection((self.data / "http-endpoint").read_text().split()[0].split("//")[1])
        token = (self.data / "token").read_text().strip()
        connection.request("GET", path, headers={"Authorization": f"Bearer {token}"})
        response = connection.getresponse()
        body = response.read()
        connection.close()
        if response.status != 200:
            raise RuntimeError(f"{path}: {body!r}")

    def loop_seconds(self) -> float:
        return int(Path(f"/proc/{self.process.pid}/schedstat").read_text().split()[0]) / 1e9

    def seconds(self) -> float:
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().split()
        return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")

    def peak_mib(self) -> int:
        return int(Path(f"/proc/{self.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) >> 10

    def fill(self, count: int, *options: str, workflow: str = "Mail", batch: int = 50000) -> Iterator[str]:
        """Yields the last id of each batch."""
        for first in range(0, count, batch):
            lines = "".join(f'{{"n": {n}}}\n' for n in range(first, min(first + batch, count)))
            yield self.ctl("workflow", "start", workflow, "--each", "-", *options, text=lines).split()[-1]

    def longest_turn_ms(self, action: Callable[[], object]) -> int:
        """The most CPU time that the loop uses while one health check is unanswered, which takes a few turns."""
        turns: list[float] = []
        done = threading.Event()

        def watch() -> None:
            while not done.wait(0.002) or not turns:
                before = self.loop_seconds()
                self.get("/v1/health")
                turns.append(self.loop_seconds() - before)

        watcher = threading.Thread(target=watch)
        watcher.start()
        try:
            action()
        finally:
            done.set()
            watcher.join()
        return round(1000 * max(turns))

    @contextmanager
    def worker(self) -> Iterator[None]:
        environment = {**os.environ, "PYTHONPATH": SDK, "CLUSTERD_DATA_DIR": str(self.data)}
        with running([sys.executable, "-B", "-c", WORKER.format("mail")], env=environment) as process:
            yield
            process.terminate()
            process.wait()


@contextmanager
def cluster(build: Path, count: int) -> Iterator[list[Node]]:
    with ExitStack() as stack:
        root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        os.environ["XDG_CONFIG_HOME"] = str(root)
        (root / "app").mkdir()
        (root / "app/other.py").write_text(WORKER.format("other"))
        (root / "flows.flow").write_text(FLOWS)
        first = Node(build, root / "n0", stack, None)
        nodes = [first] + [Node(build, root / f"n{number}", stack, first) for number in range(1, count)]
        with first.worker():
            wait_until(lambda: "Mail" in first.ctl("process", "list"))
        first.ctl("process", "register", str(root / "flows.flow"))
        yield nodes


def leader_of(nodes: list[Node]) -> Node:
    return next(node for node in nodes if node.status()["leader"] == node.data.name)


def total_seconds(nodes: list[Node]) -> float:
    return sum(node.seconds() for node in nodes)


def leader_turn_ms(nodes: list[Node], action: Callable[[Node], object]) -> float:
    """Not a number if the leader has changed meanwhile, as it does when its disk is slow."""
    leader = leader_of(nodes)
    longest = leader.longest_turn_ms(lambda: action(leader))
    return longest if leader_of(nodes) is leader else float("nan")


def take_over(nodes: list[Node]) -> float:
    """Stops the leader. Returns the time of its successor until a limited step has run."""
    old = leader_of(nodes)
    before = {node: node.seconds() for node in nodes if node is not old}
    old.process.terminate()
    old.process.wait()
    if not before:
        old.start()
        before = {old: 0}
    next(iter(before)).ctl("workflow", "start", "Limited", "--wait")
    spent = max(node.seconds() - seconds for node, seconds in before.items())
    if old not in before:
        old.start()
    return spent


def measure(build: Path, count: int, tasks: int) -> dict[str, float]:
    with cluster(build, count) as nodes:
        first_ids = list(nodes[0].fill(SAMPLE))
        list(nodes[0].fill(tasks - 2 * SAMPLE))
        list(nodes[0].fill(SAMPLE, "--label", "use=cancel"))
        figures: dict[str, float] = {"peak memory of a server, MiB": max(node.peak_mib() for node in nodes)}
        figures["catalog, MiB"] = max(path.stat().st_size for path in nodes[0].data.glob("catalog*")) >> 20
        figures["new leader until a limited step, s"] = take_over(nodes)
        node = nodes[0]
        deploy = ["deploy", "--name", "other", "--env", f"PYTHONPATH={SDK}", "--", sys.executable, "-B", "other.py"]
        listing = ["workflow", "list", "--waiting", "no_worker"]
        try:
            figures["longest turn in a deployment, ms"] = leader_turn_ms(nodes, lambda at: at.ctl(*deploy))
        finally:
            node.ctl("job", "stop", "other", check=False)
        figures["longest turn in a scrape, ms"] = leader_turn_ms(nodes, lambda at: at.get("/metrics"))
        figures["longest turn in a filter, ms"] = leader_turn_ms(nodes, lambda at: at.ctl(*listing))
        before = total_seconds(nodes)
        node.ctl("workflow", "cancel", "--all", "--label", "use=cancel", "--yes")
        cancelled = total_seconds(nodes)
        with node.worker():
            node.ctl("workflow", "wait", first_ids[-1])
        spent = total_seconds(nodes) - cancelled
        run = tasks - SAMPLE - int(node.ctl("sql", "SELECT sum(calls) FROM call_queue").split()[-1])
        figures["cancelling a task, against running it"] = (cancelled - before) / SAMPLE / (spent / run)
        return figures


def rates(build: Path, count: int) -> dict[str, float]:
    """By the clock, and for each second of the servers' CPU time."""
    figures = {}
    with cluster(build, count) as nodes:
        node = nodes[0]
        backlog = iter(list(node.fill(100000))[-1:])
        chains = node.fill(WORKFLOWS, workflow="Chain", batch=500)
        with node.worker():
            for name, items, ids in ("draining", 100000, backlog), ("workflows", WORKFLOWS, chains):
                began, before = time.monotonic(), total_seconds(nodes)
                for last in ids:
                    node.ctl("workflow", "wait", last)
                figures[f"{name}, by the clock"] = items / (time.monotonic() - began)
                figures[f"{name}, by CPU time"] = items / (total_seconds(nodes) - before)
    return figures


def redis_mib(tasks: int) -> int:
    with tempfile.TemporaryDirectory() as root:
        path = Path(root) / "socket"
        with running(["redis-server", "--port", "0", "--unixsocket", str(path), "--save", ""], cwd=root):
            wait_until(path.exists)
            return int(subprocess.check_output([sys.executable, "-c", CELERY, str(path), str(tasks)]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--tasks", type=int, nargs="*", default=[100000, 1000000])
    parser.add_argument("--baseline", type=Path)
    parser.add_argument("--redis", action="store_true")
    options = parser.parse_args()
    if any(tasks < 3 * SAMPLE for tasks in options.tasks):
        parser.error(f"a backlog needs at least {3 * SAMPLE} tasks")
    for tasks in options.tasks:
        print(f"{tasks:,} tasks, {options.nodes} nodes", flush=True)
        for name, figure in measure(options.build.resolve(), options.nodes, tasks).items():
            print(f"  {name:40} {round(figure, 2)}", flush=True)
        if options.redis:
            print(f"  {'Redis under Celery, MiB':40} {redis_mib(tasks)}", flush=True)
    if options.baseline:
        ours, theirs = (rates(build.resolve(), options.nodes) for build in (options.build, options.baseline))
        for name, rate in ours.items():
            print(f"{name:26} {rate:8.0f}/s, {rate / theirs[name]:.2f} times the baseline")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Compares `clusterctl logs --grep` with grep on the same files, and times other requests during the search.

    tools/bench/logs.py BUILD_DIRECTORY [MEGABYTES]

The target is at most 3 times the CPU time of grep, counting the client and the node. It exits with 1 above that.
"""

import os
import resource
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from pathlib import Path

TASK_MEGABYTES = 25  # a node keeps 30 MiB of a stream
LINE = "%d INFO GET /api/orders/%d status=200 duration=12ms agent=curl/8.5 customer=%d\n"
NEEDLE = "connection refused"


def cpu_seconds(node: int) -> float:
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    threads = sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{node}/task").glob("*/schedstat"))
    return children.ru_utime + children.ru_stime + threads / 1e9


def measure(command: list[str], node: int, matches: int) -> tuple[float, float]:
    """The least CPU time and wall time of three runs."""
    runs = []
    for _ in range(3):
        cpu, wall = cpu_seconds(node), time.monotonic()
        output = subprocess.run(command, check=True, stdout=subprocess.PIPE, env={**os.environ, "LC_ALL": "C"}).stdout
        runs.append((cpu_seconds(node) - cpu, time.monotonic() - wall))
        assert output.count(b"\n") == matches, command
    return min(cpu for cpu, _ in runs), min(wall for _, wall in runs)


def time_requests(data: Path, path: str, done: threading.Event) -> str:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    opener.addheaders = [("Authorization", "Bearer " + (data / "token").read_text().strip())]
    url = (data / "http-endpoint").read_text().strip() + path
    times: list[float] = []
    while not done.wait(0.005) or not times:
        start = time.monotonic()
        opener.open(url).read()
        times.append(1000 * (time.monotonic() - start))
    return f"median {statistics.median(times):.1f} ms, slowest {max(times):.1f} ms"


def compare(ctl: list[str], work: Path, node: int, tasks: int) -> bool:
    lines = [LINE % (i, i * 7919 % 100003, i % 977) for i in range(TASK_MEGABYTES * 10**6 // 84)]
    lines[len(lines) // 2] = f"ERROR {NEEDLE}\n"
    (work / "text").write_text("".join(lines))
    (work / "job.flow").write_text(f'job writer {{ count = {tasks}  exec = ["cat", "{work}/text"] }}')
    subprocess.run([*ctl, "job", "run", str(work / "job.flow"), "--wait"], check=True, stdout=subprocess.DEVNULL)
    ended = work / "data/allocations/ended"
    while len(list(ended.iterdir())) < tasks:
        time.sleep(0.1)
    files = list(ended.glob("*/stdout.*"))
    print(f"{sum(file.stat().st_size for file in files) / 1e9:.2f} GB in {tasks} tasks")
    search = [*ctl, "logs", "writer", "--grep", NEEDLE]
    grep = measure(["grep", "-F", NEEDLE, *map(str, files)], node, tasks)
    logs = measure(search, node, tasks)
    for name, index in (("CPU", 0), ("wall", 1)):
        print(f"{name} time: grep {grep[index]:.2f} s, logs {logs[index]:.2f} s, ratio {logs[index] / grep[index]:.2f}")
    for path in ("/v1/status", f"/v1/allocations/{files[0].parent.name}/logs?limit=100"):
        for label, command in (("grep", ["grep", "-F", NEEDLE, *map(str, files)]), ("logs", search)):
            done = threading.Event()
            threading.Thread(target=lambda: (measure(command, node, tasks), done.set())).start()
            print(f"GET {path} during {label}: {time_requests(work / 'data', path, done)}")
    return logs[0] <= 3 * grep[0]


def main() -> int:
    build = Path(sys.argv[1]).resolve()
    tasks = max(1, (int(sys.argv[2]) if len(sys.argv) > 2 else 1000) // TASK_MEGABYTES)
    with tempfile.TemporaryDirectory() as name:
        os.environ["XDG_CONFIG_HOME"] = name
        data = ["--data-dir", f"{name}/data"]
        options = ["--listen", "127.0.0.1:0", "--http", "127.0.0.1:0", "--log-kept-size", "100GiB"]
        node = subprocess.Popen([str(build / "src/daemon/clusterd"), *data, *options], stderr=subprocess.DEVNULL)
        try:
            ctl = [str(build / "tools/clusterctl/clusterctl"), *data]
            subprocess.run([*ctl, "status", "--wait"], check=True, stdout=subprocess.DEVNULL)
            return 0 if compare(ctl, Path(name), node.pid, tasks) else 1
        finally:
            node.terminate()
            node.wait()


if __name__ == "__main__":
    sys.exit(main())

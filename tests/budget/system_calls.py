"""Counts the system calls that a task costs a real node, when a client runs one after another over HTTP.

On a busy machine, timers would expire and syncs would be slow enough to move to a thread, which both add calls. The
node's clock therefore runs 50 times slower, and the median task counts. Reading the clock is left out, because only
some machines need a system call for it. So is rt_sigprocmask, which libfaketime calls for each reading.
"""

import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

import clusterd
from clusterd.testing import Node

BUDGET = 20
TASKS = 60
FAKETIME = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)

clusterd.poller.LINGER_SECONDS = 1  # On a busy machine this wait would end, and the worker would poll twice.
worker = clusterd.Worker()


@worker.task
async def add_one(n: int) -> int:
    return n + 1


def trace_tasks(program: str, directory: Path) -> str:
    trace, wrapper = directory / "trace", directory / "clusterd"
    slow = [f"LD_PRELOAD={FAKETIME}", "FAKETIME=+0 x0.02", "FAKETIME_DONT_FAKE_MONOTONIC=0", "NO_FAKE_STAT=1"]
    strace = ["strace", "-D", "-f", "--trace=!clock_gettime,rt_sigprocmask", "-o", str(trace)]
    command = [*strace, "env", *slow, program]
    wrapper.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    wrapper.chmod(0o700)
    with Node(program=str(wrapper)) as node:
        node.serve(worker)
        for n in range(TASKS):
            assert node.client.run("AddOne", {"n": n}, timeout=120) == n + 1
        return trace.read_text()


def main() -> int:
    if not shutil.which("strace") or subprocess.run(["strace", "-D", "true"], capture_output=True).returncode != 0:
        print("skipped: strace is not installed, or may not trace")
        return 77
    if FAKETIME is None:
        print("skipped: libfaketime is not installed")
        return 77
    with tempfile.TemporaryDirectory() as directory:
        tasks = trace_tasks(sys.argv[1], Path(directory)).split('"POST /v1/workflows/AddOne/')[1:-1]
    assert len(tasks) == TASKS - 1, len(tasks)
    calls = sorted((re.findall(r"^\d+ +(\w+)\(", task, re.MULTILINE) for task in tasks), key=len)
    counted = calls[TASKS // 2]
    print(f"A task costs {len(counted)} system calls, and the budget is {BUDGET}: {dict(Counter(counted))}")
    assert "fdatasync" in counted, "a task must be durable"
    return 1 if len(counted) > BUDGET else 0


if __name__ == "__main__":
    sys.exit(main())

"""Counts the system calls that a real node and its runner make for an isolated step, a task, and a step with resources.

The programs run one after another, and a busy machine can only add calls, so the lowest count of each call is taken.
A program's own calls are left out. So are those whose number depends on timers, on the depth of a path, or on the
number of capabilities.
"""

import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from functools import reduce
from operator import and_
from pathlib import Path

from clusterd.testing import Node

BUDGETS = {"step": 108, "task": 135, "step with resources": 153}
COUNT = 15
UNCOUNTED = """clock_gettime epoll_wait poll futex timerfd_settime restart_syscall read write pread64 pwrite64 fdatasync
    fcntl newfstatat statx statfs fstatfs brk mmap munmap mprotect madvise readlink mkdirat prctl""".split()
SOURCES = {
    "step": f"""process Nothing(n: Number) -> () {{ exec = ["/bin/true", "step"]  retries = 0 }}
                workflow Main() -> [()] {{ each n in range({COUNT}) {{ Nothing(n) }} }}""",
    "task": f"""job nothing {{ count = {COUNT}  cpu = 1  exec = ["/bin/true", "task"] }}""",
    "step with resources": f"""
        process Reserved(n: Number) -> () {{ exec = ["/bin/true", "step with resources"]  cpu = 1 }}
        workflow Main() -> [()] {{ each n in range({COUNT}) {{ Reserved(n) }} }}""",
}
COMMANDS = {"step": ["run"], "task": ["job", "run", "--wait"], "step with resources": ["run"]}


def trace_work(daemon: str, client: str, directory: Path) -> str:
    trace, wrapper, source = directory / "trace", directory / "clusterd", directory / "work.flow"
    command = ["strace", "-D", "-f", f"--trace=!{','.join(UNCOUNTED)}", "-o", str(trace), daemon]
    wrapper.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    wrapper.chmod(0o700)
    with Node("--exec-slots", "1", "--offer-cpus", "1", program=str(wrapper)) as node:
        for work, words in COMMANDS.items():
            source.write_text(SOURCES[work])
            subprocess.run([client, "--data-dir", node.directory, *words, source], check=True, capture_output=True)
        return trace.read_text()


def calls_between_programs(trace: str, work: str) -> list[list[str]]:
    """Returns the lines of the trace from each start of the program to the next."""
    programs = set()
    parts: list[list[str]] = []
    for pid, line in re.findall(r"^(\d+) +(\w+\(.*)", trace, re.MULTILINE):
        if line.startswith(f'execve("/bin/true", ["/bin/true", "{work}"]'):
            programs.add(pid)
            parts.append([])
        elif parts and pid not in programs:
            parts[-1].append(line)
    assert len(parts) == COUNT, len(parts)
    return parts[:-1]


def main() -> int:
    if not shutil.which("strace") or subprocess.run(["strace", "-D", "true"], capture_output=True).returncode != 0:
        print("skipped: strace is not installed, or may not trace")
        return 77
    with tempfile.TemporaryDirectory() as directory:
        trace = trace_work(sys.argv[1], sys.argv[2], Path(directory))
    status = 0
    for work, budget in BUDGETS.items():
        parts = calls_between_programs(trace, work)
        names = reduce(and_, (Counter(line.partition("(")[0] for line in part) for part in parts))
        print(f"A {work} costs {names.total()} system calls, and the budget is {budget}: {dict(names)}")
        forks = [line for part in parts for line in part if re.match(r"(clone3?|fork)\((?!.*CLONE_VM)", line)]
        assert len(forks) < len(parts), f"a {work} must not copy the memory of its runner"
        assert names["wait4"] and names["setsid"], "the programs must run one after another"
        status |= names.total() > budget
    return status


if __name__ == "__main__":
    sys.exit(main())

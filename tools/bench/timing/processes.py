"""Starts the benchmark's programs so that they end with it, and reads their CPU time and memory from outside."""

import re
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

TIMEOUT_SECONDS = 180


class Failure(Exception):
    """A call has failed, or has not done its work."""


def start(stack: ExitStack, command: Sequence[str | Path], directory: Path, environment: Mapping[str, str],
          **streams: Any) -> subprocess.Popen[bytes]:
    """Starts a program that runs until the stack is closed."""
    process = subprocess.Popen(command, cwd=directory, env=environment, **streams)
    stack.callback(stop, process)
    return process


def stop(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    try:
        process.wait(timeout=20)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out waiting until {what}")
        time.sleep(0.05)


class Meter:
    """Measures what a running process uses from now on."""

    def __init__(self, pid: int) -> None:
        self.directory = Path(f"/proc/{pid}")
        self.clock = ~pid << 3 | 2  # This is the clock that clock_getcpuclockid(3) returns.
        (self.directory / "clear_refs").write_text("5")  # This resets the peak of the resident memory.
        self.first_peak = self.peak()
        self.first_cpu = time.clock_gettime(self.clock)

    def peak(self) -> int:
        return int(re.findall(r"VmHWM:\s*(\d+)", (self.directory / "status").read_text())[0]) * 1024

    def cpu(self) -> float:
        return time.clock_gettime(self.clock) - self.first_cpu

    def memory(self) -> int:
        return max(0, self.peak() - self.first_peak)

"""Decides when a worker has to make way for a new process, and ends the old one."""

import contextlib
import os
import sys
import threading
from typing import NamedTuple

EXIT_CODE = 79  # A worker job replaces such a task at once, and counts no failure.
EXIT_SECONDS = 5.0


class Limits(NamedTuple):
    max_calls: int | None = None
    max_memory: int | None = None
    exit_when_stuck: bool | None = None

    @property
    def exits_when_stuck(self) -> bool:
        if self.exit_when_stuck is None:
            return bool(self.max_calls or self.max_memory or is_deployed())
        return self.exit_when_stuck

    def reached(self, attempts: int) -> str | None:
        """Says which limit has been reached when this many attempts have ended."""
        if self.max_calls and attempts >= self.max_calls:
            return f"it has reached its max_calls of {self.max_calls}"
        if self.max_memory and (used := _resident_bytes()) > self.max_memory:
            return f"it uses {used} bytes, more than its max_memory of {self.max_memory}"
        return None


def _resident_bytes() -> int:
    try:
        with open("/proc/self/statm", "rb") as file:
            return int(file.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    except OSError:
        import resource

        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)


def is_deployed() -> bool:
    """Whether this is a task of a worker job, which the cluster replaces when it exits."""
    return bool(os.environ.get("CLUSTERD_BUILD"))


def exit_soon() -> None:
    """Gives the program time for its own clean-up. A stuck thread or event loop could keep it alive for ever."""
    timer = threading.Timer(EXIT_SECONDS, _exit)
    timer.daemon = True
    timer.start()


def _exit() -> None:
    with contextlib.suppress(Exception):
        sys.stdout.flush()
    os._exit(EXIT_CODE)

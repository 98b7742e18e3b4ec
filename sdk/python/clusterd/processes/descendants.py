"""Finds and kills the processes that a child has started, even after the child has died.

A process can leave its group, lose its parent and clear its environment, but it keeps its resource limits. Linux does
not enforce the limit on file locks, so each child gets a random number there, which marks all its descendants.
Other systems have only the process group.
"""

import contextlib
import os
import re
import resource
import signal
import sys
import time
from pathlib import Path
from typing import Iterable, Iterator

RLIMIT_LOCKS = 10  # The module resource has no name for it.
TRACKER = re.compile(rb"\0-c\0from [\w.]+\.resource_tracker import main;")
TRACKER_SECONDS = 5.0
POLL_SECONDS = 0.01


def mark(pid: int) -> int | None:
    """Returns the mark, or None if the system does not allow one."""
    if sys.platform == "linux":
        number = (1 << 62) + int.from_bytes(os.urandom(7), "big")
        with contextlib.suppress(OSError, ValueError, OverflowError):
            resource.prlimit(pid, RLIMIT_LOCKS, (number, resource.RLIM_INFINITY))
            return number
    return None


def _marked(number: int) -> Iterator[int]:
    for entry in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if resource.prlimit(int(entry.name), RLIMIT_LOCKS)[0] == number:
                yield int(entry.name)


def is_tracker(pid: int) -> bool:
    """Whether it is a running resource tracker of joblib or multiprocessing.

    A tracker deletes the shared memory and semaphores of its users when the last of them has died, and then exits.
    """
    try:
        return bool(TRACKER.search(Path(f"/proc/{pid}/cmdline").read_bytes()))
    except OSError:
        return False


def kill_marked(number: int) -> None:
    """Searches until it finds no new process, because one may fork before it is killed. Trackers get time to exit."""
    killed: set[int] = set()
    until = time.monotonic() + TRACKER_SECONDS
    while found := set(_marked(number)) - killed:
        due = {pid for pid in found if time.monotonic() >= until or not is_tracker(pid)}
        kill(due)
        killed |= due
        if not due:
            time.sleep(POLL_SECONDS)


def kill(targets: Iterable[int]) -> None:
    for target in targets:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.kill(target, signal.SIGKILL)


def tree(root: int) -> list[int]:
    """Returns a process and, on Linux, its descendants."""
    found = [root]
    for pid in found:
        with contextlib.suppress(OSError):
            for children in Path(f"/proc/{pid}/task").glob("*/children"):
                found.extend(map(int, children.read_text().split()))
    return found

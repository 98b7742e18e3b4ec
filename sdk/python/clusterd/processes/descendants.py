"""Finds and kills the processes that a child has started, even after the child has died.

A process can leave its group, lose its parent and clear its environment, but it keeps its resource limits. Linux does
not enforce the limit on file locks, so each child gets a random number there, which marks all its descendants.
Other systems have only the process group.
"""

from __future__ import annotations

import contextlib
import os
import resource
import signal
import sys
from pathlib import Path
from typing import Iterable, Iterator

RLIMIT_LOCKS = 10  # The module resource has no name for it.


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


def kill_marked(number: int) -> None:
    """Searches until it finds no new process, because one may fork before it is killed."""
    killed: set[int] = set()
    while found := set(_marked(number)) - killed:
        kill(found)
        killed |= found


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

"""Notices that the worker was frozen, as by SIGSTOP or a paused virtual machine.

Its calls may have gone to other workers meanwhile, so it starts nothing until a node has confirmed them.
"""

import asyncio
import time

PAUSE_SECONDS = 3.0


class Pauses:
    """`count` must be called more often than PAUSE_SECONDS. The poller sets `confirmed` after a new response."""

    def __init__(self) -> None:
        self.confirmed = asyncio.Event()
        self.confirmed.set()
        self._count = 0
        self._steady, self._wall = time.monotonic(), time.time()

    def count(self) -> int:
        """Returns the number of pauses so far."""
        steady, wall = time.monotonic(), time.time()  # Only the second counts the time of a suspended machine.
        if steady - self._steady > PAUSE_SECONDS or wall - self._wall > PAUSE_SECONDS:
            self._count += 1
            self.confirmed.clear()
        self._steady, self._wall = steady, wall
        return self._count

    def may_start(self) -> bool:
        self.count()
        return self.confirmed.is_set()

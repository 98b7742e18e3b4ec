"""Many timeouts on one timer of the event loop.

Nearly all timeouts of a worker are removed before they end. With a timer for each, that would cost more than the step.
"""

import asyncio
import math
import time
from typing import Callable


class Timeouts[T]:
    """Calls `expire` with each item whose time, on the monotonic clock, comes before it is removed."""

    def __init__(self, expire: Callable[[T], object]) -> None:
        self._expire = expire
        self._times: dict[T, float] = {}
        self.remove = self._times.pop  # Takes an item and None.
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._next = math.inf

    def add(self, item: T, until: float) -> None:
        self._times[item] = until
        if until < self._next:
            self._wake_at(until)

    def _wake_at(self, until: float) -> None:
        if self._timer:
            self._timer.cancel()
        self._next = until
        self._timer = self._loop.call_later(until - time.monotonic(), self._check) if until < math.inf else None

    def _check(self) -> None:
        now = time.monotonic()
        try:
            for item in [each for each, until in self._times.items() if until <= now]:
                if self._times.get(item, math.inf) <= now:  # The expiry of another one may have removed it.
                    del self._times[item]
                    self._expire(item)
        finally:
            self._wake_at(min(self._times.values(), default=math.inf))

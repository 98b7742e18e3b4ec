"""Lets one thread at a time use a Simulation. Each call of an AsyncClient has a thread of its own.

A step runs during the turn of some caller, and may use a client itself, also from other threads. So each running step
has a level of its own, at which its callers take turns.
"""

import asyncio
import contextlib
import contextvars
import threading
from typing import AsyncIterator, Callable, Iterator


class _Level:
    def __init__(self, step: str) -> None:
        self.step = step
        self.holder: int | None = None
        self.async_calls = 0
        self.stuck: list[Callable[[], bool]] = []  # What those async calls wait for that have no event left.


# The caller's level, and whether it is counted in its `async_calls`.
_caller: contextvars.ContextVar[tuple[_Level | None, bool]] = contextvars.ContextVar("caller", default=(None, False))


class Turns:
    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._levels = [_Level("")]
        self._test_thread = threading.get_ident()

    def _level(self) -> _Level:
        """An unknown thread gets the innermost level, because the step may have started it and be waiting for it."""
        level = _caller.get()[0]
        if level is not None and level in self._levels:
            return level
        return self._levels[0 if threading.get_ident() == self._test_thread else -1]

    @property
    def steps(self) -> list[str]:
        """Those that have begun, and not returned yet."""
        return [level.step for level in self._levels[1:]]

    @contextlib.contextmanager
    def taking(self) -> Iterator[None]:
        with self._changed:
            self._changed.wait_for(lambda: self._level().holder in (None, threading.get_ident()))
            level = self._level()
            before, level.holder = level.holder, threading.get_ident()
        try:
            yield
        finally:
            with self._changed:
                level.holder = before
                self._changed.notify_all()

    @contextlib.contextmanager
    def in_step(self, name: str) -> Iterator[None]:
        level = _Level(name)
        with self._changed:
            self._levels.append(level)
        token = _caller.set((level, False))
        try:
            yield
        finally:
            _caller.reset(token)
            with self._changed:
                level.async_calls = 0  # Their event loop has stopped.
                self._changed.notify_all()
                self._changed.wait_for(lambda: level.holder is None and not level.stuck)
                self._levels.remove(level)
                self._changed.notify_all()

    def _count(self, level: _Level, change: int) -> None:
        with self._changed:
            level.async_calls += change
            self._changed.notify_all()

    @contextlib.asynccontextmanager
    async def async_call(self) -> AsyncIterator[None]:
        """Calls that were gathered are all counted before one begins, and a task's next call before this one ends."""
        level, loop = self._level(), asyncio.get_running_loop()
        self._count(level, 1)
        token = _caller.set((level, True))
        try:
            await asyncio.sleep(0)
            yield
        finally:
            _caller.reset(token)
            loop.call_soon(self._count, level, -1)

    def let_others_act(self, can_continue: Callable[[], bool]) -> bool:
        """Gives up the turn until `can_continue`. Returns False if no other async call is left to bring that about."""
        level = self._level()
        if _caller.get() != (level, True):
            return False

        def all_are_stuck() -> bool:
            return sum(not each() for each in level.stuck) >= level.async_calls

        with self._changed:
            level.holder = None
            level.stuck.append(can_continue)
            self._changed.notify_all()
            self._changed.wait_for(lambda: level.holder is None and (can_continue() or all_are_stuck()))
            level.stuck.remove(can_continue)
            level.holder = threading.get_ident()
        return can_continue()

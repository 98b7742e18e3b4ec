"""Gives each async attempt its own threads for `asyncio.to_thread`, and knows which of them still run.

Cancelling an attempt does not stop its threads. In the one small pool that asyncio has for a loop, a few calls that
hang would block those of all other attempts, and their lookups of host names too.
"""

from __future__ import annotations

import asyncio
import contextvars
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Callable, TypeVar

from .asyncio_private import default_executor, is_made_by_asyncio

T = TypeVar("T")

_current: contextvars.ContextVar[StepThreads | None] = contextvars.ContextVar("clusterd_threads", default=None)


class StepThreads:
    """Enter it in the task of an attempt."""

    def __init__(self) -> None:
        self.running: set[Future[Any]] = set()
        self.pool: ThreadPoolExecutor | None = None
        self.idle: list[ThreadPoolExecutor] = []  # The pool returns to this list.
        self.has_ended = False

    def __enter__(self) -> StepThreads:
        _current.set(self)
        return self

    def __exit__(self, *_: object) -> None:
        self.has_ended = True
        if self.pool and all(each.done() for each in self.running.copy()):
            self.idle.append(self.pool)
        elif self.pool:
            self.pool.shutdown(wait=False)

    def when_done(self, callback: Callable[[], None]) -> None:
        """Calls back once, in any thread, when all calls have returned."""
        if pending := next((each for each in self.running.copy() if not each.done()), None):
            pending.add_done_callback(lambda _: self.when_done(callback))
        else:
            callback()


class _Executor(ThreadPoolExecutor):
    """Only passes calls on to other pools, but asyncio demands this base class."""

    def __init__(self, previous: ThreadPoolExecutor | None) -> None:
        super().__init__()
        self._shared = previous or ThreadPoolExecutor(thread_name_prefix="asyncio")
        self._idle: list[ThreadPoolExecutor] = []

    def submit(self, function: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        step = _current.get()
        if step is None or step.has_ended:
            return self._shared.submit(function, *args, **kwargs)
        if step.pool is None and is_made_by_asyncio(self._shared):  # A program's own executor keeps getting all calls.
            step.idle = self._idle
            step.pool = self._idle.pop() if self._idle else ThreadPoolExecutor(thread_name_prefix="asyncio")
        future = (step.pool or self._shared).submit(function, *args, **kwargs)
        step.running.add(future)
        future.add_done_callback(step.running.discard)
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        for pool in [self._shared, *self._idle]:
            pool.shutdown(wait, cancel_futures=cancel_futures)


def separate_threads(loop: asyncio.AbstractEventLoop, is_new: bool) -> None:
    """A loop of another library does not tell whether the program has set an executor, so it has to be new."""
    previous = default_executor(loop)
    if (is_new or isinstance(loop, asyncio.BaseEventLoop)) and not isinstance(previous, _Executor):
        loop.set_default_executor(_Executor(previous))

"""Gives each async attempt its own threads for `asyncio.to_thread`, and knows which of them still run.

Cancelling an attempt does not stop its threads. In the one small pool that asyncio has for a loop, a few calls that
hang would block those of all other attempts, and their lookups of host names too.
"""

import asyncio
import contextvars
import decimal
import functools
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Callable

from .asyncio_private import default_executor, is_made_by_asyncio


# It is set in an async attempt, and in the tasks and callbacks that the attempt starts.
current_threads: contextvars.ContextVar[StepThreads | None] = contextvars.ContextVar("clusterd_threads", default=None)


class StepThreads:
    """Most attempts use no thread, so `submit` creates what they need."""

    running: set[Future[Any]] | None = None
    pool: ThreadPoolExecutor | None = None
    idle: list[ThreadPoolExecutor]  # The pool returns to this list.
    has_ended = False

    def _pending(self) -> Future[Any] | None:
        return next((each for each in tuple(self.running or ()) if not each.done()), None)

    def end(self) -> None:
        self.has_ended = True
        if self.pool and self._pending():
            self.pool.shutdown(wait=False)
        elif self.pool:
            self.idle.append(self.pool)

    def when_done(self, callback: Callable[[], None]) -> None:
        """Calls back once, in any thread, when all calls have returned."""
        if pending := self._pending():
            pending.add_done_callback(lambda _: self.when_done(callback))
        else:
            callback()


def _with_decimals[T](decimals: decimal.Context, function: Callable[..., T], /, *args: Any, **kwargs: Any) -> T:
    """`run_in_executor` passes no context on, and the thread serves other attempts later."""
    decimal.setcontext(decimals)
    return function(*args, **kwargs)


class _Executor(ThreadPoolExecutor):
    """Only passes calls on to other pools, but asyncio demands this base class."""

    def __init__(self, previous: ThreadPoolExecutor | None) -> None:
        super().__init__()
        self._shared = previous or ThreadPoolExecutor(thread_name_prefix="asyncio")
        self._idle: list[ThreadPoolExecutor] = []

    def submit[T](self, function: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        step = current_threads.get()
        if step is None or step.has_ended:
            return self._shared.submit(function, *args, **kwargs)
        if step.pool is None and is_made_by_asyncio(self._shared):  # A program's own executor keeps getting all calls.
            step.idle = self._idle
            step.pool = self._idle.pop() if self._idle else ThreadPoolExecutor(thread_name_prefix="asyncio")
        if step.pool:
            function = functools.partial(_with_decimals, decimal.getcontext().copy(), function)
        future = (step.pool or self._shared).submit(function, *args, **kwargs)
        if step.running is None:
            step.running = set()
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

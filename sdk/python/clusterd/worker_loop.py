"""The worker's own event loop.

A call passes through three threads: one reads the poll's response, one runs the function, and one runs the step. A loop
that belongs to a fourth would have to be woken between each two. This loop has no sockets, so the thread that has just
finished a batch of work runs the callbacks itself, under a lock. The loop's own thread only waits for timers.
"""

import asyncio
import collections
import contextvars
import math
import os
import threading
import time
from typing import TYPE_CHECKING, Any, Callable, Coroutine

import msgspec

from .asyncio_private import run_as
from .logs import log


if TYPE_CHECKING:
    _Base = Any  # The abstract methods that are missing here raise NotImplementedError.
else:
    _Base = asyncio.AbstractEventLoop


class Handle(msgspec.Struct, eq=False):
    """A scheduled callback. `on_cancel` gets the handle."""

    callback: Callable[..., Any] | None
    args: tuple[Any, ...]
    context: contextvars.Context
    due: float = 0.0
    on_cancel: Callable[[Any], object] | None = None

    def cancel(self) -> None:
        self.callback, self.args = None, ()
        if self.on_cancel:
            self.on_cancel(self)

    def cancelled(self) -> bool:
        return self.callback is None

    def when(self) -> float:
        return self.due


class BareLoop(_Base):  # type: ignore[misc]
    """A queue of callbacks, which is all that asyncio's futures and tasks need."""

    get_debug = bool  # It returns False. Every new future calls it, so it is not written in Python.

    def __init__(self) -> None:
        self.halted = False
        self._ready: collections.deque[Handle] = collections.deque()

    def call_soon(self, callback: Callable[..., Any], *args: Any, context: contextvars.Context | None = None) -> Handle:
        handle = Handle(callback, args, contextvars.copy_context() if context is None else context)
        self._ready.append(handle)
        return handle

    def _run_ready(self) -> None:
        while self._ready and not self.halted:
            handle = self._ready.popleft()
            try:
                if handle.callback is not None:
                    handle.context.run(handle.callback, *handle.args)
            except (SystemExit, KeyboardInterrupt):
                raise
            except BaseException as error:
                self.call_exception_handler({"message": "a callback failed", "exception": error, "handle": handle})

    def is_running(self) -> bool:
        return True

    def is_closed(self) -> bool:
        return False


class WorkerLoop(BareLoop):
    """Nearly all of its timers are cancelled, so they are kept in a dictionary and not in a heap."""

    time = staticmethod(time.monotonic)

    def __init__(self) -> None:
        super().__init__()
        self._lock = threading.Lock()
        # Releasing it wakes the loop's thread. An Event is not safe in a signal handler, and SimpleQueue.get waits
        # for ever if its timeout ends just as the wait begins.
        self._alarm = threading.Lock()
        self._timers: set[Handle] = set()
        self._wakes_at = math.inf
        self._context = contextvars.copy_context()
        self._process = os.getpid()

    def _wake(self) -> None:
        try:
            self._alarm.release()
        except RuntimeError:  # It has been woken already.
            pass

    def call_soon_threadsafe(self, callback: Callable[..., Any], *args: Any) -> None:
        self._ready.append(Handle(callback, args, self._context))
        self._wake()

    def call_here(self, callback: Callable[[], object]) -> None:
        """Runs the callbacks in this thread, unless another thread is running them. The caller must hold no lock."""
        self._ready.append(Handle(callback, (), self._context))
        while self._ready and not self.halted and self._process == os.getpid() and self._lock.acquire(blocking=False):
            try:
                run_as(self, self._run_ready)
            finally:
                self._lock.release()

    def call_later(self, delay: float, callback: Callable[..., Any], *args: Any) -> Handle:
        handle = Handle(callback, args, self._context, time.monotonic() + delay, self._timers.discard)
        self._timers.add(handle)
        if handle.due < self._wakes_at:
            self._wakes_at = handle.due
            self._wake()
        return handle

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self)

    def create_task[T](self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        return asyncio.Task(coroutine, loop=self)

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        log.error("%s", context["message"], exc_info=context.get("exception"))

    def serve(self, main: asyncio.Task[None]) -> None:
        """Runs the loop until `main` ends. Then it cancels the other tasks."""
        main.add_done_callback(lambda _: self._wake())
        while not main.done():
            with self._lock:
                now = time.monotonic()
                due = sorted([each for each in self._timers if each.due <= now], key=Handle.when)
                self._timers.difference_update(due)
                self._ready.extend(due)
                self._wakes_at = min(map(Handle.when, self._timers), default=now + 1)
            self.call_here(int)
            self._alarm.acquire(timeout=max(self._wakes_at - time.monotonic(), 0))
        with self._lock:
            for task in asyncio.all_tasks(self):
                task.cancel()
            run_as(self, self._run_ready)
            self.halted = True
        main.result()

"""Runs blocking functions for an event loop.

Unlike asyncio.to_thread, there is no limit on the number of threads, and a stuck function does not keep the program
alive. A thread that has finished waits a while for more work, because starting one costs more than a short step.
"""

import asyncio
import collections
import contextvars
import functools
import os
import queue
import threading
from typing import Any, Callable

from .loop import in_workflow, nondeterminism
from .worker_loop import WorkerLoop

type Work = tuple[Callable[[], None], Mailbox]
type Ended = Callable[[Any], object]  # Is called on the event loop, with a function's result or exception.

IDLE_SECONDS = 10.0
PATIENCE_SECONDS = 0.25
_idle: list[queue.SimpleQueue[Work]] = []
_idle_serial: list[queue.SimpleQueue[Work]] = []  # Kept apart, so that no step sees a function's thread-local data.
_awaited: contextvars.ContextVar[asyncio.Future[Any]] = contextvars.ContextVar("clusterd_awaited")

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_idle.clear)
    os.register_at_fork(after_in_child=_idle_serial.clear)


def _work(inbox: queue.SimpleQueue[Work], idle: list[queue.SimpleQueue[Work]]) -> None:
    while True:
        try:
            work, mailbox = inbox.get(timeout=IDLE_SECONDS)
        except queue.Empty:
            try:
                idle.remove(inbox)
                return
            except ValueError:  # Somebody has just chosen this thread.
                continue
        work()
        idle.append(inbox)  # The callbacks may have the next work for this thread.
        mailbox.flush()
        del work, mailbox


def _start(work: Callable[[], None], mailbox: Mailbox, idle: list[queue.SimpleQueue[Work]]) -> None:
    try:
        inbox = idle.pop()
    except IndexError:
        inbox = queue.SimpleQueue()
        threading.Thread(target=_work, args=(inbox, idle), name="clusterd", daemon=True).start()
    inbox.put((work, mailbox))


def notify(loop: asyncio.AbstractEventLoop, callback: Callable[..., object], *args: Any) -> None:
    """Calls back on the event loop of another thread, unless that loop is closed."""
    try:
        loop.call_soon_threadsafe(callback, *args)
    except RuntimeError:
        pass


class Mailbox:
    """Takes callbacks from other threads to an event loop in batches."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._posted: collections.deque[tuple[Ended, Any]] = collections.deque()
        self.post = self._posted.append  # Takes a callback and its argument, which then wait for `flush`.
        self._loop = loop
        self._woken = False

    def send(self, callback: Ended, argument: Any) -> None:
        self.post((callback, argument))
        if not self._woken:
            self._woken = True
            notify(self._loop, self._receive)

    def call(self, function: Callable[[], Any], ended: Ended, serial: bool = False) -> None:
        """Calls `function` in another thread, and then `ended` on the loop.

        That thread may go on with a step that `ended` starts, or with `serial` with the work of a SerialThread.
        """
        _start(lambda: self.post((ended, _outcome_of(function))), self, _idle_serial if serial else _idle)

    def flush(self) -> None:
        """For a thread that holds no lock, and can run the callbacks of a worker's loop instead of waking it."""
        if self._posted and isinstance(self._loop, WorkerLoop):
            self._loop.call_here(self._receive)
        elif self._posted:
            notify(self._loop, self._receive)

    def _receive(self) -> None:
        self._woken = False
        while self._posted:
            callback, argument = self._posted.popleft()
            callback(argument)


def _outcome_of(function: Callable[[], Any]) -> Any:
    try:
        return function()
    except BaseException as error:
        return error


def in_thread[T](function: Callable[[], T]) -> asyncio.Future[T]:
    """Calls `function` in another thread, with the caller's context variables."""
    if in_workflow():
        raise nondeterminism(
            "a workflow function cannot use a client, because a replay would repeat the request; do this inside ctx.run"
        )
    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()
    context = contextvars.copy_context()
    context.run(_awaited.set, future)

    def settle(outcome: Any) -> None:
        if future.done():
            return
        if not isinstance(outcome, BaseException):
            future.set_result(outcome[0])
        elif isinstance(outcome, Exception) and not isinstance(outcome, StopIteration):
            future.set_exception(outcome)
        else:  # A future cannot carry these.
            future.set_exception(error := RuntimeError(repr(outcome)))
            error.__cause__ = outcome

    Mailbox(loop).call(lambda: [context.run(function)], settle)
    return future


def stop_if_cancelled() -> None:
    """Ends a function that `in_thread` has called, if nobody waits for it any more."""
    if (future := _awaited.get(None)) and future.cancelled():
        raise asyncio.CancelledError


class ParallelThreads:
    """Calls functions in other threads, without letting one wait for another that blocks.

    Waking a thread costs more than a quick step, so a thread that has finished a function takes the next one. While
    functions wait, one more thread is always on its way. If that finds that nothing has finished meanwhile, the
    functions are not quick, and each gets a thread. The results are reported together, when no thread is on its way.
    """

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._mailbox = Mailbox(self._loop)
        self.jobs: collections.deque[tuple[Callable[[], Any], Ended]] = collections.deque()  # Not begun yet.
        self._lock = threading.Lock()
        self._coming = 0  # Threads that were woken, and have not looked for a job yet.
        self._finished = 0

    def call(self, function: Callable[[], Any], ended: Ended) -> None:
        self.jobs.append((function, ended))
        if not self._coming:
            self._wake(1, None)

    def _wake(self, wanted: int, finished: int | None) -> None:
        while True:
            with self._lock:
                if self._coming >= min(wanted, len(self.jobs)):
                    return
                self._coming += 1
            try:
                _start(functools.partial(self._work, finished), self._mailbox, _idle)
            except RuntimeError as error:  # The system allows no more threads.
                with self._lock:
                    self._coming -= 1
                if job := self._take():
                    self._mailbox.send(job[1], error)

    def _take(self) -> tuple[Callable[[], Any], Ended] | None:
        try:
            return self.jobs.popleft()
        except IndexError:
            return None

    def _work(self, finished: int | None) -> None:
        with self._lock:
            self._coming -= 1
        while job := self._take():
            if self.jobs and (finished == self._finished or not self._coming):
                self._wake(len(self.jobs) if finished == self._finished else 1, self._finished)
            if not self._coming:
                self._mailbox.flush()
            self._mailbox.post((job[1], _outcome_of(job[0])))
            self._finished, finished = self._finished + 1, None


class SerialThread(ParallelThreads):
    """Calls functions one after another in one thread. If one takes long, the rest continue in a new thread.

    On any other loop than a WorkerLoop, threads are greenlets, and it calls the functions on that loop instead.
    """

    _owner: object = None  # Identifies the thread that may take the next job. It is this object until `_begin`.
    _timer: asyncio.TimerHandle | None = None

    def call(self, function: Callable[[], Any], ended: Ended = lambda _: None) -> None:
        self.jobs.append((function, ended))
        if self._owner is self:
            return
        with self._lock:
            if self._owner is None:
                self._owner = self
                self._loop.call_soon(self._begin)  # The functions of one response then share one wake-up.
                self._timer = self._timer or self._loop.call_later(PATIENCE_SECONDS, self._check, self._finished)

    def _begin(self) -> None:
        self._owner = owner = object()
        if isinstance(self._loop, WorkerLoop):
            _start(functools.partial(self._work_as, owner), self._mailbox, _idle_serial)
        else:
            self._work_as(owner)
            self._mailbox.flush()

    def _work_as(self, owner: object) -> None:
        while self._owner is owner:
            if job := self._take():
                self._mailbox.post((job[1], _outcome_of(job[0])))
                self._finished += 1
            else:
                with self._lock:
                    if self._owner is owner and not self.jobs:
                        self._owner = None

    def _check(self, finished: int) -> None:
        self._mailbox.flush()
        if self.jobs and self._finished == finished:
            self._begin()
        self._timer = self._loop.call_later(PATIENCE_SECONDS, self._check, self._finished) if self._owner else None

"""Runs blocking functions for an event loop.

Unlike asyncio.to_thread, there is no limit on the number of threads, and a stuck function does not keep the program
alive. A thread that has finished waits a while for more work, because starting one costs more than a short step.
"""

from __future__ import annotations

import asyncio
import collections
import contextlib
import contextvars
import functools
import os
import queue
import threading
from typing import Any, Callable, Optional, TypeVar

from .loop import in_workflow, nondeterminism
from .worker_loop import WorkerLoop

T = TypeVar("T")
Job = Callable[[], Callable[[], None]]  # Does the work, and returns a function that reports its outcome.
Ended = Callable[[Optional[BaseException]], None]

IDLE_SECONDS = 10.0
PATIENCE_SECONDS = 0.25
_idle: list[queue.SimpleQueue[Job]] = []
_idle_serial: list[queue.SimpleQueue[Job]] = []  # Kept apart, so that no step sees a function's thread-local data.

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_idle.clear)
    os.register_at_fork(after_in_child=_idle_serial.clear)


def _work(inbox: queue.SimpleQueue[Job], idle: list[queue.SimpleQueue[Job]]) -> None:
    while True:
        try:
            report = inbox.get(timeout=IDLE_SECONDS)()
        except queue.Empty:
            try:
                idle.remove(inbox)
                return
            except ValueError:  # Somebody has just chosen this thread.
                continue
        idle.append(inbox)
        report()
        del report


def _start(job: Job, idle: list[queue.SimpleQueue[Job]]) -> None:
    try:
        inbox = idle.pop()
    except IndexError:
        inbox = queue.SimpleQueue()
        threading.Thread(target=_work, args=(inbox, idle), name="clusterd", daemon=True).start()
    inbox.put(job)


def notify(loop: asyncio.AbstractEventLoop, callback: Callable[..., object], *args: Any) -> None:
    """Calls back on the event loop of another thread, unless that loop is closed."""
    with contextlib.suppress(RuntimeError):
        loop.call_soon_threadsafe(callback, *args)


def hand_over(loop: asyncio.AbstractEventLoop, callback: Callable[[], object]) -> None:
    """Like `notify`, for a thread that has nothing else to do. It saves a worker's loop from being woken."""
    if isinstance(loop, WorkerLoop):
        loop.call_here(callback)
    else:
        notify(loop, callback)


class Mailbox:
    """Takes callbacks from other threads to an event loop in batches."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.callbacks: collections.deque[Callable[[], object]] = collections.deque()
        self._loop = loop
        self._woken = False

    def send(self, callback: Callable[..., object], *args: Any) -> None:
        self.callbacks.append(functools.partial(callback, *args))
        if not self._woken:
            self._woken = True
            notify(self._loop, self._receive)

    def flush(self) -> None:
        """Hands over what was appended to `callbacks`."""
        if self.callbacks:
            hand_over(self._loop, self._receive)

    def _receive(self) -> None:
        self._woken = False
        while self.callbacks:
            self.callbacks.popleft()()


def in_thread(function: Callable[[], T]) -> asyncio.Future[T]:
    """Calls `function` in another thread, with the caller's context variables."""
    if in_workflow():
        raise nondeterminism(
            "a workflow function cannot use a client, because a replay would repeat the request; do this inside ctx.run"
        )
    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()
    context = contextvars.copy_context()

    def run() -> Callable[[], None]:
        outcome: tuple[Callable[[Any], None], Any]
        try:
            outcome = future.set_result, context.run(function)
        except BaseException as error:
            outcome = future.set_exception, error
            if not isinstance(error, Exception) or isinstance(error, StopIteration):  # A future cannot carry these.
                outcome = future.set_exception, RuntimeError(repr(error))
                outcome[1].__cause__ = error
        return lambda: hand_over(loop, lambda: None if future.done() else outcome[0](outcome[1]))

    _start(run, _idle)
    return future


class ParallelThreads:
    """Calls functions in other threads, without letting one wait for another that blocks.

    Waking a thread costs more than a quick step, so a thread that has finished a function takes the next one. While
    functions wait, one more thread is always on its way. If that finds that nothing has finished meanwhile, the
    functions are not quick, and each gets a thread. The results are reported together, when no thread is on its way.
    """

    def __init__(self) -> None:
        self._mailbox = Mailbox(asyncio.get_running_loop())
        self._jobs: collections.deque[tuple[Callable[[], Any], Callable[[Any], None]]] = collections.deque()
        self._lock = threading.Lock()
        self._coming = 0  # Threads that were woken, and have not looked for a job yet.
        self._finished = 0

    def call(self, function: Callable[[], T], ended: Callable[[T | BaseException], None]) -> None:
        """`ended` is called on the event loop, with the function's result or exception."""
        self._jobs.append((function, ended))
        if not self._coming:
            self._wake(1, None)

    def _wake(self, wanted: int, finished: int | None) -> None:
        while True:
            with self._lock:
                if self._coming >= min(wanted, len(self._jobs)):
                    return
                self._coming += 1
            try:
                _start(functools.partial(self._work, finished), _idle)
            except RuntimeError as error:  # The system allows no more threads.
                with self._lock:
                    self._coming -= 1
                if job := self._take():
                    self._mailbox.send(job[1], error)

    def _take(self) -> tuple[Callable[[], Any], Callable[[Any], None]] | None:
        try:
            return self._jobs.popleft()
        except IndexError:
            return None

    def _work(self, finished: int | None) -> Callable[[], None]:
        with self._lock:
            self._coming -= 1
        while job := self._take():
            if self._jobs and (finished == self._finished or not self._coming):
                self._wake(len(self._jobs) if finished == self._finished else 1, self._finished)
            if not self._coming:
                self._mailbox.flush()
            try:
                outcome = job[0]()
            except BaseException as error:
                outcome = error
            self._finished, finished = self._finished + 1, None
            self._mailbox.callbacks.append(functools.partial(job[1], outcome))
        return self._mailbox.flush


class SerialThread:
    """Calls functions one after another in one thread. If one takes long, the rest continue in a new thread.

    On any other loop than a WorkerLoop, threads are greenlets, and it calls the functions on that loop instead.
    """

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._mailbox = Mailbox(self._loop)
        self._jobs: collections.deque[tuple[Callable[[], None], Ended]] = collections.deque()
        self._lock = threading.Lock()
        self._owner: object = None  # Identifies the thread that may take the next job.
        self._taken = 0
        self._timer: asyncio.TimerHandle | None = None

    def call(self, function: Callable[[], None], ended: Ended = lambda _: None) -> None:
        """`ended` is called on the event loop, with the function's exception or None."""
        with self._lock:
            self._jobs.append((function, ended))
            if self._owner is None:
                self._owner = object()
                self._loop.call_soon(self._begin)  # The functions of one response then share one wake-up.
        self._timer = self._timer or self._loop.call_later(PATIENCE_SECONDS, self._check, self._taken)

    def _begin(self) -> None:
        with self._lock:
            self._owner = owner = object()
        if isinstance(self._loop, WorkerLoop):
            _start(functools.partial(self._work, owner), _idle_serial)
        else:
            self._work(owner)()

    def _work(self, owner: object) -> Callable[[], None]:
        while True:
            with self._lock:
                if self._owner is owner and not self._jobs:
                    self._owner = None
                if self._owner is not owner:
                    return self._mailbox.flush
                function, ended = self._jobs.popleft()
                self._taken += 1
            outcome = None
            try:
                function()
            except BaseException as error:
                outcome = error
            self._mailbox.callbacks.append(functools.partial(ended, outcome))

    def _check(self, taken: int) -> None:
        self._mailbox.flush()
        if self._jobs and self._taken == taken:
            self._begin()
        self._timer = self._loop.call_later(PATIENCE_SECONDS, self._check, self._taken) if self._owner else None

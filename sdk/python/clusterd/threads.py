"""Runs blocking functions for an event loop.

Unlike asyncio.to_thread, there is no limit on the number of threads, and a stuck function does not keep the program
alive. A thread that has finished waits a while for more work, because starting one costs more than a short step.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import os
import queue
import threading
from typing import Any, Callable, TypeVar

T = TypeVar("T")

IDLE_SECONDS = 10.0
_idle: list[queue.SimpleQueue[Callable[[], Callable[[], None]]]] = []

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_idle.clear)


def _work(inbox: queue.SimpleQueue[Callable[[], Callable[[], None]]]) -> None:
    while True:
        try:
            report = inbox.get(timeout=IDLE_SECONDS)()
        except queue.Empty:
            try:
                _idle.remove(inbox)
                return
            except ValueError:  # Somebody has just chosen this thread.
                continue
        _idle.append(inbox)
        report()
        del report


def in_thread(function: Callable[[], T]) -> asyncio.Future[T]:
    """Calls `function` in another thread, with the caller's context variables."""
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

        def report() -> None:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(lambda: None if future.done() else outcome[0](outcome[1]))

        return report

    try:
        inbox = _idle.pop()
    except IndexError:
        inbox = queue.SimpleQueue()
        threading.Thread(target=_work, args=(inbox,), name="clusterd", daemon=True).start()
    inbox.put(run)
    return future

"""Runs a client's call that may wait for long, so that an async caller needs no thread meanwhile.

Such a call is a generator. It sends blocking requests, and yields a future whenever it has to wait without one.
"""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import functools
import threading
from typing import Any, Generator, cast

from .threads import in_thread, notify
from .transport import Interruption, interruption

type Pause = tuple[concurrent.futures.Future[Any], float | None]  # The number is the longest time to wait.
type Suspending[T] = Generator[Pause, None, T]


def _advance(call: Suspending[Any]) -> tuple[Pause | None, Any]:
    try:
        return next(call), None
    except StopIteration as end:
        return None, end.value


def complete[T](call: Suspending[T]) -> T:
    with contextlib.closing(call):
        while True:
            pause, result = _advance(call)
            if pause is None:
                return cast(T, result)
            concurrent.futures.wait([pause[0]], pause[1])


async def _sleep(future: concurrent.futures.Future[Any], seconds: float | None) -> None:
    loop, woken = asyncio.get_running_loop(), asyncio.Event()
    future.add_done_callback(lambda _: notify(loop, woken.set))
    timer = None if seconds is None else loop.call_later(seconds, woken.set)
    try:
        await woken.wait()
    finally:
        if timer:
            timer.cancel()


async def complete_async[T](call: Suspending[T]) -> T:
    context, stop, running = contextvars.copy_context(), Interruption(), threading.Lock()
    context.run(interruption.set, stop)

    def end_if_stopped() -> None:
        """Both the loop and the thread try, because a generator cannot be ended while it runs."""
        if stop.requested and running.acquire(blocking=False):
            with contextlib.suppress(asyncio.CancelledError, StopIteration):
                context.run(functools.partial(call.throw, asyncio.CancelledError()))

    def advance() -> tuple[Pause | None, Any]:
        try:
            return context.run(_advance, call)
        finally:
            running.release()
            end_if_stopped()

    try:
        while True:
            running.acquire()
            pause, result = await in_thread(advance)
            if pause is None:
                return cast(T, result)
            await _sleep(*pause)
    except BaseException:
        stop.request()
        end_if_stopped()
        raise

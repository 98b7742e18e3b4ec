"""Interrupts a workflow function that does not yield, so that the worker can go on with other instances.

The interruption is an exception, which Python raises between two statements. It cannot end a call that blocks outside
Python. The worker then leaves that thread behind, and runs the other functions in a new one.
"""

import contextlib
import functools
import os
import sys
import threading
import time
import traceback
from typing import Any, Callable

import msgspec

from .json_text import encode

TICK_SECONDS = 0.5
TICKS = 10  # Counting ticks, unlike reading a clock, does not blame the function when the whole process is suspended.
BYTES_PER_TICK = 50_000  # A conversion gets TICKS, and one more tick for this much JSON.


class Interrupted(BaseException):
    """Raised inside the function."""


class Watch(msgspec.Struct, eq=False):
    """One stretch of a function's execution. `stack` is set when it has been interrupted."""

    halt: Callable[[], None]
    ticks: int = 0
    extra_ticks: int | None = None  # The watchdog sets this when a conversion has used up TICKS.
    converting: tuple[Any, ...] = ()  # During a conversion, this holds the value.
    cause: str = ""
    stack: traceback.StackSummary | None = None
    # The watchdog creates it before it interrupts. The function's thread takes it at the end, and keeps it. An
    # interruption can skip the release of any lock, so that thread must take none that other functions need.
    lock: threading.RLock | None = None

    def describe(self) -> str:
        lines = "".join(self.stack.format()[-3:]).rstrip() if self.stack else ""
        return f"{self.cause}. It was at:\n{lines}"

    def limit(self) -> int:
        """Returns the ticks that the present work may take. Only a slow conversion pays for measuring its value."""
        if self.ticks > TICKS and (values := self.converting) and self.extra_ticks is None:
            with contextlib.suppress(Exception):  # A validator may have changed the value.
                self.extra_ticks = len(encode(values[0])) // BYTES_PER_TICK
        return TICKS + (self.converting and self.extra_ticks or 0)

    def run(self, function: Callable[..., None], args: tuple[object, ...] = ()) -> None:
        global _thread
        if _thread is None:
            _thread = threading.Thread(target=_watch, name="clusterd-watchdog", daemon=True)
            _thread.start()
        thread = threading.get_ident()
        try:
            try:
                _watched[thread] = self
                function(*args)
            finally:
                self._end(thread)
        except Interrupted:
            self._end(thread)

    def _end(self, thread: int) -> None:
        _watched.pop(thread, None)  # If there is no lock after this, the watchdog will see that the stretch has ended.
        if self.lock is not None:
            self.lock.acquire()
            if self.stack is not None:
                _raise_in(thread, None)


_watched: dict[int, Watch] = {}
_thread: threading.Thread | None = None


def with_own_limit[T](convert: Callable[..., T]) -> Callable[..., T]:
    """Decorates a method that converts its first argument, so that its time does not count as the function's."""
    @functools.wraps(convert)
    def timed(self: object, data: Any, *args: Any, **named: Any) -> T:
        watch = _watched.get(threading.get_ident()) or Watch(lambda: None)
        used, watch.ticks, watch.extra_ticks, watch.converting = watch.ticks, 0, None, (data,)
        try:
            return convert(self, data, *args, **named)
        finally:
            watch.ticks, watch.converting = used, ()

    return timed


def _raise_in(thread: int, kind: type[BaseException] | None) -> None:
    """None withdraws an exception that has not been raised yet."""
    try:
        import ctypes

        ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(kind) if kind else None)
    except (ImportError, AttributeError):  # Not CPython.
        pass


def _watch() -> None:
    while True:
        time.sleep(TICK_SECONDS)
        for thread, watch in _watched.copy().items():
            watch.ticks += 1
            if watch.limit() >= watch.ticks:
                continue
            lock = watch.lock = watch.lock or threading.RLock()
            if lock.acquire(blocking=False):
                try:
                    if _watched.get(thread) is watch:
                        _interrupt(thread, watch)
                finally:
                    lock.release()


def _interrupt(thread: int, watch: Watch) -> None:
    stack = traceback.extract_stack(sys._current_frames().get(thread))
    if any(os.path.basename(frame.filename).startswith(("bdb.py", "pydevd")) for frame in stack):  # A debugger.
        watch.ticks = 0
    else:
        seconds = watch.limit() * TICK_SECONDS
        watch.cause = watch.cause or (
            f"converting a value to its type took more than {seconds:g} s; look for a slow validator or converter"
            if watch.converting else f"the function did not yield for {seconds:g} s; do long work inside ctx.run"
        )
        watch.stack = watch.stack or stack
        watch.halt()
        _raise_in(thread, Interrupted)


def _after_fork() -> None:
    global _thread
    _thread = None
    _watched.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)

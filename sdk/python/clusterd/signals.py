"""Lets SIGTERM and SIGINT stop a worker, while the processes that its steps fork react to them as usual."""

import contextlib
import math
import os
import signal
import sys
import threading
import time
import traceback
from typing import Any, Callable, Iterator

EXIT_SECONDS = 5.0
REPEAT_SECONDS = 1.0
STOPPING = (signal.SIGTERM, signal.SIGINT)
_replaced: dict[int, Any] = {}
_forking = threading.local()


@contextlib.contextmanager
def stopping(stop: Callable[[], None]) -> Iterator[Callable[[], None]]:
    """Has no effect outside the main thread.

    Yields a function to call when the worker has stopped. If a signal was the cause, and abandoned steps then keep the
    block from ending, the process exits.
    """
    if threading.current_thread() is not threading.main_thread():
        yield lambda: None
        return
    received: list[int] = []
    terminated_at = -math.inf
    timer = threading.Timer(EXIT_SECONDS, _exit)
    timer.daemon = True

    def handle(number: int, _: object) -> None:
        nonlocal terminated_at
        if number == signal.SIGTERM:  # A wrapper may forward the signal that its whole process group has received.
            if time.monotonic() - terminated_at < REPEAT_SECONDS:
                return
            terminated_at = time.monotonic()
        received.append(number)
        stop()

    for number in STOPPING:
        _replaced[number] = signal.signal(number, handle) or signal.SIG_DFL
    try:
        yield lambda: timer.start() if received else None
    finally:
        timer.cancel()
        _restore()


def may_be_ctrl_c(error: KeyboardInterrupt) -> bool:
    """Whether the handler of SIGINT may have raised it in this thread, instead of the code that was running."""
    handler = signal.getsignal(signal.SIGINT)
    if threading.current_thread() is not threading.main_thread() or not callable(handler):
        return False
    code = getattr(getattr(handler, "func", handler), "__code__", None)  # Python's own handler leaves no frame.
    return code is None or any(frame.f_code is code for frame, _ in traceback.walk_tb(error.__traceback__))


def is_from_handler(error: BaseException) -> bool:
    """Whether an installed signal handler has raised it, instead of the code that the signal interrupted."""
    handlers: list[Any] = [getattr(each, "func", each) for each in map(signal.getsignal, signal.valid_signals())]
    codes = [getattr(part, "__code__", None) for each in handlers if callable(each) for part in (each, each.__call__)]
    return any(frame.f_code in codes for frame, _ in traceback.walk_tb(error.__traceback__))


def _exit() -> None:
    with contextlib.suppress(Exception):
        os.write(2, b"clusterd: exiting without waiting for steps that have timed out or were cancelled\n")
        sys.stdout.flush()
    os._exit(0)


def _restore() -> None:
    while _replaced:
        signal.signal(*_replaced.popitem())


def _before_fork() -> None:
    """Python discards a signal that reaches a child before its handlers are restored, so hold it back until then."""
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, STOPPING) if _replaced else None


def _after_fork() -> None:
    if getattr(_forking, "mask", None) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_restore)
    os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_after_fork)

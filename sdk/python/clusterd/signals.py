"""Lets SIGTERM and SIGINT stop a worker, while the processes that its steps fork react to them as usual."""

from __future__ import annotations

import contextlib
import os
import signal
import threading
from typing import Any, Callable, Iterator

STOPPING = (signal.SIGTERM, signal.SIGINT)
_replaced: dict[int, Any] = {}
_forking = threading.local()


@contextlib.contextmanager
def stopping(stop: Callable[[], None]) -> Iterator[None]:
    """Has no effect outside the main thread."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    for number in STOPPING:
        _replaced[number] = signal.signal(number, lambda *_: stop()) or signal.SIG_DFL
    try:
        yield
    finally:
        _restore()


def _restore() -> None:
    while _replaced:
        signal.signal(*_replaced.popitem())


def _before_fork() -> None:
    """Python discards a signal that reaches a child before its handlers are restored, so hold it back until then."""
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, STOPPING) if _replaced else None


def _in_parent() -> None:
    if getattr(_forking, "mask", None) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


def _in_child() -> None:
    _restore()
    _in_parent()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_in_parent, after_in_child=_in_child)

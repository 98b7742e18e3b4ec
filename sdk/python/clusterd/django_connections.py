"""Releases Django's database connections around each attempt, as Django does around a request.

It has an effect only in a program that has imported django.db. A connection that is already in an atomic block belongs
to a test, and is left alone.
"""

from __future__ import annotations

import contextlib
import inspect
import sys
from typing import Any, Awaitable, Callable, Container, Iterator

from .logs import log


class _Thread:
    """asgiref keeps a thread for `sync_to_async` for each such object, and that thread has its own connections."""


_idle: list[_Thread] = []


def _is_in_use() -> bool:
    return "django.db" in sys.modules and bool(sys.modules["django.conf"].settings.configured)


def is_marked_for_rollback(raw: object) -> bool:
    """Whether this connection of a driver is Django's, in an atomic block that Django will not commit."""
    wrappers = sys.modules["django.db"].connections.all() if _is_in_use() else ()
    return any(each.connection is raw and each.needs_rollback for each in wrappers)


def _release(kept: Container[str] | None = None) -> set[str]:
    """`kept` is None before an attempt. Returns the aliases of the connections that it has left alone."""
    connections, untouched = sys.modules["django.db"].connections, set()
    for connection in connections.all():
        if connection.in_atomic_block and (kept is None or connection.alias in kept):
            untouched.add(connection.alias)
            continue
        try:
            connection.close_if_unusable_or_obsolete()
        except Exception as error:  # The step may have had its effect, so this must not fail it.
            log.warning("cannot release a database connection: %s", error)
        if connection.in_atomic_block:  # The attempt has left it open, and the next one would take it for a test's.
            del connections[connection.alias]
    return untouched


@contextlib.contextmanager
def released() -> Iterator[None]:
    """For the connections of this thread."""
    kept = _release() if _is_in_use() else None
    try:
        yield
    finally:
        if kept is not None:
            _release(kept)


def releasing(function: Callable[[], Any]) -> Callable[[], Any]:
    """Returns a function of the same kind."""
    if not _is_in_use():
        return function

    async def run_async(begun: Awaitable[Any] | None = None) -> Any:
        asgiref = sys.modules["asgiref.sync"]
        release, thread = asgiref.sync_to_async(_release), _idle.pop() if _idle else _Thread()
        asgiref.SyncToAsync.thread_sensitive_context.set(thread)
        kept = await release()
        try:
            return await (function() if begun is None else begun)
        finally:
            await release(kept)
            _idle.append(thread)

    def run() -> Any:
        with released():
            output = function()
        return run_async(output) if inspect.isawaitable(output) else output

    if inspect.iscoroutinefunction(function):
        return run_async
    return run

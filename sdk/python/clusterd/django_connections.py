"""Releases Django's database connections around each attempt, as Django does around a request.

It has an effect only in a program that has imported django.db. A connection that is already in an atomic block belongs
to a test, and is left alone. A transaction that an attempt leaves open is rolled back, because the writes of later
attempts would join it and never commit. One that the driver does not report stays, because it may be the caller's.
"""

from __future__ import annotations

import contextlib
import inspect
import sys
from typing import Any, Awaitable, Callable, Container, Iterator

from .errors import Error
from .logs import log, warn

# asgiref keeps a thread for `sync_to_async` for each ThreadSensitiveContext, and that thread has its own connections.
# They are reused without `async with`, whose end would discard the thread with its persistent connections.
_idle: list[Any] = []


def _is_in_use() -> bool:
    return "django.db" in sys.modules and bool(sys.modules["django.conf"].settings.configured)


@contextlib.contextmanager
def keeping_callbacks(raw: object) -> Iterator[None]:
    """Surrounds work that the driver's connection then commits, even if Django has marked its block for rollback.

    Django would drop the on_commit callbacks of such a block, so this clears a mark that the work has set.
    """
    wrappers = sys.modules["django.db"].connections.all() if _is_in_use() else ()
    before = [(each, each.needs_rollback, len(each.run_on_commit)) for each in wrappers if each.connection is raw]
    yield
    for connection, was_marked, callbacks in before:
        if connection.needs_rollback and not was_marked:
            connection.needs_rollback = False
            warn(
                "transact commits a block that Django has marked for rollback, after a caught error or set_rollback; "
                "to undo writes, raise an exception or put them in their own transaction.atomic()"
            )
        elif connection.needs_rollback and len(connection.run_on_commit) > callbacks:
            raise Error(
                "the transaction was rolled back, because Django would drop its on_commit callbacks; "
                "call transact outside the atomic block that is marked for rollback"
            )


def _is_in_transaction(raw: Any) -> bool | None:
    """Asks the driver, because Django does not notice a BEGIN in SQL. Returns None if the driver does not tell."""
    if raw is None:
        return False
    with contextlib.suppress(Exception):  # A closed connection may raise.
        if isinstance(status := getattr(getattr(raw, "info", None), "transaction_status", None), int):
            return status in (1, 2, 3)  # For PostgreSQL, 0 is idle and 4 is broken.
        for name in "in_transaction", "transaction_in_progress":  # The second is Oracle's.
            if isinstance(answer := getattr(raw, name, None), bool):
                return answer
    return None


def _keeps_savepoint(raw: Any) -> bool:
    """MySQL keeps a savepoint until the next statement only in a transaction."""
    with contextlib.suppress(Exception), contextlib.closing(raw.cursor()) as cursor:
        cursor.execute("SAVEPOINT clusterd_probe")
        cursor.execute("RELEASE SAVEPOINT clusterd_probe")
        return True
    return False


def _end_transaction(connection: Any) -> None:
    is_open = connection.settings_dict["AUTOCOMMIT"] and _is_in_transaction(connection.connection)
    if is_open or connection.in_atomic_block:
        warn(f"the step left a transaction open in the database {connection.alias!r}, so its writes are rolled back")
        with contextlib.suppress(Exception):  # Django never closes an SQLite database that is in memory.
            connection.connection.rollback()
        connection.close()
    elif is_open is None and connection.vendor == "mysql" and _keeps_savepoint(connection.connection):
        warn(
            f"the database {connection.alias!r} is still in a transaction after the step, "
            "whose writes are lost unless that commits before the connection closes"
        )


def _release(kept: Container[str] | None = None) -> set[str]:
    """`kept` is None before an attempt. Returns the aliases of the connections that are in the caller's transaction."""
    connections, untouched = sys.modules["django.db"].connections, set()
    for connection in connections.all():
        is_callers = kept is None or connection.alias in kept
        if connection.in_atomic_block and is_callers:
            untouched.add(connection.alias)
            continue
        try:
            if not is_callers:
                _end_transaction(connection)
            if not connection.in_atomic_block:
                connection.close_if_unusable_or_obsolete()
            if kept is None and connection.settings_dict["AUTOCOMMIT"] and _is_in_transaction(connection.connection):
                untouched.add(connection.alias)
                warn(f"the database {connection.alias!r} is already in a transaction, which the step's writes join")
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
        release, thread = asgiref.sync_to_async(_release), _idle.pop() if _idle else asgiref.ThreadSensitiveContext()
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

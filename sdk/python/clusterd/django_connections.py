"""Releases Django's database connections around each attempt, as Django does around a request.

It has an effect only in a program that has imported django.db. A connection that is already in an atomic block belongs
to a test, and is left alone. A transaction that an attempt leaves open is rolled back and fails the attempt, because
later attempts would join it and never commit. One that the driver does not report stays: it may be the caller's.
"""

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
    is_imported = hasattr(sys.modules.get("django.db"), "connections")  # Another thread may be importing it.
    return is_imported and bool(sys.modules["django.conf"].settings.configured)


@contextlib.contextmanager
def obeying_rollback(raw: object) -> Iterator[None]:
    """Surrounds work that the driver's connection then commits. Raises if Django would have rolled that work back."""
    wrappers = sys.modules["django.db"].connections.all() if _is_in_use() else ()
    before = [(each, each.needs_rollback, len(each.run_on_commit)) for each in wrappers if each.connection is raw]
    yield
    for connection, was_marked, callbacks in before:
        if connection.needs_rollback and not was_marked:
            raise Error(
                "the transaction was rolled back, because Django has marked it for rollback, after a caught error or "
                "set_rollback; to undo only some writes, put them in their own transaction.atomic()"
            )
        if connection.needs_rollback and len(connection.run_on_commit) > callbacks:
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


def _end_transaction(connection: Any) -> bool:
    """Returns whether it has rolled one back."""
    is_open = connection.settings_dict["AUTOCOMMIT"] and _is_in_transaction(connection.connection)
    if is_open or connection.in_atomic_block:
        with contextlib.suppress(Exception):  # Django never closes an SQLite database that is in memory.
            connection.connection.rollback()
        with contextlib.suppress(Exception):
            connection.close()
        return True
    if is_open is None and connection.vendor == "mysql" and _keeps_savepoint(connection.connection):
        warn(
            f"the database {connection.alias!r} is still in a transaction after the step, "
            "whose writes are lost unless that commits before the connection closes"
        )
    return False


def _release(kept: Container[str] | None = None, failed: bool = False) -> set[str]:
    """`kept` is None before an attempt. Returns the aliases of the connections that are in the caller's transaction.

    Raises Error if it rolls back the writes of an attempt that has not `failed` by itself.
    """
    connections, untouched, left_open = sys.modules["django.db"].connections, set(), []
    for connection in connections.all():
        is_callers = kept is None or connection.alias in kept
        if connection.in_atomic_block and is_callers:
            untouched.add(connection.alias)
            continue
        try:
            if not is_callers and _end_transaction(connection):
                left_open.append(connection.alias)
            if not connection.in_atomic_block:
                connection.close_if_unusable_or_obsolete()
            if kept is None and connection.settings_dict["AUTOCOMMIT"] and _is_in_transaction(connection.connection):
                untouched.add(connection.alias)
                warn(f"the database {connection.alias!r} is already in a transaction, which the step's writes join")
        except Exception as error:  # The step may have had its effect, so this must not fail it.
            log.warning("cannot release a database connection: %s", error)
        if connection.in_atomic_block:  # The attempt has left it open, and the next one would take it for a test's.
            del connections[connection.alias]
    if left_open and not failed:
        raise Error(
            f"the step left a transaction open in the database {left_open[0]!r}, so its writes were rolled back; "
            "commit before the step returns, or use `with transaction.atomic():`"
        )
    return untouched


@contextlib.contextmanager
def released() -> Iterator[None]:
    """For the connections of this thread."""
    kept = _release() if _is_in_use() else None
    failed = True
    try:
        yield
        failed = False
    finally:
        if kept is not None:
            _release(kept, failed)


def releasing(function: Callable[[], Any]) -> Callable[[], Any]:
    """Returns a function of the same kind."""
    if not _is_in_use():
        return function

    async def run_async(begun: Awaitable[Any] | None = None) -> Any:
        asgiref = sys.modules["asgiref.sync"]
        release, thread = asgiref.sync_to_async(_release), _idle.pop() if _idle else asgiref.ThreadSensitiveContext()
        asgiref.SyncToAsync.thread_sensitive_context.set(thread)
        kept, failed = await release(), True
        try:
            output = await (function() if begun is None else begun)
            failed = False
            return output
        finally:
            await release(kept, failed)
            _idle.append(thread)

    def run() -> Any:
        with released():
            output = function()
        return run_async(output) if inspect.isawaitable(output) else output

    if inspect.iscoroutinefunction(function):
        return run_async
    return run

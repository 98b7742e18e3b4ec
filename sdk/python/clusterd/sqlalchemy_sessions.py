"""Lets postgres.py work in the sessions of SQLAlchemy 2, which it does not import.

A session writes its objects as late as its commit. So that commit, and never the driver's, must end a transaction
that records a step's result.
"""

import contextlib
import functools
import inspect
import itertools
import re
import sys
import weakref
from typing import Any, Callable, Iterator, Sequence

from .errors import NonRetryableError
from .logs import warn

ORM, ASYNCIO = "sqlalchemy.orm", "sqlalchemy.ext.asyncio"
DRIVERS = ("psycopg", "psycopg2", "asyncpg")
STANDBY_WAIT = "SyncRepWaitForLSN"  # The source of PostgreSQL's warning. Its text may be translated.
SEVERAL_ENGINES = "the session uses several engines, which cannot commit atomically; use a separate session for each"

_watched_sessions: weakref.WeakSet[Any] = weakref.WeakSet()
_atomic_transactions: weakref.WeakSet[Any] = weakref.WeakSet()


def _is(value: object, module: str, *names: str) -> bool:
    return any(isinstance(value, getattr(sys.modules.get(module), name, ())) for name in names)


def session_of(given: Any) -> Any:
    """Returns the Session that does the work of any kind of session, or None."""
    if _is(given, ORM, "scoped_session") or _is(given, ASYNCIO, "async_scoped_session"):
        given = given()
    return given.sync_session if _is(given, ASYNCIO, "AsyncSession") else given if _is(given, ORM, "Session") else None


def is_connection(given: object) -> bool:
    return _is(given, "sqlalchemy.engine", "Connection") or _is(given, ASYNCIO, "AsyncConnection")


def _bind_of(session: Any) -> Any:
    """Returns the session's default engine or connection, or else the only one in its `binds`."""
    try:
        return session.get_bind()
    except sys.modules["sqlalchemy.exc"].UnboundExecutionError:
        binds = set((session.binds if hasattr(session, "binds") else session._Session__binds).values())
        if not binds:
            raise
    if len(binds) > 1:
        raise NonRetryableError(SEVERAL_ENGINES)
    return binds.pop()


def _refuse_several_engines(session: Any, *_: object) -> None:
    transaction = session.get_transaction()
    if transaction in _atomic_transactions and len({entry[0] for entry in transaction._connections.values()}) > 1:
        raise NonRetryableError(SEVERAL_ENGINES)


def _only_connection(session: Any) -> Any:
    """Returns the connection of the session's transaction, which from now on cannot commit if it has another."""
    connection = session.connection(bind_arguments={"bind": _bind_of(session)})
    if session not in _watched_sessions:
        _watched_sessions.add(session)
        for event in "after_begin", "before_commit":  # The program may catch the first error.
            sys.modules["sqlalchemy.event"].listen(session, event, _refuse_several_engines)
    _atomic_transactions.add(session.get_transaction())
    _refuse_several_engines(session)
    return connection


def execute(given: Any, statement: str, parameters: Sequence[object]) -> Any:
    """Runs a statement in the transaction of any kind of session. For an async one, it returns an awaitable."""
    session = session_of(given)

    def run() -> Any:
        return _only_connection(session).execute(*as_text(statement, parameters))

    return in_async_session(run) if _is(given, ASYNCIO, "AsyncSession", "async_scoped_session") else run()


def as_text(statement: str, parameters: Sequence[object]) -> tuple[Any, dict[str, object]]:
    """Rewrites a statement with %s for any driver."""
    numbers = itertools.count()
    named = re.sub("%s", lambda _: f"(:p{next(numbers)})", statement)
    return sys.modules["sqlalchemy"].text(named), {f"p{number}": each for number, each in enumerate(parameters)}


async def in_async_session(function: Callable[..., Any], *arguments: object) -> Any:
    """Runs plain code that uses the Session of an AsyncSession."""
    return await sys.modules["sqlalchemy.util"].greenlet_spawn(function, *arguments)


def wait_in_session(awaitable: object) -> Any:
    """Awaits from such code."""
    return sys.modules["sqlalchemy.util"].await_only(awaitable)


def sessions_on(driver: object) -> list[Any]:
    """The sessions whose transaction has this connection of the driver. Only private names of SQLAlchemy tell that."""
    found = []
    for reference in sys.modules[ORM].session._sessions.valuerefs() if hasattr(sys.modules.get(ORM), "Session") else ():
        transaction = session.get_transaction() if (session := reference()) is not None else None
        entries = list(transaction._connections.values()) if transaction else []
        if any(getattr(entry[0]._dbapi_connection, "driver_connection", None) is driver for entry in entries):
            found.append(session)
    return found


def flush(session: Any) -> None:
    """After an error the session rolls back, which psycopg refuses in its own transaction. This raises the first."""
    try:
        session.flush()
    except Exception as error:
        first = getattr(session.get_transaction(), "_rollback_exception", None)
        if first is None or first is error:
            raise
        raise first from None


class _Notices(list[str]):
    """Replaces the list to which psycopg2 appends. It has no source of a warning, so any during a commit counts."""

    warnings: list[str] | None = None

    def append(self, text: str) -> None:
        if self.warnings is not None:
            self.warnings.append(text.strip())
        super().append(text)


@contextlib.contextmanager
def noting_standby_warnings(driver: Any, warnings: list[str]) -> Iterator[None]:
    """Takes a connection of psycopg, asyncpg or psycopg2."""
    def note(notice: Any) -> None:
        if notice.source_function == STANDBY_WAIT:
            warnings.append(notice.message_primary)

    def note_of_asyncpg(_: object, notice: Any) -> None:
        if notice.server_source_function == STANDBY_WAIT:
            warnings.append(notice.message)

    with contextlib.ExitStack() as stack:
        if hasattr(driver, "add_notice_handler"):
            driver.add_notice_handler(note)
            stack.callback(driver.remove_notice_handler, note)
        elif hasattr(driver, "add_log_listener"):
            driver.add_log_listener(note_of_asyncpg)
            stack.callback(driver.remove_log_listener, note_of_asyncpg)
        else:  # The list stays, because another thread may have the connection as soon as it has committed.
            notices = driver.notices = _Notices(driver.notices)
            notices.warnings = warnings
            stack.callback(setattr, notices, "warnings", None)
        yield


class SessionConnection:
    """A Session with the methods that postgres.py uses of a connection and a cursor of psycopg."""

    def __init__(self, session: Any) -> None:
        self.session = session
        self._begun: Any = None
        self._pooled: Any = None
        self.warnings: list[str] = []  # A commit adds those about standbys.

    @property
    def driver(self) -> Any:
        """The driver's connection, or None once it is back in the pool."""
        return self._pooled and self._pooled.dbapi_connection

    def cursor(self, row_factory: object) -> SessionConnection:
        return self

    def execute(self, statement: str, parameters: Sequence[object] | None = None) -> SessionConnection:
        self._check_transaction()
        result = execute(self.session, statement, parameters or ())
        self.rowcount, self.description = result.rowcount, result.returns_rows
        self._rows = [tuple(row) for row in result] if result.returns_rows else []
        return self

    def fetchall(self) -> list[Any]:
        return self._rows

    def fetchone(self) -> Any:
        return self._rows[0]

    def check_unused(self) -> None:
        """Earlier changes would commit with every attempt. Earlier reads and settings do no harm."""
        session = self.session
        has_objects = session.new or session.deleted or any(map(session.is_modified, session.dirty))
        if has_objects or self.execute("SELECT pg_current_xact_id_if_assigned()::text").fetchone()[0]:
            raise NonRetryableError("the session already has changes; make them in the function of the transaction")

    def _check_transaction(self) -> None:
        if self.session.get_transaction() is not self._begun:
            raise NonRetryableError("the function has ended its transaction; it must not commit or roll back")

    def _refuse_commit(self, session: Any) -> None:
        if not session.in_nested_transaction():
            raise NonRetryableError("the function of a transaction must not commit its session; flush it instead")

    @contextlib.contextmanager
    def _applying_options(self, connection: Any) -> Iterator[None]:
        """The session gets its connection before the function runs, so SQLAlchemy would ignore its options."""
        session, original = self.session, self.session.connection

        @functools.wraps(original)
        def connect(*positional: Any, **named: Any) -> Any:
            given = inspect.signature(original).bind(*positional, **named)
            options = dict(given.arguments.pop("execution_options", None) or {})
            found = original(*given.args, **given.kwargs)
            for name in options.keys() & connection.dialect.connection_characteristics:
                del options[name]
                warn(f"the option {name} of session.connection() has no effect, because the transaction has begun; "
                     "set it on the engine")
            return found.execution_options(**options) if options else found

        session.connection = connect
        try:
            yield
        finally:
            del session.connection

    @contextlib.contextmanager
    def transaction(self) -> Iterator[None]:
        session, events = self.session, sys.modules["sqlalchemy.event"]
        begun = self._begun = session.get_transaction() or session.begin()
        connection = _only_connection(session)
        if connection.dialect.driver not in DRIVERS:
            raise NonRetryableError(f"the session uses {connection.dialect.driver}; use one of {', '.join(DRIVERS)}")
        self._pooled = connection.connection
        if connection.connection.autocommit:
            raise NonRetryableError("the session's isolation level is AUTOCOMMIT, so it has no transactions")
        events.listen(session, "before_commit", self._refuse_commit)
        try:
            with self._applying_options(connection):
                yield
            self._check_transaction()
        except BaseException:
            session.rollback()
            raise
        finally:
            events.remove(session, "before_commit", self._refuse_commit)
        with noting_standby_warnings(connection.connection.driver_connection, self.warnings):
            begun.commit()
        if not connection.closed and connection.in_transaction():
            raise NonRetryableError("the session has not committed, because its Connection has its own transaction")


@contextlib.contextmanager
def for_many_transactions(given: Any) -> Iterator[Any]:
    """A session from `sessionmaker.begin` allows only one, so this opens another on its engine."""
    session = session_of(given)
    if session is None or not session.in_transaction():
        yield given if session is None else SessionConnection(session)
    else:
        with sys.modules[ORM].Session(_bind_of(session)) as other:
            yield SessionConnection(other)

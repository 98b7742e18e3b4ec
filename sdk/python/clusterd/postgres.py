"""Steps that commit once in your PostgreSQL database, and an outbox that starts workflows in your transactions.

It uses the connections of psycopg 3 or the sessions of SQLAlchemy, and imports neither. The TypeScript SDK has
the same tables and statements.
"""

import asyncio
import contextlib
import inspect
import itertools
import os
import socket
import threading
import urllib.parse
import uuid
import weakref
from typing import Any, Awaitable, Callable, ContextManager, Iterator, Protocol, Sequence, cast

from . import sqlalchemy_sessions as sessions
from .calls import Call, current_call
from .client import Client
from .clients.base import as_text, once, pass_on_warning
from .coding import EXPOSED_LINK, Codec, Coder
from .django_connections import obeying_rollback
from .errors import APIError, Error, NonRetryableError, is_absent
from .handles import NO_VALUE, EventType, SignalType
from .json_text import encode, encode_value, parse_json
from .logs import log
from .middleware import Middleware, around_client, checked
from .sending import pack_exact, unpack_exact
from .sqlalchemy_sessions import SessionConnection
from .targets import Instance, Key
from .transport import Interruption, Seconds, interruption, milliseconds

__all__ = ["AsyncDatabase", "Database", "Outbox", "UnknownOutcomeError"]


POLL_SECONDS = 0.1
RETRY_SECONDS = 1.0
STOP_SECONDS = 2.0
DISCONNECT_SECONDS = 0.5
PRUNE_BATCH = 500
POLLS_PER_CHECK = 10
POLLS_PER_COUNT = 100
ISOLATIONS = ("read committed", "repeatable read", "serializable")
REFUSALS = {
    "invalid", "type_mismatch", "forbidden", "not_found", "conflict", "already_exists", "idempotency_conflict",
    "too_large",
}

LOCK_TABLES = "PERFORM pg_advisory_xact_lock(hashtext('clusterd_outbox'));"
ADD_COLUMN = """IF NOT EXISTS (SELECT FROM pg_attribute
    WHERE attrelid = 'clusterd_outbox'::regclass AND attname = '{0}')
THEN ALTER TABLE clusterd_outbox ADD COLUMN {0} text; END IF;"""
JOB_COLUMN = ADD_COLUMN.format("job")
TABLES = f"""DO $$ BEGIN
{LOCK_TABLES}
CREATE TABLE IF NOT EXISTS clusterd_step (
    workflow text, step text, key text, result text, lineage text NOT NULL, instances text[] NOT NULL,
    updated_at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (workflow, step, key));
CREATE TABLE IF NOT EXISTS clusterd_outbox (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    path text NOT NULL,
    body text NOT NULL, state text NOT NULL DEFAULT 'pending', error text, instance text,
    idempotency_key uuid NOT NULL DEFAULT gen_random_uuid(), marker text, receipt bigint,
    target text, horizon bigint, updated_at timestamptz NOT NULL DEFAULT now());
IF to_regclass('clusterd_outbox_open') IS NULL THEN
    CREATE INDEX clusterd_outbox_open ON clusterd_outbox (id) WHERE state IN ('pending', 'sending');
    CREATE INDEX clusterd_outbox_receipt ON clusterd_outbox (receipt) WHERE state = 'delivered';
    CREATE INDEX clusterd_outbox_target ON clusterd_outbox (target, id);
END IF;
IF NOT EXISTS (SELECT FROM pg_constraint
    WHERE conrelid = 'clusterd_outbox'::regclass AND conname = 'clusterd_outbox_route')
THEN ALTER TABLE clusterd_outbox DROP CONSTRAINT IF EXISTS clusterd_outbox_path_check,
    ADD CONSTRAINT clusterd_outbox_route
    CHECK (path ~ '^/v1/((workflows|instances)/[^/?]+/(start|signals/[^/?]+)|events/[^/?]+)([?]|$)');
END IF;
{JOB_COLUMN}
{ADD_COLUMN.format("traceparent")}
END $$"""
# The commit must wait for the disk, and its warning about replication must reach the client.
DURABLE = """set_config('client_min_messages', 'warning', true),
    set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'on'), true)"""
# It waits for an attempt that is in progress. It writes even if it finds a row, so that the commit waits for a standby.
# The result is empty if an attempt's function has committed by itself, and then must not run again.
BEGIN_STEP = """INSERT INTO clusterd_step AS s (workflow, step, key, lineage, instances)
    VALUES (%s, %s, %s, %s, ARRAY[%s::text])
    ON CONFLICT (workflow, step, key) DO UPDATE SET lineage = excluded.lineage, instances = excluded.instances ||
    CASE WHEN s.lineage = excluded.lineage THEN array_remove(s.instances, excluded.instances[1]) END,
    updated_at = now(), result = coalesce(s.result, '') RETURNING result, pg_current_xact_id()::text"""
END_STEP = f"""UPDATE clusterd_step SET result = %s WHERE (workflow, step, key) = (%s, %s, %s)
    AND pg_current_xact_id()::text = %s AND result IS DISTINCT FROM '' RETURNING {DURABLE}"""
ADD_ROW = "INSERT INTO clusterd_outbox (path, body) VALUES (%s, %s)"
# A table that release 0.10 has made lacks this column until `create_tables` runs, so nothing else may depend on it.
ADD_TRACED_ROW = "INSERT INTO clusterd_outbox (path, body, traceparent) VALUES (%s, %s, %s)"
# Rows with an error are tried again in turn, and have their own limit, so that they cannot crowd out new rows.
OPEN_ROWS = """WITH open AS NOT MATERIALIZED (SELECT * FROM clusterd_outbox WHERE state IN ('pending', 'sending'))
    (SELECT id, path FROM open WHERE error IS NULL ORDER BY id LIMIT 100) UNION ALL
    (SELECT id, path FROM open WHERE error IS NOT NULL AND updated_at < now() - interval '1s'
        ORDER BY updated_at, id LIMIT 100) ORDER BY id"""
# A row stays pending while an earlier one for the same instance is open.
CLAIM_ROW = f"""UPDATE clusterd_outbox o SET marker = CASE state WHEN 'pending' THEN %s ELSE marker END,
    target = t.target, updated_at = now(), (state, error) = (
        SELECT CASE count(*) WHEN 0 THEN 'sending' ELSE 'pending' END, coalesce('it waits for row ' || min(id), o.error)
        FROM clusterd_outbox WHERE o.state = 'pending' AND id < o.id AND target = t.target
        AND state IN ('pending', 'sending'))
    FROM (SELECT %s::text AS target) t WHERE id = %s AND state IN ('pending', 'sending') RETURNING {DURABLE}"""
# It frees the locks of a relay that is frozen.
IDLE_LIMIT = "set_config('idle_in_transaction_session_timeout', '2min', true)"
# The horizon of a row is the newest row for its instance that was sent when its own first attempt ended. That is
# the row itself, unless it committed late. Once a row beyond the horizon is sent, it cannot be sent again in order.
NEWER_ROW = """SELECT max(id) FROM clusterd_outbox WHERE target = o.target AND id > coalesce(o.horizon, o.id)
    AND state IN ('sending', 'delivered', 'unknown')"""
LOCK_ROW = f"""SELECT path, body, idempotency_key::text, marker, error, to_jsonb(o) ->> 'traceparent' AS traceparent,
    CASE WHEN horizon IS NOT NULL THEN ({NEWER_ROW}) END AS newer, {IDLE_LIMIT}
    FROM clusterd_outbox o WHERE id = %s AND state = 'sending' FOR UPDATE"""
END_ROW = f"""UPDATE clusterd_outbox o SET state = %s, error = %s, instance = %s, updated_at = now(),
    horizon = coalesce(horizon, ({NEWER_ROW}), id) WHERE id = %s"""
LOCK_RECEIPT = f"SELECT pg_advisory_xact_lock(hashtext('clusterd_receipt')), {IDLE_LIMIT}"
LOSE_ROWS = "UPDATE clusterd_outbox SET state = 'lost' WHERE state = 'delivered' AND receipt > %s RETURNING id"
STAMP_ROWS = "UPDATE clusterd_outbox SET receipt = %s WHERE id = ANY(%s)"
# The receipts of a worker job are negative, so that other relays on the same table leave them alone.
LOSE_JOB_ROWS = """UPDATE clusterd_outbox SET state = 'lost' WHERE state = 'delivered' AND receipt < %s AND job = %s
    RETURNING id"""
STAMP_JOB_ROWS = "UPDATE clusterd_outbox SET receipt = %s, job = %s WHERE id = ANY(%s)"
LOST = """the cluster has been restored to a time before %d rows of clusterd_outbox were delivered.
Their workflows will run again, and a transact without a key will commit again. To send them again:
    UPDATE clusterd_outbox SET state = 'pending' WHERE state = 'lost'"""
UNDELIVERED = """SELECT count(*) FROM clusterd_outbox
    WHERE state IN ('refused', 'lost', 'unknown') OR state IN ('pending', 'sending') AND error IS NOT NULL"""
LINEAGE = "SELECT value FROM meta WHERE key IN ('lineage_id', 'cluster_id') ORDER BY key DESC LIMIT 1"
GONE = """SELECT value FROM json_each(?1) WHERE CASE WHEN value LIKE 'key:%'
    THEN NOT EXISTS (SELECT 1 FROM pi_instance i WHERE i.key = substr(value, 5))
    ELSE NOT EXISTS (SELECT 1 FROM pi_instance i WHERE i.id = CAST(value AS INTEGER)) END"""

_used_keys: weakref.WeakKeyDictionary[Call, set[str]] = weakref.WeakKeyDictionary()


class UnknownOutcomeError(Error):
    """PostgreSQL has committed a transaction, but no standby has confirmed it, so a failover may lose it."""


def _unsuitable(need: str, given: object) -> str:
    return (
        f"{need}, but got {type(given).__module__}.{type(given).__name__}. With SQLAlchemy, give a session, "
        "rather than its `driver_connection`. With Django, give `connection.cursor()` to Outbox, and "
        "`connection.connection` in `connect`"
    )


def _having(given: Any, *attributes: str) -> Any:
    """Checks `connect` or what it gives. The class does not matter, so that wrappers of psycopg work."""
    if not all(hasattr(given, name) for name in attributes):
        need = "`connect` must be a function that gives a session or a connection of psycopg 3 in a `with` block"
        raise NonRetryableError(_unsuitable(f"{need} (`async with` for AsyncDatabase)", given))
    return given


def _takes_other_statements(connection: object) -> bool:
    """Whether its `execute` is known to refuse SQL text with %s."""
    modules = ("sqlalchemy.orm.", "sqlalchemy.ext.asyncio.", "asyncpg.")
    return type(connection).__module__ == "sqlite3" or any(
        kind.__module__.startswith(modules) for kind in type(connection).__mro__
    )


def _cursor(connection: Any) -> Any:
    return connection.cursor(row_factory=lambda _: tuple)


def _listening(connection: Any, warnings: list[str]) -> ContextManager[None]:
    """Surrounds a transaction."""
    if isinstance(connection, SessionConnection):
        connection.warnings = warnings
        return contextlib.nullcontext()
    if _having(connection, "info", "transaction", "add_notice_handler").info.transaction_status != 0:
        raise NonRetryableError("the connection is already in a transaction; `connect` must give an idle one")
    return sessions.noting_standby_warnings(connection, warnings)


@contextlib.contextmanager
def _confirming() -> Iterator[list[str]]:
    """Raises at its end if `_listening` has added a warning to the list."""
    warnings: list[str] = []
    yield warnings
    if warnings:
        raise UnknownOutcomeError(f"no standby has confirmed the commit, so its outcome is unknown: {warnings[0]}")


def _execute(connection: Any, statement: str, *parameters: object) -> list[Any]:
    """Runs a statement in a transaction of its own."""
    with _confirming() as warnings, _listening(connection, warnings), connection.transaction():
        cursor = _cursor(connection).execute(statement, parameters or None)
        return list(cursor.fetchall()) if cursor.description else []


class _Step:
    """What the plain and the async form of a transactional step share."""

    def __init__(self, work: Callable[..., Any], key: object, isolation: str | None) -> None:
        self.call = current_call()
        self.scope = getattr(work, "__globals__", {})
        if key == "":
            raise NonRetryableError("the key of a transaction cannot be empty")
        if isolation not in (None, *ISOLATIONS):
            raise NonRetryableError(f"the isolation of a transaction must be one of {', '.join(ISOLATIONS)}")
        self.setting = isolation and f"SET TRANSACTION ISOLATION LEVEL {isolation}"
        self.key = self.call.idempotency_key if key is None else str(as_text("key", key))
        # The name of a declared step is unique in the cluster, and that of a run only in its workflow.
        self.name = (self.call._run._execution.definition.name if self.call._run else "", self.call.process, self.key)
        self.row = (*self.name, self.call._assignment.get("lineage", ""), str(self.call.instance))
        self.result: str | None = None
        self.coder = Coder(self.call._client._codec if self.call._client else None)

    def __enter__(self) -> _Step:
        if self.key in _used_keys.setdefault(self.call, set()):
            raise NonRetryableError("a step can have one transaction without a key, and one for each key")
        _used_keys[self.call].add(self.key)
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if kind:  # The step may try again.
            _used_keys[self.call].discard(self.key)

    def encode(self, value: object) -> str:
        if inspect.isawaitable(value):
            raise NonRetryableError("the function of the transaction is async; use AsyncDatabase")
        return self.coder.wrap_text(encode_value(pack_exact(value, self.scope, "the result"))).decode()

    def run(self, given: Any, work: Callable[[Any], object], warnings: list[str]) -> None:
        """Runs the transaction on a session or a plain connection."""
        session = sessions.session_of(given)
        connection = given if session is None else SessionConnection(session)
        with _listening(connection, warnings), connection.transaction(), obeying_rollback(connection):
            cursor = _cursor(connection)
            if self.setting:
                cursor.execute(self.setting)
            if session is not None:
                connection.check_unused()
            result, transaction = cursor.execute(BEGIN_STEP, self.row).fetchone()
            if result is None:
                value = work(given)
                for each in sessions.sessions_on(given) if session is None else [session]:
                    sessions.flush(each)
                result = self.encode(value)
            if cursor.execute(END_STEP, (result, *self.name, transaction)).rowcount:
                self.result = result

    async def run_async(self, given: Any, work: Callable[[Any], Awaitable[object]], warnings: list[str]) -> None:
        if sessions.session_of(given) is not None:
            await sessions.in_async_session(self.run, given, lambda _: sessions.wait_in_session(work(given)), warnings)
            return
        with _listening(given, warnings):
            async with given.transaction():
                cursor = _cursor(given)
                if self.setting:
                    await cursor.execute(self.setting)
                result, transaction = await (await cursor.execute(BEGIN_STEP, self.row)).fetchone()
                if result is None:
                    value = await work(given)
                    for each in sessions.sessions_on(given):
                        await sessions.in_async_session(sessions.flush, each)
                    result = self.encode(value)
                if (await cursor.execute(END_STEP, (result, *self.name, transaction))).rowcount:
                    self.result = result

    def value(self) -> Any:
        if self.result is None:
            raise NonRetryableError("the function has ended its transaction; it must not commit or roll back")
        return unpack_exact(self.coder.unwrap(parse_json(self.result)), self.scope)


class AsyncDatabase:
    """Transactional steps that are async. `connect` is like `pool.connection` of an AsyncConnectionPool.

    It may also be `lambda: psycopg.AsyncConnection.connect(url)`, or an `async_sessionmaker` of SQLAlchemy.
    """

    def __init__(self, connect: Callable[[], Any]) -> None:
        self._connect = connect

    async def transact[T](
        self, work: Callable[[Any], Awaitable[T]], *, key: str | None = None, isolation: str | None = None
    ) -> T:
        """The same as Database.transact."""
        with _Step(work, key, isolation) as step:
            opened = _having(self._connect, "__call__")()
            async with _having(await opened if inspect.isawaitable(opened) else opened, "__aenter__") as connection:
                with _confirming() as warnings:
                    await step.run_async(connection, work, warnings)
        return cast(T, step.value())


class Database:
    """Your database. `connect` gives an idle connection in a `with` block.

    That is `pool.connection` of a ConnectionPool, `lambda: psycopg.connect(url)`, or a `sessionmaker` of SQLAlchemy.
    """

    def __init__(self, connect: Callable[[], ContextManager[Any]]) -> None:
        self._connect = connect

    def _open(self) -> Any:
        return _having(_having(self._connect, "__call__")(), "__enter__")

    def create_tables(self) -> None:
        """Creates the tables clusterd_step and clusterd_outbox, unless they exist."""
        with self._open() as given, sessions.for_many_transactions(given) as connection:
            _execute(connection, TABLES)

    def transact[T](self, work: Callable[[Any], T], *, key: str | None = None, isolation: str | None = None) -> T:
        """Inside a step, calls `work(connection)` in a transaction that also records its result.

        If an attempt has already committed, it returns that result instead. An exception rolls everything back.

        Args:
            key: Commit once among the workflow's steps with this name and key. Default: the step's idempotency key.
            isolation: "read committed", "repeatable read" or "serializable". Default: that of the connection.

        Raises:
            UnknownOutcomeError: Let it fail the attempt. The next one waits for a standby.
        """
        step = _Step(work, key, isolation)
        # The block of `connect` must end normally exactly if the rows commit, because Django then runs its on_commit.
        with step, _confirming() as warnings, self._open() as connection:
            step.run(connection, work, warnings)
        return cast(T, step.value())

    def relay(self, client: Client, stop: threading.Event | None = None) -> None:
        """Delivers the rows of the outbox in order, until `stop` is set. It logs other failures, and tries again.

        In a deployed worker, `Client()` may deliver the rows for the workflows and tasks of its job.

        Raises:
            APIError: The client's token is invalid, or may not write keys under outbox/.
        """
        stop = stop or threading.Event()
        with _interrupted_after(stop) as in_use:
            self._relay(client, stop, in_use)

    @contextlib.contextmanager
    def _open_for_relay(self, in_use: list[Any]) -> Iterator[Any]:
        with self._open() as given, sessions.for_many_transactions(given) as connection:
            in_use.append(connection)
            try:
                yield connection
            finally:
                in_use.clear()

    def _relay(self, client: Client, stop: threading.Event, in_use: list[Any]) -> None:
        turns, has_announced = itertools.count(), False
        while not stop.is_set():
            try:
                has_announced = has_announced or _announce(client)
                with self._open_for_relay(in_use) as connection:
                    if _job_of(client):
                        _execute(connection, f"DO $$ BEGIN {LOCK_TABLES} {JOB_COLUMN} END $$")
                    _report_undelivered(connection, client, True)
                    while not stop.is_set():
                        if (turn := next(turns)) % POLLS_PER_CHECK == 0:
                            _check_receipts(connection, client, [])
                        if turn % POLLS_PER_COUNT == 0:
                            _report_undelivered(connection, client, False)
                        if not _deliver(connection, client, stop):
                            stop.wait(POLL_SECONDS)
            except Exception as error:
                if isinstance(error, APIError) and error.status in (401, 403):
                    raise
                if stop.is_set():
                    return
                log.warning("the outbox relay has failed, and will try again: %s", error)
                stop.wait(RETRY_SECONDS)

    def prune(self, client: Client, age: Seconds) -> int:
        """Deletes the results and the delivered rows that are older than `age` and whose instances are gone.

        The client needs the role `read`, because an instance outside a scope looks as if it were gone.

        Returns:
            The number of deleted rows.
        """
        lineage, count = client.sql(LINEAGE)[0]["value"], 0
        with self._open() as given, sessions.for_many_transactions(given) as connection:
            for table, column, value, users in (
                ("step", "lineage", lineage, "unnest(instances)"),
                ("outbox", "state", "delivered", "unnest(ARRAY[instance])"),
            ):
                old = f"FROM clusterd_{table} WHERE {column} = %s AND updated_at < now() - %s::interval"
                given = value, f"{milliseconds(age)} ms"
                found = [row[0] for row in _execute(connection, f"SELECT DISTINCT {users} {old}", *given)]
                batches = (encode(found[at:at + PRUNE_BATCH]).decode() for at in range(0, len(found), PRUNE_BATCH))
                gone = [row["value"] for batch in batches for row in client.sql(GONE, batch)]
                remaining = f"SELECT FROM {users} i WHERE (i IN (SELECT unnest(%s::text[]))) IS NOT TRUE"
                delete = f"DELETE {old} AND NOT EXISTS ({remaining}) RETURNING 1"
                count += _execute(connection, f"WITH d AS ({delete}) SELECT count(*) FROM d", *given, gone)[0][0]
        return count


def _disconnect(connection: Any) -> None:
    """Fails another thread's statement. Unlike a cancellation, this needs no response from the server."""
    driver = connection.driver if isinstance(connection, SessionConnection) else connection
    # Each driver has its own exception for a connection that has just been closed.
    with contextlib.suppress(Exception), socket.socket(fileno=socket.dup(driver.fileno())) as duplicate:
        duplicate.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def _interrupted_after(stop: threading.Event) -> Iterator[list[Any]]:
    """Ends the block's wait for the cluster STOP_SECONDS after `stop`, and then that for a connection in the list.

    An interrupted row stays `sending`, as after a crash, and may become `unknown`. The delay avoids that while the
    cluster responds.
    """
    requests, ended = Interruption(), threading.Event()
    in_use: list[Any] = []

    def watch() -> None:
        while not ended.wait(POLL_SECONDS):
            if stop.is_set() and not ended.wait(STOP_SECONDS):
                requests.request()
                while not ended.wait(DISCONNECT_SECONDS):
                    for connection in in_use:
                        _disconnect(connection)

    threading.Thread(target=watch, name="clusterd-relay-stop", daemon=True).start()
    token = interruption.set(requests)
    try:
        yield in_use
    except asyncio.CancelledError:
        if not requests.requested:
            raise
    finally:
        interruption.reset(token)
        ended.set()


def _job_of(client: Client) -> str | None:
    """Returns the worker job whose token the client has."""
    is_of_job = os.environ.get("CLUSTERD_BUILD") and client.transport.token == os.environ.get("CLUSTERD_TOKEN")
    return os.environ.get("CLUSTERD_JOB_NAME") if is_of_job else None


def _own_key(client: Client, name: str) -> str:
    return f"clusterd/jobs/{job}/outbox/{name}" if (job := _job_of(client)) else f"outbox/{name}"


def _announce(client: Client) -> bool:
    """Tells the cluster that this build of a worker job relays, so that it always keeps a task."""
    if build := os.environ.get("CLUSTERD_BUILD"):
        own = client if _job_of(client) else Client()
        own.put(_own_key(own, f"builds/{build}"), "")
    return True


def _version(client: Client, key: str) -> int:
    return entry.version if (entry := client.get(key)) else 0


def _marker(client: Client, key: str) -> str:
    """Writes to the cluster with an idempotency key, and returns that key with the response.

    The cluster forgets idempotency keys oldest first, and keeps those of each token or job apart. So while a repeat
    gives the same marker, it also remembers every row that has been sent since, and it is safe to send one again.
    """
    path = "/v1/kv/" + urllib.parse.quote(_own_key(client, "relay"))
    return f"{key} {client.transport.write('PUT', path, b'', once(key))['version']}"


def _report_undelivered(connection: Any, client: Client, may_be_new: bool) -> None:
    """Keeps the number of rows that are set aside or wait with an error in a key, which raises a problem.

    Counting reads the whole table, so it is skipped while no such row is known.
    """
    key = _own_key(client, "undelivered/" + _execute(connection, "SELECT current_database()::text")[0][0])
    if (entry := client.get(key)) or may_be_new:
        if count := _execute(connection, UNDELIVERED)[0][0]:
            client.put(key, str(count))
        elif entry:
            client.delete(key)


def _check_receipts(connection: Any, client: Client, numbers: list[int]) -> None:
    """Sets aside the rows that a restore has lost, and then gives these rows a new receipt.

    A receipt is a version of the key outbox/receipt, or of a job's own. Only a restore takes a key back to an earlier
    version.
    """
    job, key = _job_of(client), _own_key(client, "receipt")
    with connection.transaction():
        connection.execute(LOCK_RECEIPT)
        version = _version(client, key)
        lost = connection.execute(LOSE_ROWS, [_version(client, "outbox/receipt") if job else version]).rowcount
        if lost := lost + (connection.execute(LOSE_JOB_ROWS, [-version, job]).rowcount if job else 0):
            log.error(LOST, lost)
        if numbers and job:
            connection.execute(STAMP_JOB_ROWS, (-client.put(key, "", if_version=version), job, numbers))
        elif numbers:
            connection.execute(STAMP_ROWS, (client.put(key, "", if_version=version), numbers))
    if lost:
        _report_undelivered(connection, client, True)


def _deliver(connection: Any, client: Client, stop: threading.Event) -> bool:
    """Returns False if no row of the outbox is due. Relays take turns at each row, which keeps the order."""
    paths = dict(_execute(connection, OPEN_ROWS))
    if not paths:
        return False
    _check_receipts(connection, client, list(paths))  # The cluster may be lost before the second one.
    marker = _marker(client, uuid.uuid4().hex)
    is_undelivered = False
    for number in paths:
        if stop.is_set():
            break
        _execute(connection, CLAIM_ROW, marker, _target(paths[number]), number)
        with connection.transaction():
            rows = _cursor(connection).execute(LOCK_ROW, [number]).fetchall()
            for path, body, key, first, known, traceparent, newer, _ in rows:
                error: str | None
                if newer:
                    state, error, instance = "refused", f"the later row {newer} for its instance has been sent", None
                elif first == marker or first == _marker(client, first.split()[0]) or _has_started(client, path):
                    state, error, instance = _send(client, path, body, key, traceparent)
                else:
                    state, instance = "unknown", None
                    error = "it may have been delivered, and the cluster no longer remembers"
                if error and (state, error) != ("pending", known):
                    log.error("row %d of clusterd_outbox is %s: %s", number, state, error)
                    is_undelivered = True
                connection.execute(END_ROW, (state, error, instance, number))
    if is_undelivered:
        _report_undelivered(connection, client, True)
    _check_receipts(connection, client, list(paths))
    return True


def _target(path: str) -> str | None:
    """The instance that a row names: its id, or "key:" and its key. For an event, it is "event:" and its name."""
    route, _, text = path.partition("?")
    if route.startswith("/v1/events/"):
        return "event:" + urllib.parse.unquote(route.split("/")[3])
    if route.startswith("/v1/instances/"):
        return urllib.parse.unquote(route.split("/")[3])
    key = dict(urllib.parse.parse_qsl(text)).get("key")
    return key and f"key:{key}"


def _has_started(client: Client, path: str) -> bool:
    """Whether this is a start that has no effect, because an instance has its key."""
    route, _, text = path.partition("?")
    query = dict(urllib.parse.parse_qsl(text))
    if route.split("/")[4:5] != ["start"] or "key" not in query or query.keys() & {"reuse_key", "debounce"}:
        return False
    try:
        return bool(client.instance(Key(query["key"])))
    except APIError as error:
        if not is_absent(error):
            raise
        return False


def _send(
    client: Client, path: str, body: str, key: str, traceparent: str | None
) -> tuple[str, str | None, str | None]:
    """Returns the row's state, error and instance."""
    try:
        sealed = client._coder.seal_request(path, body.encode(), is_wrapped=True)
        headers = {**once(key), **({"traceparent": traceparent} if traceparent else {})}
        response = pass_on_warning(client.transport.write("POST", path, sealed, headers))
    except ValueError as error:
        if error.args != (EXPOSED_LINK,):
            raise
        return "refused", EXPOSED_LINK, None
    except APIError as error:
        if error.code not in REFUSALS:
            raise
        # An operator can widen the token, or deploy the workflow that a start needs.
        is_early = path.startswith("/v1/workflows/") and error.code in ("not_found", "type_mismatch")
        is_misrouted = error.code == "not_found" and not is_absent(error)
        return "pending" if is_early or is_misrouted or error.code == "forbidden" else "refused", str(error), None
    return "delivered", None, str(response.get("id") or _target(path))


class _Executor[R](Protocol):
    def execute(self, query: Any, params: Any, /) -> R: ...


class _Recorder(Client):
    """Keeps the request that a client would send."""

    def __init__(self, codec: Codec | None, middleware: Sequence[Middleware]) -> None:
        self.row: tuple[str, ...] = ()
        self._codec, self._middleware = codec, middleware

    def _post(
        self, operation: str, name: str, path: str, body: bytes, idempotency_key: str | None, wait: float = 0.0
    ) -> Any:
        if idempotency_key is not None:
            raise TypeError("the outbox takes no idempotency_key, because each row has its own")
        with around_client(self._middleware, operation, name) as headers:
            for other in sorted(headers.keys() - {"traceparent", "tracestate"}):
                raise TypeError(f"the outbox stores only a trace context, but a middleware has set the header {other}")
            self.row = path, Coder(self._codec).seal_request(path, body).decode()  # The relay stores large values.
            self.row += (headers["traceparent"],) if "traceparent" in headers else ()
        return {"id": 0, "started": 0, "woken": 0}


class Outbox[T]:
    """Starts and signals workflows if your transaction commits. `Database.relay` then delivers the requests.

    Args:
        connection: The session, connection or cursor of that transaction. If it is async, await each method.
        codec: Encrypts the values in the row, so that the relay needs no key.
        middleware: As for a Client. The row keeps the trace context that it sets.
    """

    def __init__(
        self, connection: _Executor[T], *, codec: Codec | None = None, middleware: Sequence[Middleware] = ()
    ) -> None:
        self._connection, self._codec, self._middleware = connection, codec, checked(middleware)

    def _write(self, send: Callable[[Any], object]) -> T:
        send(recorder := _Recorder(self._codec, self._middleware))
        statement = ADD_TRACED_ROW if len(recorder.row) > 2 else ADD_ROW
        if sessions.session_of(self._connection) is not None:
            return cast(T, sessions.execute(self._connection, statement, recorder.row))
        if sessions.is_connection(self._connection):
            return self._connection.execute(*sessions.as_text(statement, recorder.row))
        need = "Outbox needs a session, or a connection or cursor with the `execute` of psycopg"
        if _takes_other_statements(self._connection):
            raise TypeError(_unsuitable(need, self._connection))
        try:
            return self._connection.execute(statement, recorder.row)
        except (TypeError, AttributeError) as error:
            raise TypeError(_unsuitable(need, self._connection)) from error

    def start(self, workflow: str | Callable[..., Any], /, *args: Any, **options: Any) -> T:
        """Takes the arguments of Client.start. Give the instance a `key` to find it later."""
        return self._write(lambda client: client.start(workflow, *args, **options))

    def signal[V](self, instance: Instance, name: str | SignalType[V], value: V = NO_VALUE, *, key: Any = None) -> T:
        """Takes the arguments of Client.signal."""
        return self._write(lambda client: client.signal(instance, name, value, key=key))

    def emit[V](self, name: str | EventType[V], value: V = NO_VALUE, *, key: Any = None) -> T:
        """Takes the arguments of Client.emit."""
        return self._write(lambda client: client.emit(name, value, key=key))

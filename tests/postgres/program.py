"""The worker, the relay and the producer that test_postgres.py runs. program.js does the same in JavaScript."""

import contextlib
import datetime
import os
import signal
import sys
import threading

import clusterd
import psycopg
import psycopg.rows
from clusterd.encryption import Encryption
from clusterd.postgres import AsyncDatabase, Database, Outbox

database = Database(lambda: psycopg.connect(row_factory=psycopg.rows.dict_row))
async_database = AsyncDatabase(psycopg.AsyncConnection.connect)
codec = Encryption(os.environ["KEY"]) if "KEY" in os.environ else None
worker = clusterd.Worker(clusterd.Client(codec=codec), concurrency=4)
INSERT = "INSERT INTO ledger (n) VALUES (%s) RETURNING id"
MOVE = "UPDATE account SET cents = cents + %s WHERE id = %s"


def insert(connection):
    return connection.execute(INSERT, [0]).fetchone()["id"]


def after_commit(n, has_worked):
    if has_worked and n % int(os.environ["CRASH_EVERY"]) == 1:
        os.kill(os.getpid(), signal.SIGKILL)
    if has_worked and n % 10 in (3, 4):
        raise OSError("the result is lost")


def move(n):
    worked = []

    def work(connection):
        worked.append(True)
        connection.execute(MOVE, [-n, n % 5])
        connection.execute(MOVE, [n, 5 + n % 7])
        return connection.execute(INSERT, [n]).fetchone()["id"]

    result = database.transact(work)
    after_commit(n, worked)
    return result


async def move_async(n):
    worked = []

    async def work(connection):
        worked.append(True)
        await connection.execute(MOVE, [-n, n % 5])
        await connection.execute(MOVE, [n, 5 + n % 7])
        return (await (await connection.execute(INSERT, [n])).fetchone())[0]

    result = await async_database.transact(work)
    after_commit(n, worked)
    return result


@worker.workflow
async def transfer(ctx, n: int):
    entry = await ctx.run("move", move_async if n % 4 == 0 else move, n, retries=100, backoff=0.05, backoff_max=1)
    return [entry, [await ctx.signal("note") for _ in range(2 * (n % 2))]]


@worker.workflow
async def notes(ctx):
    seen = []
    while (note := await ctx.signal("note")) != "end":
        seen.append(note)
    return seen


def exact():
    value = {"at": datetime.date(2030, 1, 2), "bytes": b"\0"}
    result = database.transact(lambda connection: insert(connection) and value)
    if clusterd.current_call().attempt == 1:
        raise OSError("the result is lost")
    return result == value


CASES = {
    "plain": lambda key: database.transact(insert, key=key),
    "exact": lambda _: exact(),
    "raises": lambda _: database.transact(lambda connection: insert(connection) / 0),
    "unstorable": lambda _: database.transact(lambda connection: insert(connection) and print),
    "twice": lambda _: [database.transact(insert), database.transact(insert)],
    "same key": lambda _: [database.transact(insert, key=key) for key in "xyx"],
    "isolation": lambda level: database.transact(
        lambda connection: connection.execute("SHOW transaction_isolation").fetchone(), isolation=level
    ),
    "commits": lambda _: database.transact(lambda connection: (insert(connection), connection.execute("COMMIT"))[0]),
    "rolls back": lambda _: database.transact(lambda connection: connection.execute("ROLLBACK") and None),
}


@worker.workflow
async def case(ctx, name: str, key=None, step: str = "step"):
    return await ctx.run(step, lambda: CASES[name](key), retries=1, backoff=0.05)


@worker.workflow
async def other(ctx, key: str):
    return await ctx.run("step", lambda: database.transact(insert, key=key))


@worker.workflow
async def private(ctx, text: str):
    return await ctx.run("keep", lambda: database.transact(lambda _: text))


def write_private(count):
    with psycopg.connect() as connection:
        Outbox(connection, codec=codec).start(private, "secret" * count, key=f"private-{count}")


def produce(first, end):
    with psycopg.connect(autocommit=True) as connection:
        outbox = Outbox(connection)
        for n in range(first, end):
            with connection.transaction():
                outbox.start(transfer, n, key=f"transfer-{n}" if n % 2 else "")
                for note in range(2 * (n % 2)):
                    outbox.signal(clusterd.Key(f"transfer-{n}"), "note", note)
            with connection.transaction(force_rollback=True):
                outbox.start(transfer, -n)


def write_notes():
    with psycopg.connect() as connection:
        outbox = Outbox(connection)
        outbox.start(notes, key="notes-é/1", signal=clusterd.Signal("note", "'%s $1"), labels={"a": "b"})
        outbox.signal(clusterd.Key("notes-é/1"), "note", "end")


def write_event():
    with psycopg.connect() as connection:
        Outbox(connection).emit("note.written", "hello", key=7)


class Traced(clusterd.Middleware):
    @contextlib.contextmanager
    def client(self, call):
        call.headers["traceparent"] = f"00-{'1' * 32}-{'2' * 16}-01"
        yield


def write_traced():
    with psycopg.connect() as connection:
        Outbox(connection, middleware=[Traced()]).start(notes, key="notes-traced")


def relay_until_input_ends():
    stop = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), stop.set())).start()
    database.relay(clusterd.Client(retry_for=3600), stop)


commands = {
    "tables": database.create_tables, "worker": worker.run, "produce": produce, "notes": write_notes,
    "private": write_private, "relay": lambda: database.relay(clusterd.Client()),
    "both": lambda: (threading.Thread(target=commands["relay"], daemon=True).start(), worker.run()),
    "stoppable": relay_until_input_ends, "traced": write_traced, "event": write_event,
    "prune": lambda seconds: print(database.prune(clusterd.Client(), seconds)),
}
commands[sys.argv[1]](*map(int, sys.argv[2:]))

"""With Django's connection, a transactional step runs its on_commit callbacks exactly if its rows commit.

It needs Django 4.2, so `tools/check django` runs it.
"""

import contextlib

import clusterd
import django
import psycopg
import pytest
from clusterd.postgres import Database
from clusterd.testing import Simulation
from django.conf import settings
from django.db import connection, transaction


@contextlib.contextmanager
def connect():
    with transaction.atomic():
        yield connection.connection


@pytest.fixture(scope="module")
def database(server):
    with psycopg.connect(host=server["PGHOST"], user="app", dbname="postgres", autocommit=True) as admin:
        admin.execute("CREATE DATABASE orm")
    settings.configure(DATABASES={"default": {
        "ENGINE": "django.db.backends.postgresql", "HOST": server["PGHOST"], "USER": "app", "NAME": "orm",
    }})
    django.setup()
    Database(connect).create_tables()
    connection.cursor().execute("CREATE TABLE payment (has_savepoint boolean)")
    yield Database(connect)
    connection.close()


@pytest.mark.parametrize("has_savepoint", [False, True])
def test_rows_and_callbacks_agree_after_a_caught_error(database, has_savepoint):
    worker, called = clusterd.Worker(), []

    def work(_):
        connection.cursor().execute("INSERT INTO payment VALUES (%s)", [has_savepoint])
        transaction.on_commit(lambda: called.append(True))
        with contextlib.suppress(ValueError), transaction.atomic(savepoint=has_savepoint):  # The ORM makes none.
            raise ValueError

    @worker.task(retries=0)
    def pay() -> None:
        database.transact(work, key=str(has_savepoint))

    for _ in range(2):
        with contextlib.nullcontext() if has_savepoint else pytest.raises(clusterd.WorkflowError, match="for rollback"):
            Simulation(worker).run(pay)
    with connection.cursor() as cursor:
        cursor.execute("SELECT count(*) FROM payment WHERE has_savepoint = %s", [has_savepoint])
        assert cursor.fetchone()[0] == len(called) == has_savepoint


def test_a_caught_error_of_the_server_commits_nothing_and_runs_no_callback(database):
    worker, called = clusterd.Worker(), []

    def work(_):
        connection.cursor().execute("CREATE TABLE failed ()")
        transaction.on_commit(lambda: called.append(True))
        with contextlib.suppress(django.db.DataError), transaction.atomic(savepoint=False):
            connection.cursor().execute("SELECT 1 / 0")

    @worker.task(retries=0)
    def divide() -> None:
        with pytest.raises(psycopg.errors.InFailedSqlTransaction):
            database.transact(work, key="divide")

    Simulation(worker).run(divide)
    assert not called and "failed" not in connection.introspection.table_names()


def test_a_mark_of_the_caller_stays_and_refuses_only_a_callback(database):
    worker = clusterd.Worker()

    @worker.task(retries=0)
    def marked() -> bool:
        with transaction.atomic():
            transaction.set_rollback(True)
            assert database.transact(lambda _: 1, key="plain") == 1
            with pytest.raises(clusterd.Error, match="would drop"):
                database.transact(lambda _: transaction.on_commit(print), key="callback")
            return transaction.get_rollback()

    assert Simulation(worker).run(marked)


def test_a_transaction_that_a_task_leaves_open_does_not_take_in_later_writes(database, monkeypatch):
    worker = clusterd.Worker()
    connection.close()
    monkeypatch.setitem(connection.settings_dict, "CONN_MAX_AGE", None)

    @worker.task(retries=0)
    def execute(statement: str) -> None:
        connection.cursor().execute(statement)

    with pytest.raises(clusterd.WorkflowError, match="left a transaction open"):
        Simulation(worker).run(execute, "BEGIN; CREATE TABLE abandoned ()")
    Simulation(worker).run(execute, "CREATE TABLE saved ()")
    connection.close()
    assert {"abandoned", "saved"} & set(connection.introspection.table_names()) == {"saved"}

"""A worker releases Django's database connections around each attempt, except those of a test's transaction."""

import asyncio

import clusterd
import pytest
from clusterd.testing import Node, Simulation
from support import until

django = pytest.importorskip("django", reason="run tools/bootstrap --python")
from asgiref.sync import sync_to_async  # noqa: E402
from django.conf import settings  # noqa: E402
from django.db import connections, transaction  # noqa: E402

worker = clusterd.Worker()
used = []


@worker.task(retries=0)
def query(alias: str) -> None:
    connections[alias].cursor().execute("SELECT 1")
    used.append(connections[alias].connection)


@worker.task(retries=0)
async def query_async(alias: str) -> None:
    await sync_to_async(query)(alias)


@worker.workflow
async def query_in_lambda(ctx, alias: str) -> None:
    await ctx.run("query", lambda: query_async(alias))


@worker.task(retries=0)
def leave_open() -> None:
    transaction.atomic("kept").__enter__()
    query("kept")


@worker.task(retries=0)
async def outlast_another() -> bool:
    await query_async("default")
    mine = used[-1]
    while used[-1] is mine:
        await asyncio.sleep(0.01)
    while is_open(used[-1]):
        await asyncio.sleep(0.01)
    return is_open(mine)


@worker.task(retries=0)
def begin(fails: bool) -> None:
    query("kept")
    connections["kept"].cursor().execute("BEGIN")
    if fails:
        raise ValueError("before the commit")


@worker.task(retries=0)
async def begin_async(fails: bool) -> None:
    await sync_to_async(begin)(fails)


def is_open(connection):
    try:
        return connection.total_changes >= 0
    except connection.ProgrammingError:
        return False


@pytest.fixture(scope="module")
def client(tmp_path_factory):
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": tmp_path_factory.mktemp("django") / "db"}
    settings.configure(DATABASES={"default": database, "kept": {**database, "CONN_MAX_AGE": None}})
    django.setup()
    with Node() as node:
        node.serve(worker)
        yield node.client


@pytest.mark.parametrize("name", ["Query", "QueryAsync", "QueryInLambda"])
def test_an_attempt_releases_its_connection_as_a_request_does(client, name):
    client.run(name, {"alias": "default"})
    assert not is_open(used[-1])
    client.run(name, {"alias": "kept"})
    assert is_open(used[-1])


def test_an_async_step_does_not_close_the_connection_of_another(client):
    used.clear()
    first = client.start(outlast_another)
    until(lambda: used)
    client.run(query_async, "default")
    assert client.wait(first)


def test_a_transaction_that_an_attempt_leaves_open_ends(client):
    with pytest.raises(clusterd.WorkflowError, match="left a transaction open"):
        Simulation(worker).run(leave_open)
    assert not is_open(used[-1])
    Simulation(worker).run(query, "kept")
    assert not connections["kept"].in_atomic_block


def test_the_transaction_of_a_test_stays(client):
    with transaction.atomic():
        Simulation(worker).run(query, "default")
        assert used[-1] is connections["default"].connection and is_open(used[-1])


@pytest.mark.parametrize("fails", [False, True])
@pytest.mark.parametrize("is_async", [False, True])
def test_a_raw_transaction_is_rolled_back_and_fails_the_attempt(client, is_async, fails):
    instance = client.start(begin_async if is_async else begin, fails)
    with pytest.raises(clusterd.WorkflowError, match="before the commit" if fails else "left a transaction open"):
        client.wait(instance)
    assert not is_open(used[-1])


@pytest.mark.parametrize("vendor", ["mysql", "unknown"])
def test_a_transaction_that_the_driver_does_not_report_stays(client, monkeypatch, caplog, vendor):
    monkeypatch.setattr("clusterd.django_connections._is_in_transaction", lambda _: None, raising=False)
    monkeypatch.setattr(connections["kept"], "vendor", vendor)
    Simulation(worker).run(begin, False)
    Simulation(worker).run(query, "kept")
    assert used[-1].in_transaction
    used[-1].rollback()
    assert ("still in a transaction" in caplog.text) == (vendor == "mysql")


def test_the_raw_transaction_of_a_test_stays(client):
    begin(False)
    Simulation(worker).run(query, "kept")
    assert used[-1].in_transaction
    used[-1].rollback()

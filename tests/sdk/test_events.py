"""Events reach failed instances and rolled-back code, and `limit_by` either finds its member or says why it cannot."""

from __future__ import annotations  # A program may still have this import, which turns its annotations into text.

import contextlib
import dataclasses
import datetime
import threading
import time
from typing import Any, Iterator

import clusterd
import pydantic
import pytest
from clusterd import Client, Context
from clusterd.testing import Node
from support import SLOWNESS, until

worker = clusterd.Worker()
outages: set[str] = set()


def send_mail(key: str) -> None:
    if key in outages:
        raise OSError("the mail server is down")


@worker.workflow
async def order(ctx: Context, key: str, count: int) -> Any:
    first = ctx.event("paid", str | datetime.date | int | list[Any], key=key)
    await ctx.run("mail", send_mail, key, retries=0)
    got: list[Any] = [await first]
    for _ in range(count - 1):
        try:
            got.append(await ctx.event("paid", key=key))
        except clusterd.StepError as error:
            got.append(error.cause)
    return [each[0] if isinstance(each, list) else each.year if isinstance(each, datetime.date) else each
            for each in got]


async def idle(ctx: Context, key: Any = None, value: Any = None) -> None:
    await ctx.signal("end")


@pytest.fixture(scope="module")
def node() -> Iterator[Node]:
    with Node() as node:
        node.serve(worker)
        yield node


@pytest.fixture
def client(node: Node) -> Client:
    return node.client


def declare(client: Client, name: str, function: Any = idle, **rules: Any) -> int:
    (program := clusterd.Worker(client)).workflow(name, **rules)(function)
    return int(program.register()[0]["version"])


def failed_order(client: Client, name: str, count: int = 1, **options: Any) -> int:
    outages.add(name)
    instance = client.start("Order", {"key": name, "count": count}, **options)
    until(lambda: client.instance(instance)["state"] == "failed")
    outages.remove(name)
    return instance


def resume(client: Client, instance: int, action: str) -> int:
    if action == "fork":
        return client.fork(instance)
    client.retry(instance)
    return instance


@pytest.mark.parametrize("action", ["retry", "fork"])
def test_a_failed_instance_keeps_events_with_their_types(client: Client, action: str) -> None:
    instance, day = failed_order(client, action, 2), datetime.date(2030, 1, 2)
    assert [client.emit("paid", value, key=action) for value in (day, 2)] == [(0, 0)] * 2
    assert client.wait(resume(client, instance, action), 10 * SLOWNESS) == [2030, 2]


@pytest.mark.parametrize("action", ["retry", "fork"])
def test_a_failed_instance_misses_no_event(client: Client, action: str) -> None:
    instance = failed_order(client, key := f"full {action}", 9)
    for n in range(10):
        client.emit("paid", [n, "x" * 1_000_000], key=key)
    assert client.wait(resume(client, instance, action), 10 * SLOWNESS) == [*range(9)]


def test_a_failed_instance_gets_no_copy_of_an_event(client: Client) -> None:
    instance = failed_order(client, "gone")
    client.emit("paid", key="gone")
    assert client.sql("SELECT 1 FROM signal WHERE instance = ?1", instance) == []


def test_a_retry_takes_back_its_key_although_it_has_kept_an_event(client: Client) -> None:
    instance = failed_order(client, "keyed", key="mine")
    client.terminate(client.start("Order", {"key": "other", "count": 1}, key="mine", reuse_key=True))
    client.emit("paid", 1, key="keyed")
    client.retry(instance)
    assert client.wait(clusterd.Key("mine"), 10 * SLOWNESS) == [1]


def test_the_rules_are_those_of_the_code_that_was_declared_last(client: Client) -> None:
    def started_after(**rules: Any) -> list[int]:
        return [declare(client, "Shift", **rules), client.emit("early").started, client.emit("late").started]

    assert [started_after(), started_after(on="early"), started_after(on="late")] == [[1, 0, 0], [2, 1, 0], [3, 0, 1]]
    assert [started_after(on="early"), started_after(on="early"), started_after()] == [[4, 1, 0], [4, 1, 0], [5, 0, 0]]
    for concurrency in 1, 2, 1:
        declare(client, "Shift", concurrency=concurrency)
    assert [client.instance(each)["phase"] for each in client.start_many("Shift", [{}] * 2)] == [None, "queued"]


def test_a_restarted_worker_of_an_earlier_deployment_takes_nothing_back(
    client: Client, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture,
) -> None:
    def started_after(run: int, event: str, *others: str) -> list[int]:
        monkeypatch.setenv("CLUSTERD_DECLARE_AS", f"shop@{run}")
        program = clusterd.Worker(client)
        for name in "Rolling", *others:
            program.workflow(name, on=event)(idle)
        return [program.register()[0]["version"], client.emit("old").started, client.emit("new").started]

    assert [started_after(1, "old"), started_after(2, "old")] == [[1, 1, 0]] * 2
    assert started_after(3, "new", "Added") == [2, 0, 2]
    assert [started_after(2, "old"), started_after(1, "old")] == [[1, 0, 2]] * 2
    assert "shop@2 is not the latest deployment" in caplog.text
    assert started_after(4, "old") == [3, 1, 0]  # A rollback is a new deployment.
    monkeypatch.setenv("CLUSTERD_DECLARE_NEWEST", "1")
    assert started_after(3, "new", "Added") == [4, 0, 2]
    monkeypatch.delenv("CLUSTERD_DECLARE_NEWEST")
    assert [started_after(4, "old"), started_after(3, "new", "Added")] == [[3, 0, 2], [4, 0, 2]]


@contextlib.contextmanager
def running(client: Client, name: str, event: str) -> Iterator[None]:
    def count() -> int:
        return sum(name in each["processes"] for each in client.transport.request("GET", "/v1/workers")["items"])

    (program := clusterd.Worker(client)).workflow(name, on=event)(idle)
    before, thread = count(), threading.Thread(target=program.run)
    thread.start()
    try:
        until(lambda: count() > before)
        yield
    finally:
        program.stop()
        thread.join()


def test_earlier_rules_wait_for_the_workers_that_have_the_newest_ones(
    client: Client, caplog: pytest.LogCaptureFixture,
) -> None:
    with running(client, "Mixed", "mixed.old"):
        pass
    with contextlib.ExitStack() as newer:
        newer.enter_context(running(client, "Mixed", "mixed.new"))
        with running(client, "Mixed", "mixed.old"):
            assert [client.emit("mixed.old").started, client.emit("mixed.new").started] == [0, 1]
            assert "Mixed keeps the start rules of version 2" in caplog.text
            newer.close()
            until(lambda: client.emit("mixed.old").started == 1)
            assert client.emit("mixed.new").started == 0


def test_a_running_worker_answers_earlier_rules_that_did_not_wait(client: Client) -> None:
    """They do not wait here because no worker has version 3. The same happens while a worker is disconnected."""
    declare(client, "Absent", on="absent.old")
    with running(client, "Absent", "absent.new"):
        assert [declare(client, "Absent", on=event) for event in ("absent.other", "absent.old")] == [3, 4]
        until(lambda: client.emit("absent.new").started == 1)


def test_later_rules_do_not_wait_for_earlier_ones(client: Client) -> None:
    assert [declare(client, "Ranked", on=event) for event in ("ranked.old", "ranked.new")] == [1, 2]
    with running(client, "Ranked", "ranked.old"), running(client, "Ranked", "ranked.new"):
        assert [client.emit("ranked.old").started, client.emit("ranked.new").started] == [0, 1]


def test_a_new_leader_restores_no_rules_before_it_knows_the_workers() -> None:
    began = time.monotonic()
    with Node() as node:
        assert [declare(node.client, "Early", on=event) for event in ("a", "b", "a")] == [1, 2, 3]
        assert time.monotonic() - began >= 3


def test_older_code_with_the_same_rules_does_not_replace_newer_code(client: Client) -> None:
    async def newer(ctx: Context, event: str) -> None:
        pass

    assert [declare(client, "Steady", each, on="steady") for each in (idle, newer, idle)] == [1, 2, 1]


@dataclasses.dataclass
class Plan:
    tenant: str = "free"


class Invoice(pydantic.BaseModel):
    tenant_id: str = pydantic.Field(alias="tenantId")
    region: str = "eu"
    plan: Plan


async def bill(ctx: Context, value: Invoice, key: Plan | None = None) -> None:
    pass


@pytest.mark.parametrize("path, message", [
    ("value.tenant_id", "Invoice has no member 'tenant_id' in JSON; its members are tenantId, region, plan"),
    ("key.tenat", "Plan has no member 'tenat'"),
    ("value.tenantId.first", "str has no member 'first'"),
    ("value.region", "cannot see the default of Invoice.region"),
    ("value.plan.tenant", "cannot see the default of Plan.tenant"),
])
def test_a_path_that_the_cluster_cannot_follow_is_refused(client: Client, path: str, message: str) -> None:
    with pytest.raises(TypeError, match=message):
        declare(client, "Bill", bill, limit_by=path, concurrency=1)


@pytest.mark.parametrize("path, queue", [("value.tenantId", "Bill[a]"), ("key.tenant", "Bill[free]")])
def test_a_path_reads_an_alias_and_the_default_of_a_dataclass(client: Client, path: str, queue: str) -> None:
    declare(client, "Bill", bill, on="billed", limit_by=path, concurrency=1)
    client.emit("billed", Invoice(tenantId="a", plan=Plan()), key={})
    assert next(client.instances(workflow="Bill"))["queue"] == queue


def test_an_instance_without_its_value_of_limit_by_cannot_run_outside_the_limits(client: Client) -> None:
    declare(client, "Large", on="large", limit_by="value.tenant", concurrency=1)
    client.emit("large", {"tenant": "a", "text": "x" * 1_100_000}, key="a")
    [failed] = client.instances(workflow="Large")
    assert "is encrypted or larger than the setting value_max" in failed["error"]
    for action in client.retry, client.fork:
        with pytest.raises(clusterd.APIError, match="outside the limits"):
            action(failed["id"])
    declare(client, "Large", on="large", limit_by="key", concurrency=1)
    assert client.instance(client.fork(failed["id"]))["queue"] == "Large[a]"


def test_a_task_cancels_a_queued_instance_on_an_event(node: Node, client: Client) -> None:
    canceller = clusterd.Worker()

    @canceller.task(on="export.cancelled")
    def cancel_export(key: str) -> None:
        for state in "running", "paused":
            for row in client.instances(workflow="Export", state=state):
                if row["args"]["key"] == key:
                    client.cancel(row["id"])

    node.serve(canceller)
    declare(client, "Export", on="export.wanted", concurrency=1)
    for key in "ab":
        client.emit("export.wanted", key=key)
    queued, running = client.instances(workflow="Export")
    assert queued["phase"] == "queued"
    client.emit("export.cancelled", key="b")
    until(lambda: client.instance(queued["id"])["state"] == "cancelled")
    assert client.instance(running["id"])["state"] == "running"

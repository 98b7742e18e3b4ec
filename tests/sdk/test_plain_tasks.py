"""Plain tasks, starting many instances in one call, and debouncing."""

from __future__ import annotations  # A program may still have this import, which turns its annotations into text.

import contextlib
import dataclasses
import threading
from typing import Any, Iterator

import clusterd
import pytest
from clusterd.postgres import Database, Outbox
from clusterd.testing import Node, Simulation
from support import until

HOUR = 3600
worker = clusterd.Worker()
gates: dict[str, threading.Event] = {}
done: list[Any] = []


@dataclasses.dataclass
class Sum:
    value: int


class Declined(Exception):
    details = {"code": 51}


@worker.task
async def add(a: int, b: int = 1) -> Sum:
    return Sum(a + b)


@worker.task(retries=1, backoff=0.001)
def pay() -> int:
    if clusterd.current_call().attempt <= 2:
        raise Declined("no funds")
    return clusterd.current_call().attempt


@worker.task(concurrency=1, limit_by="gate")
def index(gate: str, text: str) -> str:
    call = clusterd.current_call()
    until(lambda: gate not in gates or gates[gate].is_set() or call.cancelled.is_set())
    done.append((gate, text))
    return text


@worker.workflow
async def both(ctx: clusterd.Context) -> int:
    return (await ctx.call(add, 1)).value + (await ctx.start(add, 10, delay=0.001)).value


@pytest.fixture(scope="module")
def client() -> Iterator[clusterd.Client]:
    with Node() as node:
        node.serve(worker)
        yield node.client
        for gate in gates.values():
            gate.set()


def state_of_call(client: clusterd.Client, instance: int) -> str | None:
    return next((call["state"] for call in client.calls(instance)), None)


def test_a_task_is_an_instance_of_one_step(client: clusterd.Client) -> None:
    assert client.run(add, 2, key="one", labels={"a": "b"}, queue="q", delay=0.001, priority=3, deadline=HOUR) == Sum(3)
    [call] = client.calls(clusterd.Key("one"))
    assert (call["process"], call["args"], call["result"]) == ("Add", {"a": 2, "b": 1}, {"value": 3})
    assert client.count(workflow="Add", labels={"a": "b"}) == 1
    assert client.wait(client.fork(clusterd.Key("one"))) == {"value": 3}
    assert client.run(both) == Simulation().run(both) == 13
    assert Simulation().run(add, 2) == Sum(3)
    with pytest.raises(clusterd.APIError, match="signal"):
        client.start(add, 1, key="signalled", signal=clusterd.Signal("go"))


def test_a_failed_task_has_its_error_and_can_be_retried(client: clusterd.Client) -> None:
    for run in lambda: client.run(pay, key="pay"), lambda: Simulation().run(pay):
        with pytest.raises(clusterd.WorkflowError) as caught:
            run()
        assert (caught.value.type, caught.value.message, caught.value.details) == ("Declined", "no funds", {"code": 51})
    client.retry(clusterd.Key("pay"))
    assert client.wait(clusterd.Key("pay")) == 3


def test_limits_apply_and_a_cancellation_ends_a_task_at_once(client: clusterd.Client) -> None:
    gates["limit"] = threading.Event()
    first, second = client.start_many(index, [{"gate": "limit", "text": text} for text in "ab"])
    until(lambda: state_of_call(client, first) == "running")
    assert [each["reason"] for each in client.waiting(second)] == ["concurrency"]
    client.cancel(first)
    assert client.instance(first)["state"] == "cancelled"
    gates["limit"].set()
    assert client.wait(second) == "b"


def test_limits_end_when_a_name_changes_its_kind() -> None:
    as_task, as_workflow, as_task_again = clusterd.Worker(), clusterd.Worker(), clusterd.Worker()

    def report() -> str:
        return "task"

    @as_workflow.workflow("Report")
    async def function(ctx: clusterd.Context) -> str:
        await ctx.signal("go")
        return await ctx.run("send", lambda: "workflow", rate="1/h")

    as_task.task(rate="1/h")(report)
    as_task_again.task(rate="1/2h")(report)
    with Node() as node:
        client = node.client

        def reasons(instance: int) -> list[str]:
            return [each["reason"] for each in client.waiting(instance)]

        node.serve(as_task)
        assert client.run("Report", timeout=60) == "task"
        held = client.start("Report")
        until(lambda: reasons(held) == ["rate"])
        node.serve(as_workflow)
        assert client.wait(held, 60) == "task"
        first, second = client.start("Report"), client.start("Report")
        until(lambda: reasons(first) == reasons(second) == ["signal"])
        node.serve(as_task_again)
        _, held = client.start("Report"), client.start("Report")
        until(lambda: reasons(held) == ["rate"])
        client.signal(first, "go")
        assert client.wait(first, 60) == "workflow"
        client.signal(second, "go")
        until(lambda: reasons(second) == ["rate"])


def test_a_task_can_have_a_schedule() -> None:
    scheduled = clusterd.Worker()

    @scheduled.task(schedule="@every 1s")
    def tick(scheduled: str) -> str:
        return scheduled

    with Node() as node:
        node.serve(scheduled)
        assert until(lambda: next(node.client.instances(state="completed"), None))["result"].endswith("Z")


def test_start_many_starts_each_once_and_in_order(client: clusterd.Client) -> None:
    arguments, keys = [{"a": n} for n in range(1100)], [f"many-{n}" for n in range(1100)]
    ids = client.start_many(add, arguments, keys=keys, labels={"batch": "1"})
    assert ids == sorted(set(ids)) == client.start_many(add, arguments, keys=keys)
    until(lambda: client.count(labels={"batch": "1"}, state="completed") == 1100)
    assert {row["id"]: row["result"] for row in client.instances(labels={"batch": "1"})} == {
        each: {"value": n + 1} for n, each in enumerate(ids)
    }
    assert client.start_many(add, []) == []
    with pytest.raises(clusterd.APIError, match="1 starts were refused.*different arguments") as caught:
        client.start_many(add, [{"a": -1}, {"a": 1}], keys=keys[:2])
    assert caught.value.ids == [None, ids[1]]


def test_start_many_divides_large_arguments(client: clusterd.Client) -> None:
    assert len(client.start_many(index, [{"gate": "large", "text": "x" * 900_000}] * 4, delay=HOUR)) == 4


def test_an_invalid_start_refuses_its_whole_request(client: clusterd.Client) -> None:
    before = client.count()
    with pytest.raises(clusterd.APIError, match="index 1") as caught:
        client.start_many("Add", [{"a": 1}, {"a": "one"}])
    assert (caught.value.ids, client.count()) == ([], before)


def test_start_many_keeps_to_the_scope_of_a_token(client: clusterd.Client) -> None:
    token = client.transport.write("POST", "/v1/tokens", b'{"name":"shop","role":"app","workflows":"Add"}')["token"]
    client.start(pay, key="add-taken", delay=HOUR)
    with clusterd.Client(client.transport.node.url, token) as scoped:
        assert len(scoped.start_many(add, [{"a": 1}], keys=["add-1"])) == 1
        for task, key in (add, "other"), (add, "add-taken"), ("Index", "index-1"):
            with pytest.raises(clusterd.APIError, match="permission denied"):
                scoped.start_many(task, [{"a": 1}], keys=[key], reuse_key=True)


def test_a_debounce_replaces_the_arguments_and_delays_again_up_to_a_maximum(client: clusterd.Client) -> None:
    def start(text: str, debounce: float, **options: Any) -> dict[str, Any]:
        return client.instance(client.start(index, "delayed", text, key="delayed", debounce=debounce, **options))

    first = start("a", HOUR, deadline=60)
    assert (first["phase"], first["due_ms"] - first["started_ms"]) == ("delayed", HOUR * 1000)
    second = start("b", 2 * HOUR)
    assert (second["id"], second["args"]["text"]) == (first["id"], "b")
    assert second["due_ms"] >= first["due_ms"] + HOUR * 1000 and second["deadline_ms"] == second["due_ms"] + 60_000
    until(lambda: start("c", HOUR)["due_ms"] > first["due_ms"])
    assert start("d", HOUR, debounce_max=HOUR)["due_ms"] == first["due_ms"]
    with pytest.raises(clusterd.APIError, match="another queue"):
        start("e", HOUR, queue="other")
    assert client.instance(first["id"])["args"]["text"] == "d"
    assert client.run(index, "delayed", "f", key="delayed", debounce=0.001) == "f"
    assert [text for gate, text in done if gate == "delayed"] == ["f"]
    assert start("g", HOUR)["id"] > first["id"]


def test_a_debounce_runs_after_the_instance_that_has_begun(client: clusterd.Client) -> None:
    gates["begun"] = threading.Event()
    running = client.start(index, "begun", "a", key="begun", debounce=0.001)
    until(lambda: state_of_call(client, running) == "running")
    cancelled = client.start(index, "next", "b", key="begun", debounce=HOUR)
    assert client.instance(clusterd.Key("begun"))["id"] == cancelled != running
    client.cancel(cancelled)
    waiting = client.start(index, "next", "c", key="begun", debounce=0.001)
    until(lambda: client.instance(waiting)["phase"] == "queued")
    assert client.start(index, "next", "d", key="begun", debounce=HOUR) == waiting
    gates["begun"].set()
    assert client.wait(waiting) == "d"
    assert [text for gate, text in done if gate in ("begun", "next")] == ["a", "d"]


@pytest.mark.parametrize("options, message", [
    ({"debounce": 1}, "needs a key"),
    ({"key": "k", "debounce": 0}, "longer than 0"),
    ({"key": "k", "debounce": 1, "delay": 1}, "cannot have"),
    ({"key": "k", "debounce": 2, "debounce_max": 1}, "maximum"),
    ({"key": "k", "debounce_max": 1}, "maximum"),
])
def test_options_that_do_not_fit_a_debounce(client: clusterd.Client, options: dict[str, Any], message: str) -> None:
    with pytest.raises(clusterd.APIError, match=message):
        client.start(add, 1, **options)


def test_an_argument_that_is_passed_as_an_option(client: clusterd.Client) -> None:
    with pytest.raises(TypeError, match='no option a; .* named={"a": '):
        client.start(add, a=1)


@worker.workflow
async def holds_queue(ctx: clusterd.Context) -> None:
    await ctx.signal("never")


@worker.workflow
async def awaits_queued_child(ctx: clusterd.Context) -> None:
    await ctx.start(holds_queue, queue="bulk")


def test_a_bulk_cancellation_takes_no_queued_child_before_its_parent() -> None:
    with Node() as node:
        node.serve(worker)
        client = node.client
        holder, queued = (client.start(holds_queue, queue="bulk") for _ in range(2))
        parent = client.start(awaits_queued_child)
        until(lambda: len(list(client.instances(queue="bulk"))) == 3)
        pages = [client.transport.request("POST", "/v1/bulk/cancel?state=running")]
        while pages[-1]["next"] is not None:
            pages.append(client.transport.request("POST", f"/v1/bulk/cancel?state=running&after={pages[-1]['next']}"))
        done = [one["id"] for page in pages for one in page["done"]]
        # The parent's cancellation may reach the child first.
        assert done in ([queued, parent, holder], [queued, parent, parent + 1, holder])


@pytest.mark.parametrize("kind", ["task", "step", "workflow", "process"])
def test_a_decorator_takes_the_name_as_a_keyword(kind: str) -> None:
    async def send(ctx: Any) -> None:
        pass

    decorator = getattr(own := clusterd.Worker(), kind)
    decorator(name="Mail")(send)
    decorator(send, name="Post")
    assert list(own.definitions) == ["Mail", "Post"]
    with pytest.raises(TypeError, match="two names"):
        decorator("One", name="Other")


def test_an_unknown_setting_is_reported_for_the_decorator() -> None:
    with pytest.raises(TypeError, match="a task has no setting 'retry'; it takes .*retries"):
        clusterd.Worker().task(retry=1)


@pytest.mark.parametrize("module", ["sqlalchemy.orm.session", "asyncpg.connection", "unknown"])
def test_a_connection_of_another_library_is_refused_with_advice(module: str) -> None:
    other, own = type("Other", (), {"__module__": module, "execute": lambda self: None})(), clusterd.Worker()
    for each in other, object():
        with pytest.raises(TypeError, match="psycopg.*driver_connection"):
            Outbox(each).start("Pay", {})

    @own.task(retries=0)
    def pay(index: int) -> None:
        Database([other, lambda: other, lambda: contextlib.nullcontext(other)][index]).transact(print)

    for index in range(3):
        with pytest.raises(clusterd.WorkflowError, match=f"psycopg.*{module}.Other"):
            Simulation(own).run(pay, index)


def test_limit_by_needs_a_limit_and_a_parameter() -> None:
    def sync(tenant: str) -> None:
        pass

    with pytest.raises(TypeError, match="limit_by of Sync needs `rate` or `concurrency`"):
        clusterd.Worker().task(limit_by="tenant")(sync)
    with pytest.raises(TypeError, match="one of its parameters, but is 'user.id'"):
        clusterd.Worker().step(limit_by="user.id", concurrency=1)(sync)

"""A wait gets the same events on a node and in a simulation. A client lists events, and a test node skips time."""

import asyncio
import dataclasses
import datetime
import os
from typing import Any, Iterator

import clusterd
import pytest
from clusterd import Context
from clusterd.encryption import Encryption
from clusterd.testing import Node, Simulation
from support import SLOWNESS, until

DAY, HOUR = datetime.date(2030, 1, 5), 3600

worker = clusterd.Worker(cache=0)  # Every activation is then a replay.


def event(ctx: Context, name: str = "a", **options: Any) -> Any:
    return ctx.event(name, key=ctx.instance, timeout=HOUR, **options)


async def emit(ctx: Context, *values: Any, name: str = "a") -> None:
    for value in values:
        await ctx.emit(name, value, key=ctx.instance)


async def rest(ctx: Context) -> list[Any]:
    try:
        return [await event(ctx), *await rest(ctx)]
    except TimeoutError:
        return []


@worker.workflow
async def together(ctx: Context) -> Any:
    await emit(ctx, 1, 2)
    return [await asyncio.gather(event(ctx), event(ctx)), await rest(ctx)]


@worker.workflow
async def racing(ctx: Context) -> Any:
    await emit(ctx, 1, name="b")
    await emit(ctx, 2)
    return [await ctx.race(event(ctx), event(ctx, "b")), await rest(ctx)]


@worker.workflow
async def fresh(ctx: Context) -> Any:
    await emit(ctx, 1, 2)
    await ctx.sleep(1)
    with pytest.raises(TimeoutError):
        await event(ctx, since=ctx.now())
    await emit(ctx, 3)
    return await rest(ctx)


@worker.workflow
async def misfit(ctx: Context) -> Any:
    wait = event(ctx, type=int)
    await emit(ctx, "no number", 2)
    return [await wait, await rest(ctx)]


@worker.workflow
async def restarted(ctx: Context, restarts: bool = True) -> Any:
    if restarts:
        await emit(ctx, 1)
        ctx.restart(False)
    return await rest(ctx)


@worker.workflow
async def late(ctx: Context) -> Any:
    await ctx.sleep(HOUR)
    return await rest(ctx)


@worker.workflow(on="own")
async def own(ctx: Context) -> Any:
    return await ctx.event("own")


charges: list[str] = []  # These are the orders for which a charge has begun.
declined: set[str] = set()


def charge_card(order: str) -> str:
    charges.append(order)
    if order in declined:
        raise clusterd.NonRetryableError("declined")
    return "charged"


@worker.task
def charge(order: str) -> str:
    return charge_card(order)


@worker.workflow
async def payment(ctx: Context, order: str) -> str:
    return await ctx.run("charge", charge_card, order)


async def pay(ctx: Context, order: str, how: str) -> Any:
    if how == "run":
        return await ctx.run("charge", charge_card, order)
    return await (ctx.call(charge, order) if how == "call" else ctx.start(payment, order))


@worker.workflow
async def cancellable(ctx: Context, order: str, how: str) -> Any:
    return await ctx.race(ctx.event("cancelled", key=order), pay(ctx, order, how))


@worker.workflow
async def heedless(ctx: Context, order: str, how: str) -> Any:
    return await asyncio.gather(ctx.event("cancelled", key=order), pay(ctx, order, how))


@dataclasses.dataclass
class User:
    id: str


@worker.workflow(on="joined")
async def greet(ctx: Context, value: list[User] | None) -> None:
    pass


@worker.workflow(on="mistaken")
async def mistaken(ctx: Context, event: dict[str, Any]) -> None:
    pass


@worker.workflow(on="mistaken")
async def mistyped(ctx: Context, event: User) -> None:
    pass


@worker.workflow
async def edit(ctx: Context, text: str) -> Any:
    return await rest(ctx)


@worker.workflow
async def dated(ctx: Context, day: datetime.date) -> Any:
    return await rest(ctx)


@worker.task
def report(args: dict[str, str | datetime.date]) -> bool:
    return bool(args == {"day": DAY})


@worker.workflow(on_failure=report)
async def failing(ctx: Context, day: Any) -> None:
    raise ValueError("as asked")


@worker.workflow(debounce=HOUR)
async def daily(ctx: Context, days: int) -> int:
    for _ in range(days):
        await ctx.run("work", lambda: asyncio.sleep(0.03), timeout=60, retries=0)
        await ctx.sleep(24 * HOUR)
    return days


@pytest.fixture(scope="module")
def node() -> Iterator[Node]:
    with Node() as node:
        node.serve(worker)
        yield node


@pytest.fixture(params=["node", "simulation"])
def test(request: pytest.FixtureRequest) -> Any:
    return request.getfixturevalue("node") if request.param == "node" else Simulation(worker)


@pytest.mark.parametrize("function, expected", [
    (together, [[1, 1], [2]]), (racing, [1, [2]]), (fresh, [3]), (misfit, [2, []]), (restarted, [1]),
])
def test_a_wait_gets_the_oldest_event_that_its_instance_has_not_had(test: Any, function: Any, expected: Any) -> None:
    instance = test.client.start(function)
    test.advance(3 * HOUR)
    assert test.client.wait(instance, 10 * SLOWNESS) == expected
    if function is misfit and isinstance(test, Node):
        assert "signal_unhandled" in [each["kind"] for each in test.client.history(instance)]


def test_an_event_during_a_delay_counts(test: Any) -> None:
    instance = test.client.start(late, delay=HOUR)
    test.client.emit("a", 1, key=instance)
    test.advance(4 * HOUR)
    assert test.client.wait(instance, 10 * SLOWNESS) == [1]


def test_waits_count_from_the_last_merged_start(test: Any) -> None:
    for value in 1, 2:
        instance = test.client.start(edit, str(value), key="edit", debounce=HOUR)
        test.client.emit("a", value, key=instance)
    test.advance(3 * HOUR)
    assert test.client.wait(instance, 10 * SLOWNESS) == [2]


def test_a_rejected_start_does_not_hide_events(node: Node) -> None:
    for value, day in enumerate([DAY.isoformat()] * 2 + ["no day"]):
        instance = node.client.start("Dated", {"day": day}, key="dated", debounce=HOUR)
        node.client.emit("a", value, key=instance)
    node.advance(3 * HOUR)
    assert node.client.wait(instance, 10 * SLOWNESS) == [1, 2]


@pytest.mark.parametrize("how", ["run", "call", "child"])
def test_no_step_begins_before_an_earlier_event_is_handled(test: Any, how: str) -> None:
    charges.clear()
    orders = {f"cancelled {how}": cancellable, f"ignored {how}": heedless, f"wanted {how}": cancellable}
    instances = [test.client.start(function, order, how, delay=HOUR) for order, function in orders.items()]
    for order in list(orders)[:2]:
        test.client.emit("cancelled", "no", key=order)
    test.advance(HOUR + 1)
    assert [test.client.wait(each, 10 * SLOWNESS) for each in instances] == ["no", ["no", "charged"], "charged"]
    assert sorted(charges) == list(orders)[1:]


@pytest.mark.parametrize("how", ["run", "call", "child"])
@pytest.mark.parametrize("repair", ["retry", "fork"])
@pytest.mark.parametrize("function", [cancellable, heedless])
def test_a_repair_handles_an_event_before_it_repeats_a_step(node: Node, function: Any, repair: str, how: str) -> None:
    client, order = node.client, os.urandom(8).hex()
    declined.add(order)
    instance = client.start(function, order, how)
    with pytest.raises(clusterd.WorkflowError, match="declined"):
        client.wait(instance, 10 * SLOWNESS)
    declined.remove(order)
    client.emit("cancelled", "no", key=order)
    if repair == "retry":
        client.retry(instance)
    result = client.wait(client.fork(instance) if repair == "fork" else instance, 10 * SLOWNESS)
    node.advance()
    assert (result, charges.count(order)) == (("no", 1) if function is cancellable else (["no", "charged"], 2))


def test_a_large_value_is_listed(node: Node) -> None:
    value = {"text": "x" * 1_100_000}
    node.client.emit("large", value)
    assert next(node.client.emitted("large"))["value"] == value


def test_an_added_field_fails_a_subscriber_and_the_event_is_listed(test: Any) -> None:
    before = test.client.start(racing)
    test.client.emit("joined", [{"id": "1", "plan": "pro"}], key=1)
    test.client.emit("joined", [{"id": "2"}], key=2)
    with pytest.raises(clusterd.WorkflowError, match='unknown member "plan"'):
        test.client.wait(before + 1, 10 * SLOWNESS)
    test.client.wait(before + 2, 10 * SLOWNESS)
    assert [each["key"] for each in test.client.emitted("joined")] == [2, 1]
    assert [each["value"] for each in test.client.emitted("joined", key=2.0)] == [[{"id": "2"}]]


def test_a_parameter_event_of_another_type_points_to_value(test: Any) -> None:
    before = test.client.start(late)
    test.client.emit("mistaken", {"id": "1"})
    for subscriber in before + 1, before + 2:
        with pytest.raises(clusterd.WorkflowError, match="its payload is in `value`"):
            test.client.wait(subscriber, 10 * SLOWNESS)


def test_a_simulation_says_how_to_end_a_wait() -> None:
    with pytest.raises(clusterd.Error, match=r"waits for: event own \(send it with client.emit\)$"):
        Simulation().run(own)


def test_the_starting_event_counts_as_had(test: Any) -> None:
    before = test.client.start(late)
    test.client.emit("own", 1)
    test.client.emit("own", 2)
    assert test.client.wait(before + 1, 10 * SLOWNESS) == 2


def test_a_failure_handler_gets_the_types_of_the_arguments(test: Any) -> None:
    instance = test.client.start(failing, DAY)
    test.advance()
    assert test.client.wait(instance + 1, 10 * SLOWNESS) is True


def test_a_node_skips_no_further_than_asked_and_interrupts_no_step(node: Node) -> None:
    [instance] = {node.client.start(daily, days) for days in (1, 3)}
    node.advance(HOUR - 60)
    assert node.client.instance(instance)["phase"] == "delayed"
    node.advance(60 + 3 * 24 * HOUR)
    assert node.client.instance(instance)["result"] == 3
    assert {each["attempts"] for each in node.client.calls(instance) if each["process"] == "work"} == {1}


def test_an_expired_event_fails_the_wait_and_names_since(node: Node) -> None:
    instance = node.client.start(late, delay=1000 * HOUR)
    node.client.emit("a", 1, key=instance)
    for _ in range(25):  # Retention does not count the 16 longest jumps of the clock.
        node.advance(36 * HOUR)
    until(lambda: next(node.client.emitted("a", key=instance))["state"] == "expired")
    node.advance(102 * HOUR)
    with pytest.raises(clusterd.WorkflowError, match="`since`"):
        node.client.wait(instance, 10 * SLOWNESS)


def test_a_cluster_without_the_log_gets_no_beginning() -> None:
    async def wait(ctx: Context, has_since: bool) -> Any:
        ctx._execution.origin["cluster_version"] = 12
        return sorted(ctx.event("a", since=ctx.now() if has_since else None).members)

    assert Simulation().run(wait, False) == []
    with pytest.raises(clusterd.NondeterminismError, match="cannot take `since`"):
        Simulation().run(wait, True)


def test_a_client_lists_events_and_emits_one_again() -> None:
    with Node(codec=Encryption(os.urandom(32))) as node:
        client, key = node.client, {"shop": "é", "item": 1}
        client.emit("listed", DAY, key=key)
        client.emit("listed", 2)
        [first] = client.emitted("listed", key=key)
        client.emit_again("listed", first["id"])
        events = client.emitted(clusterd.EventType("listed", datetime.date))
        assert [(each["key"], each["value"]) for each in events] == [(key, DAY), (None, 2), (key, DAY)]
        time = datetime.datetime.fromtimestamp(first["time_ms"] / 1000, datetime.UTC)
        assert [len(list(client.emitted(**{bound: time}))) for bound in ("since", "until")] == [3, 0]

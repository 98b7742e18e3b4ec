"""Typed handles and failure handlers work alike on a node and in a simulation, which ignores no start rule."""

import dataclasses
import datetime
from typing import Any, TypedDict
from unittest import mock

import clusterd
import pytest
from clusterd import Client, Context
from clusterd.testing import Node, Simulation

DAY = datetime.date(2030, 1, 5)


@dataclasses.dataclass
class Order:
    day: datetime.date


class ShipArguments(TypedDict):
    value: Order


worker = clusterd.Worker()
paid, sent = clusterd.EventType("handles.paid", Order), clusterd.EventType("handles.sent", Order)
add, done = clusterd.SignalType("add", datetime.date), clusterd.SignalType("done", None)


@worker.task(retries=0, on_failure="Page")
def page(args: ShipArguments | None, workflow: str, instance: int, key: str | None, error: str) -> Any:
    return [args and args["value"].day == DAY, workflow, instance, key, error.startswith("ValueError: no stock")]


@worker.workflow(on=paid, on_failure=page)
async def ship(ctx: Context, value: Order) -> None:
    raise ValueError("no stock")


@worker.workflow
async def gather(ctx: Context) -> Any:
    event = ctx.event(sent)
    await ctx.emit(sent, Order(await ctx.signal(add)))
    await ctx.send(ctx.instance, add, DAY)
    await ctx.link(done)
    return [await event == Order(DAY), await ctx.signals(add, max=1) == [DAY], await ctx.signal(done)]


def use_handles(client: Client) -> None:
    assert client.emit(paid, Order(DAY)) == (1, 0)
    with pytest.raises(clusterd.WorkflowError, match="no stock"):
        client.wait(1)
    assert client.wait(2) == [True, "Ship", 1, None, True]
    assert client.instance(2)["labels"] == {"clusterd/failure-of": "1"}
    instance = client.start(gather, key="a", signal=add(DAY))
    client.signal(instance, done)
    assert client.wait(instance) == [True, True, None]


def test_a_node_and_a_simulation_without_a_worker_agree() -> None:
    with Node() as node:
        node.serve(worker)
        use_handles(node.client)
    with Simulation() as test:
        use_handles(test.client)


def test_a_handle_in_the_wrong_place_is_refused() -> None:
    with pytest.raises(TypeError, match="is an event, not a signal"):
        Simulation().client.signal(1, paid, Order(DAY))
    with pytest.raises(ValueError, match="the name of an event"):
        worker.task(on=add)

    def count(value: int) -> None: ...

    other = clusterd.Worker()
    other.task(on=clusterd.EventType("handles.counted", Order))(count)
    with pytest.raises(TypeError, match="value of Count must have the type of the event handles.counted"):
        other.definitions["Count"].declaration()


async def nap(ctx: Context, user: str = "ann") -> None:
    await ctx.sleep(10)


def napping(**rules: Any) -> Simulation:
    other = clusterd.Worker()
    other.workflow(**rules)(nap)
    return Simulation(other)


def test_a_deadline_starts_the_handler_and_a_cancellation_does_not() -> None:
    test, handler = napping(on_failure="Elsewhere"), mock.Mock(return_value=None)
    test.replace("Elsewhere", handler)
    test.client.start(nap, key="late", deadline=1)
    test.start(nap).cancel()
    test.advance(60)
    handler.assert_called_once_with(instance=1, workflow="Nap", key="late", args={}, error="deadline exceeded")


def test_a_failed_handler_starts_no_other() -> None:
    test = Simulation(worker)
    test.replace(page, mock.Mock(side_effect=ValueError))
    with pytest.raises(clusterd.WorkflowError):
        test.run(ship, Order(DAY))
    test.advance()
    assert [(each.name, each.state) for each in test.instances] == [("Ship", "failed"), ("Page", "failed")]


@pytest.mark.parametrize("option, value, free_after", [
    ("concurrency", 1, 11), ("rate", "1/m", 60), ("rate", "1/2m", 120), ("debounce", 5, 11), ("when_busy", "skip", 11),
])
def test_flow_control_raises_only_where_it_would_apply(option: str, value: Any, free_after: int) -> None:
    def start_twice(pause: float, user: str) -> None:
        test = napping(limit_by="user", **{option: value})
        test.start(nap)
        test.advance(pause)
        test.start(nap, user).result()

    start_twice(free_after, "ann")
    start_twice(0, "bob")
    for pause in 0, free_after - 2:
        with pytest.raises(clusterd.Error, match=f"the option {option} of Nap .* clusterd_node"):
            start_twice(pause, "ann")


def test_a_step_cannot_hide_that_error() -> None:
    async def starter(ctx: Context) -> None:
        await ctx.run("start", lambda: [Client().start(nap) for _ in range(2)], retries=0)

    with pytest.raises(clusterd.Error, match="^the option when_busy"):
        napping(when_busy="skip").run(starter)


def test_a_replacement_gets_the_arguments_of_its_run_and_must_be_used() -> None:
    async def total(ctx: Context) -> int:
        return await ctx.run("sum", sum, [1, 2])

    test = Simulation()
    for replacement, result in (lambda items: items.pop(), 2), (lambda: 7, 7), (lambda kept=8: kept, 8):
        test.replace("sum", replacement)
        assert test.run(total) == result
    test.replace(page, print)
    test.run(total)
    test.replace("summ", print)
    with pytest.raises(clusterd.Error, match="summ has replaced nothing; the steps that ran are: sum$"):
        test.run(total)

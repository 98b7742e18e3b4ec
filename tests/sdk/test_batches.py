"""`ctx.signals` takes several signals in one operation. A node and the simulation must agree on that and on events."""

from __future__ import annotations  # A program may still have this import, which turns its annotations into text.

import asyncio
import contextlib
import dataclasses
import datetime
import os
from typing import Any, Iterator

import clusterd
import pytest
from clusterd import Client, Context
from clusterd.encryption import Encryption
from clusterd.errors import Blocked
from clusterd.testing import Node, Simulation
from support import Journal, until

worker = clusterd.Worker(cache=0)


@dataclasses.dataclass
class Row:
    day: datetime.date
    size: int = 1


def send(ctx: Context, *values: Any) -> Any:
    return asyncio.gather(*(ctx.send(ctx.instance, "item", value) for value in values))


@worker.workflow
async def sizes(ctx: Context) -> Any:
    await send(ctx, *range(5))
    return [await ctx.signals("item", max=2, within=0.01) for _ in range(4)]


@worker.workflow
async def misfits(ctx: Context) -> Any:
    await send(ctx, {"day": "2030-01-01"}, {"day": "never"}, Row(datetime.date(2030, 1, 2), 2))
    rows = await ctx.signals("item", Row, max=3)
    await ctx.sleep(0.001)
    return [[row.day.day, row.size] for row in rows]


@worker.workflow
async def beside_a_wait(ctx: Context) -> Any:
    batch, single = ctx.signals("item", max=2), ctx.signal("item")
    await send(ctx, 0, 1, 2)
    return [await single, await batch]


@worker.workflow
async def unread(ctx: Context, again: bool = False) -> Any:
    if again:
        return [each.day for each in await ctx.signals("item", datetime.date, max=3)]
    ctx.signals("item", max=2)
    await send(ctx, *(datetime.date(2030, 1, day) for day in (1, 2, 3)))
    await ctx.sleep(0.001)
    await ctx.restart(True)


@worker.workflow(on="ping")
async def pong(ctx: Context, key: int, value: datetime.date) -> None:
    await asyncio.gather(*(ctx.emit("pong", value.day + n, key=key) for n in range(3)))


@worker.workflow
async def ping(ctx: Context) -> Any:
    with contextlib.suppress(TimeoutError):
        await ctx.event("pong", key=ctx.instance, timeout=0.001)
    counts = await ctx.emit("ping", datetime.date(2030, 1, 5), key=ctx.instance)
    return [*counts, [await ctx.event("pong", key=ctx.instance) for _ in range(3)]]


@worker.workflow
async def gather(ctx: Context, size: int, fails: bool = False) -> Any:
    batch = ctx.signals("item", max=size)
    if fails and await ctx.signal("fail") == ctx.instance:
        raise ValueError("as asked")
    return [len(str(each)) for each in await batch]


@pytest.fixture(scope="module")
def client() -> Iterator[Client]:
    with Node(codec=Encryption(os.urandom(32))) as node:
        node.serve(worker)
        yield node.client


@pytest.mark.parametrize("function, expected", [
    (sizes, [[0, 1], [2, 3], [4], []]), (misfits, [[1, 1], [2, 2]]), (beside_a_wait, [0, [1, 2]]), (unread, [1, 2, 3]),
    (ping, [1, 0, [5, 6, 7]]),
])
def test_a_node_and_a_simulation_agree(client: Client, function: Any, expected: Any) -> None:
    assert Simulation(worker).run(function) == expected
    instance = client.start(function)
    assert client.wait(instance) == expected
    dropped = [event for event in client.history(instance) if event["kind"] == "signal_unhandled"]
    assert len(dropped) == (function is misfits)


def test_a_client_emits_in_a_simulation() -> None:
    simulation = Simulation(worker)
    assert simulation.client.emit("ping", datetime.date(2030, 1, 1), key=1) == (1, 0)
    assert simulation.instances[0].result() is None


def test_a_batch_is_one_operation_and_replies_to_a_request(client: Client) -> None:
    instance = client.start(gather, 3)
    for value in "a", "bb":
        client.signal(instance, "item", value)
    assert client.request(instance, "item", "ccc") is None
    assert (client.wait(instance), len(list(client.calls(instance)))) == ([1, 2, 3], 1)


def test_a_batch_is_full_with_a_mebibyte(client: Client) -> None:
    instance = client.start(gather, 1000)
    for _ in range(2):
        client.signal(instance, "item", "x" * 600_000)
    assert client.wait(instance) == [600_000] * 2


@pytest.mark.parametrize("before", [1, 2])
def test_a_fork_gets_the_signals_of_an_open_or_unread_batch(client: Client, before: int) -> None:
    instance = client.start(gather, 2, True)
    for _ in range(before):
        client.signal(instance, "item", "a")
    client.signal(instance, "fail", instance)
    until(lambda: client.instance(instance)["state"] == "failed")
    fork = client.fork(instance, from_ref=before % 2 + 1)
    client.signal(fork, "item", "bb")
    client.signal(fork, "fail", False)
    assert client.wait(fork) == [1, 3 - before]


def test_a_batch_does_not_replay_as_a_single_signal() -> None:
    with pytest.raises(Blocked, match='is signal "item", but the function issued signals "item"'):
        Journal({"size": 2}).operation("signal", "item").replay(gather)


@pytest.mark.parametrize("size", [0, 1001])
def test_the_size_of_a_batch_is_checked(size: int) -> None:
    with pytest.raises(clusterd.WorkflowError, match="from 1 to 1000"):
        Simulation(worker).run(gather, size)


def test_middleware_learns_the_trace_context_of_each_signal() -> None:
    traceparent, seen = f"00-{'a' * 32}-{'b' * 16}-01", []

    class Tracing(clusterd.Middleware):
        async def workflow(self, ctx: Context, proceed: Any) -> Any:
            ctx._execution.on_traced_message = (lambda *message: seen.append(message),)
            return await proceed()

    traced = clusterd.Worker(middleware=[Tracing()])

    @traced.workflow
    async def pair(ctx: Context) -> Any:
        return await ctx.signals("item", max=2)

    with Node() as node:
        node.serve(traced)
        instance = node.client.start(pair)
        for value in b"1", b"2":
            path = f"/v1/instances/{instance}/signals/item"
            node.client.transport.request("POST", path, value, {"traceparent": traceparent})
        assert (node.client.wait(instance), seen) == ([1, 2], [("item", traceparent)] * 2)

"""A signal that a function has not read stays available, and a function can be retried after its bug is fixed."""

from __future__ import annotations  # A program may still have this import, which turns its annotations into text.

import asyncio
import dataclasses
from collections import Counter
from typing import Any

import clusterd
import pytest
from clusterd.testing import Node, Simulation
from support import until


@dataclasses.dataclass
class Payment:
    cents: int
    tags: list[str] = dataclasses.field(default_factory=list)


@pytest.mark.parametrize("value, expected", [("first", "first"), (None, "second")])
@pytest.mark.parametrize("restarts", [False, True])
def test_an_unread_signal_returns_unless_it_has_no_value(value: Any, expected: str, restarts: bool) -> None:
    async def workflow(ctx: Any, again: bool = False) -> Any:
        if not again:
            wait = ctx.signal("item")
            await asyncio.wait([wait])
            await ctx.restart(True) if restarts else wait.cancel()
        return await ctx.signal("item")

    instance = Simulation().start(workflow)
    instance.signal("item", value)
    instance.signal("item", "second")
    assert instance.result() == expected


def test_a_simulation_redelivers_a_signal_and_refuses_other_arguments() -> None:
    worker, items = clusterd.Worker(), []

    @worker.workflow
    async def cart(ctx: Any, size: int = 0) -> None:
        await ctx.run("save", items.append, await ctx.signal("add"))

    async def shop(ctx: Any) -> None:
        await asyncio.gather(*(ctx.send(clusterd.Key("k"), "add", n, start=clusterd.Start(cart)) for n in range(3)))
        await ctx.sleep(1)
        await ctx.start(cart, 900, key="k")

    with pytest.raises(clusterd.WorkflowError, match="other arguments"):
        Simulation(worker).run(shop)
    assert items == [0, 1, 2]


def test_a_signal_of_the_wrong_type_is_refused_or_reported() -> None:
    worker = clusterd.Worker()

    @worker.workflow
    async def order(ctx: clusterd.Context) -> int:
        await ctx.signal("go")
        return (await ctx.signal("paid", Payment)).cents

    with Node() as node:
        node.serve(worker)
        number = node.client.start(order)
        node.client.signal(number, "paid", "early")
        node.client.signal(number, "go")
        until(lambda: node.client.sql("SELECT 1 FROM pi_history WHERE kind = 'signal_unhandled'"))
        with pytest.raises(clusterd.APIError, match="at /cents") as refusal:
            node.client.signal(number, "paid", {"cents": "5"})
        assert refusal.value.status == 400
        node.client.signal(number, "paid", {"cents": 5, "tags": [], "more": 1})
        assert node.client.wait(number) == 5
        until(lambda: node.client.sql("SELECT 1 FROM problem WHERE kind = 'signal_unhandled'"))


def test_a_retry_is_refused_only_after_a_handler() -> None:
    worker, done, is_fixed = clusterd.Worker(), Counter(), False

    def address() -> None:
        assert is_fixed

    @worker.workflow
    async def order(ctx: Any, kind: str) -> None:
        def step(name: str) -> Any:
            return ctx.run(name, lambda: done.update([f"{kind} {name}"]))

        async def ship() -> None:
            await ctx.run("ship", address, retries=0)

        await step("charge")
        if kind == "earlier":
            try:
                await ctx.signal("confirm", timeout=0.01)
            except TimeoutError:
                await step("remind")
                address()
            return
        shipping = asyncio.create_task(ship())
        await ctx.sleep(0.5)
        await step("invoice")
        if kind == "value" and (error := (await asyncio.gather(shipping, return_exceptions=True))[0]):
            raise error
        try:
            await shipping
        except clusterd.StepError:
            if kind == "alert":
                await asyncio.create_task(asyncio.wait_for(step("alert"), 60))
            raise
        await step("thank")

    with Node() as node:
        node.serve(worker)
        numbers = {kind: node.client.start(order, kind) for kind in ("earlier", "parallel", "alert", "value")}
        for number in numbers.values():
            with pytest.raises(clusterd.WorkflowError):
                node.client.wait(number)
        is_fixed = True
        for kind, number in numbers.items():
            if kind in ("alert", "value"):
                with pytest.raises(clusterd.APIError, match="retry --force"):
                    node.client.retry(number)
            node.client.retry(number, force=kind in ("alert", "value"))
            node.client.wait(number, 60)
    assert set(done.values()) == {1} and len(done) == 12


def test_a_fork_gets_a_signal_that_its_origin_took_and_did_not_read():
    async def early(ctx):
        paid = ctx.signal("paid")
        await ctx.signal("go")
        await ctx.run("book", lambda: fixed[0], retries=0)
        return await paid

    with Node() as node:
        worker, fixed = clusterd.Worker(node.client), []
        worker.workflow(early)
        node.serve(worker)
        origin = node.client.start(early)
        for name in "paid", "go":
            node.client.signal(origin, name, 9)
        with pytest.raises(clusterd.WorkflowError):
            node.client.wait(origin, 60)
        fixed.append(True)
        fork = node.client.fork(origin)
        node.client.signal(fork, "go")
        assert node.client.wait(fork, 20) == 9


def test_a_signal_is_reported_if_only_the_unread_result_of_a_task_has_it() -> None:
    worker = clusterd.Worker()

    @worker.workflow
    async def inbox(ctx: Any) -> None:
        async def take(name: str) -> Any:
            return [await ctx.signal(name)]

        async def handle() -> Any:
            return await ctx.run("book", str, await ctx.signal("handled"))

        read, _ = asyncio.create_task(take("read")), asyncio.create_task(handle())
        winner, loser = asyncio.create_task(take("winner")), asyncio.create_task(ctx.signal("loser"))
        asyncio.create_task(take("forgotten"))
        await ctx.signal("end")
        await ctx.race(winner, loser)
        await read

    with Node() as node:
        node.serve(worker)
        number = node.client.start(inbox)
        for name in "read", "handled", "winner", "loser", "forgotten", "end":
            node.client.signal(number, name, 1)
        node.client.wait(number, 60)
        rows = node.client.sql("SELECT detail ->> 'name' AS name FROM pi_history WHERE kind = 'signal_unhandled'")
        assert sorted(row["name"] for row in rows) == ["forgotten", "loser"]
        until(lambda: node.client.sql("SELECT 1 FROM problem WHERE kind = 'signal_unhandled'"))


def test_a_child_that_the_end_cancels_is_reported_unless_it_was_given_up() -> None:
    worker = clusterd.Worker()

    @worker.workflow
    async def mail(ctx: Any) -> None:
        await ctx.signal("never")

    @worker.workflow
    async def order(ctx: Any) -> None:
        async def send() -> None:
            await ctx.start(mail)

        forgotten = ctx.start(mail)
        ctx.start(mail, detached=True)
        ctx.start(mail).cancel()
        ctx.start(mail).stop()
        racers = [ctx.start(mail), asyncio.create_task(send()), forgotten.id()]
        await asyncio.wait(racers, return_when=asyncio.FIRST_COMPLETED)

    with Node() as node:
        node.serve(worker)
        node.client.run(order)
        assert node.client.sql("SELECT ref FROM pi_history WHERE kind = 'child_warning'") == [{"ref": 1}]
        [problem] = until(lambda: node.client.sql("SELECT subject, cause FROM problem WHERE kind = 'child_abandoned'"))
        assert problem["subject"] == "Order" and problem["cause"].endswith(": 1")


def test_a_retry_that_would_not_repeat_the_caught_failure_is_refused() -> None:
    worker, fixed = clusterd.Worker(), {}

    @worker.workflow
    async def trip(ctx: Any, raises: bool) -> Any:
        try:
            return await ctx.run("book", lambda: fixed["step"], retries=0)
        except clusterd.StepError:
            await ctx.run("alert", int)
        if raises:
            raise ValueError("no booking")
        return fixed["bug"]

    with Node() as node:
        client = node.client
        node.serve(worker)
        buggy = client.start(trip, False)
        until(lambda: client.count(state="failed") == 1)
        raising = client.start(trip, True)
        until(lambda: client.count(state="failed") == 2)
        remedies = "SELECT remedy FROM problem WHERE kind = 'workflow_failing' AND instance = ?1"
        assert "would be refused" in until(lambda: client.sql(remedies, raising))[0]["remedy"]
        fixed.update(step="booked", bug="fixed")
        with pytest.raises(clusterd.APIError, match="would fail again.*fork --from 1`.*retry --force"):
            client.retry(raising)
        client.retry(buggy)
        assert (client.wait(buggy), client.wait(client.fork(raising, from_ref=1))) == ("fixed", "booked")

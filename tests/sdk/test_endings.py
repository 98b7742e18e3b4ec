"""A return or restart settles what the function has begun, whether or not the function has awaited it."""

import asyncio
import contextlib
from typing import Any

import clusterd
import pytest
from clusterd.testing import Simulation


def decline() -> None:
    raise clusterd.NonRetryableError("declined")


async def helper(ctx: Any) -> None:
    await ctx.run("charge", decline)


async def child(ctx: Any) -> None:
    await ctx.signal("never", timeout=5)


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("seconds", [0, 10])
@pytest.mark.parametrize("begin", [
    lambda ctx: ctx.run("charge", decline),
    lambda ctx: asyncio.create_task(helper(ctx)),
    lambda ctx: asyncio.gather(ctx.run("charge", decline), ctx.run("other", int)),
    lambda ctx: ctx.race(ctx.run("charge", decline), ctx.signal("never")),
])
def test_a_failure_that_nothing_awaits_fails_the_instance(begin: Any, seconds: int, restarts: bool) -> None:
    async def workflow(ctx: Any, again: bool = False) -> None:
        if not again:
            begin(ctx)
            await asyncio.sleep(seconds)
        if restarts and not again:
            await ctx.restart(True)

    with pytest.raises(clusterd.WorkflowError, match="charge failed: NonRetryableError: declined"):
        Simulation().run(workflow)


def test_one_unseen_failure_among_many_is_found() -> None:
    async def workflow(ctx: Any) -> None:
        steps = [ctx.run(f"charge {number}", decline) for number in range(150)]
        await ctx.sleep(1)
        await asyncio.gather(*steps[1:], return_exceptions=True)

    with pytest.raises(clusterd.WorkflowError, match="charge 0 failed"):
        Simulation(replay=False).run(workflow)


def test_a_return_waits_for_steps_and_leaves_signals_queued() -> None:
    attempts, received = [], []

    def flaky() -> None:
        attempts.append(1)
        assert len(attempts) > 1

    async def workflow(ctx: Any, again: bool = False) -> Any:
        async def listen() -> None:
            received.append(await ctx.signal("item"))

        if again:
            ctx.run("last", int)
            return await ctx.signal("item")
        ctx.run("flaky", flaky, backoff=60)
        asyncio.create_task(listen())
        await ctx.sleep(1)
        await ctx.restart(True)

    test = Simulation()
    test.signal("item", "late", after=30)
    assert (test.run(workflow), test.steps, received) == ("late", ["flaky", "flaky", "last"], [])


def test_work_that_is_given_up_or_handled_fails_nothing() -> None:
    async def workflow(ctx: Any) -> str:
        async def careful() -> None:
            with contextlib.suppress(clusterd.StepError):
                await ctx.run("caught", lambda: 1 / 0, backoff=100)

        failed, loser, stopped = ctx.run("failed", decline), ctx.run("loser", lambda: 1 / 0), ctx.start(child)
        ctx.signal("never", timeout=1)
        ctx.start(child, detached=True)
        stopped.stop()
        first = ctx.sleep(0)
        await asyncio.wait([first, ctx.run("slow", lambda: 1 / 0)], return_when=asyncio.FIRST_COMPLETED)
        await ctx.sleep(10)
        failed.cancel()
        await ctx.race(first, loser)
        ctx.run("cancelled", decline).cancel()
        asyncio.create_task(careful())
        await asyncio.sleep(0)
        return "done"

    assert Simulation().run(workflow) == "done"


def test_a_cancellation_ends_the_wait_for_a_step() -> None:
    async def workflow(ctx: Any, restarts: bool) -> str:
        ctx.run("slow", lambda: 1 / 0, backoff=100).add_done_callback(lambda step: step.cancelled() or step.exception())
        try:
            return await ctx.restart(True) if restarts else "shipped"
        except asyncio.CancelledError:
            return str(await ctx.run("undo", lambda: "undone"))

    test = Simulation()
    test.cancel(after=1)
    with pytest.raises(clusterd.WorkflowError, match="cancelled"):
        test.run(workflow, False)
    test.cancel(after=1)
    assert test.run(workflow, True) == "undone"


async def steps(ctx: Any, *names: str) -> None:
    for name in names:
        await asyncio.wait_for(ctx.run(name, int), 60)


def test_a_background_task_goes_on_after_the_return() -> None:
    async def mail(ctx: Any) -> None:
        await ctx.run("mail", int)

    async def workflow(ctx: Any) -> None:
        queue: asyncio.Queue[str] = asyncio.Queue()

        async def handle() -> None:
            while True:
                await steps(ctx, await ctx.signal("paid"), "book")
                await ctx.start(mail, detached=True)

        async def consume() -> None:
            await steps(ctx, await queue.get())
            await ctx.sleep(0)
            await steps(ctx, "after a sleep")

        async def remind() -> None:
            await ctx.sleep(60)
            await steps(ctx, "reminder")

        asyncio.create_task(handle())
        asyncio.create_task(consume())
        asyncio.create_task(remind())
        await ctx.signal("end")
        queue.put_nowait("queued")
        ctx.run("slow", lambda: 1 / (test.steps.count("slow") - 1), backoff=100)

    test = Simulation()
    instance = test.start(workflow)
    instance.signal("paid", "check")
    instance.signal("end")
    instance.result()
    test.advance(1)
    assert sorted(test.steps) == ["book", "check", "mail", "queued", "slow", "slow"]


def test_the_loser_of_a_race_does_not_go_on() -> None:
    async def workflow(ctx: Any) -> None:
        async def nested() -> None:
            await asyncio.gather(asyncio.wait_for(steps(ctx, "charge", "ship"), 60))

        losers = [asyncio.create_task(steps(ctx, "charge", "ship")), asyncio.create_task(nested())]
        await asyncio.wait([*losers, asyncio.create_task(asyncio.sleep(0))], return_when=asyncio.FIRST_COMPLETED)

    test = Simulation()
    test.run(workflow)
    assert set(test.steps) == {"charge"}


def test_a_task_that_cannot_go_on_after_a_restart_fails_the_instance() -> None:
    async def workflow(ctx: Any) -> None:
        asyncio.create_task(steps(ctx, "charge", "ship"))
        await asyncio.sleep(0)
        await ctx.restart()

    with pytest.raises(clusterd.WorkflowError, match="reached ship after ctx.restart.*await or cancel"):
        Simulation().run(workflow)


@pytest.mark.parametrize("cancels", [False, True])
def test_an_error_waits_for_the_steps_of_its_handler(cancels: bool) -> None:
    async def workflow(ctx: Any) -> None:
        ctx.run("parallel", lambda: 1 / 0, backoff=1000)
        try:
            await (ctx.sleep(60) if cancels else ctx.run("ship", decline))
        except BaseException:
            ctx.run("refund", int)
            raise

    test = Simulation()
    test.cancel(after=10)
    with pytest.raises(clusterd.WorkflowError, match="cancelled" if cancels else "ship failed"):
        test.run(workflow)
    assert (test.steps.count("parallel"), test.steps[-1]) == (1, "refund")


@pytest.mark.parametrize("kind, expected", [("start", "other arg"), ("undo", "undo failed"), ("step", "cancelled")])
def test_a_cancellation_hides_no_refused_start_and_no_failed_clean_up(kind: str, expected: str) -> None:
    async def invoice(ctx: Any, number: int) -> None:
        pass

    async def workflow(ctx: Any) -> None:
        for number in 1, 2:
            ctx.start(invoice, number, key="k", detached=True) if kind == "start" else ctx.run("step", decline)
        try:
            await ctx.sleep(60)
        finally:
            ctx.run("undo", decline if kind == "undo" else int)

    test = Simulation()
    test.cancel(after=10)
    with pytest.raises(clusterd.WorkflowError, match=expected):
        test.run(workflow)

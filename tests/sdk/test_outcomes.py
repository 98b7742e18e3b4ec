"""What a function is told, and in which order: signals, timers, cancellations and the details of errors."""

import asyncio
import decimal

import clusterd
import pytest
from clusterd.testing import Simulation


async def cart(ctx):
    items, deadline = [], ctx.sleep(100)

    async def add():
        items.append(await ctx.signal("add", str))
        return True

    try:
        await ctx.signal("open")
        while await ctx.race(add(), ctx.signal("checkout"), asyncio.shield(deadline)):
            pass
    except asyncio.CancelledError:
        items.append("cancelled")
    return items


@pytest.mark.parametrize("away", [0, 1000])
@pytest.mark.parametrize("last", ["checkout", "cancel", ""])
def test_messages_keep_their_order_with_or_without_a_worker(away, last):
    test = Simulation()
    test.away(away, after=1)
    instance = test.start(cart)
    instance.signal("add", "a")
    instance.signal("add", "b", after=2)
    instance.signal("open", after=3)
    if last:
        instance.cancel(after=4) if last == "cancel" else instance.signal(last, after=4)
    instance.signal("add", "late", after=4 if last else 101)
    test.advance(500)
    assert (instance.state == "running") == bool(away)
    assert instance.result() == ["a", "b"] + ["cancelled"] * (last == "cancel")


def test_a_cancelled_function_learns_which_steps_may_have_taken_effect():
    async def workflow(ctx):
        before = ctx.interrupted
        try:
            await asyncio.gather(ctx.run("done", int), ctx.run("flaky", lambda: 1 / 0, backoff=10), ctx.sleep(60))
        except asyncio.CancelledError:
            await ctx.run("undo", int)
            await ctx.sleep(60)
            return [before, ctx.interrupted]

    test = Simulation()
    test.cancel(after=5)
    assert (test.run(workflow), test.steps) == ([[], ["flaky"]], ["done", "flaky", "undo"])


async def with_finally(ctx, use):
    try:
        await ctx.run("use", use, retries=0)
    finally:
        await ctx.run("release", int)
        ctx.publish("interrupted", ctx.interrupted)


async def with_except(ctx, use):
    try:
        await ctx.run("use", use)
    except asyncio.CancelledError:
        await ctx.run("release", int)
        raise
    await ctx.run("next", int)


async def before_try(ctx, use):
    hold = await ctx.run("use", use)
    try:
        await ctx.run("next", int)
    except asyncio.CancelledError:
        await ctx.run(f"release {hold}", int)
        raise


@pytest.mark.parametrize("body, use, clean_up, interrupted", [
    (with_finally, int, "release", ["use"]),
    (with_finally, lambda: 1 / 0, "release", ["use"]),
    (with_except, int, "release", None),
    (before_try, int, "release 0", None),
])
def test_a_cancellation_that_waited_for_a_step_spares_the_clean_up(body, use, clean_up, interrupted):
    async def workflow(ctx):
        await body(ctx, use)

    test = Simulation(seed=1)
    instance = test.start(workflow)
    instance.cancel(after=0.001)
    with pytest.raises(clusterd.WorkflowError, match="cancelled"):
        instance.result()
    assert (test.steps, instance.published.get("interrupted")) == (["use", clean_up], interrupted)
    assert ('the cancellation stopped "next" before it began' in instance.log) == (body is before_try)


class Declined(clusterd.NonRetryableError):
    def __init__(self, details):
        super().__init__("declined", details=details)


def decline(details):
    try:
        {}["card"]
    except KeyError as error:
        raise Declined(details) from error


async def catches(ctx, large: bool = False):
    details = "x" * 20_000 if large else {"limit": decimal.Decimal("1.10")}
    try:
        await ctx.run("charge", decline, details)
    except clusterd.StepError as error:
        cause = error.__cause__
        return [error.type, repr(error.details), cause and [cause.type, cause.message, cause.__cause__]]


def test_a_step_error_has_details_and_a_cause():
    cause = ["KeyError", "'card'", None]
    assert Simulation().run(catches) == ["Declined", "{'limit': Decimal('1.10')}", cause]
    instance = Simulation().start(catches, True)
    assert instance.result() == ["Declined", "None", cause] and "the details of Declined are left out" in instance.log


def test_the_error_of_a_child_has_them_too():
    async def child(ctx):
        decline({"code": 51})

    async def parent(ctx):
        try:
            await ctx.start(child)
        except clusterd.StepError as error:
            return [error.details, error.__cause__.type, error.reason]

    assert Simulation().run(parent) == [{"code": 51}, "KeyError", "error"]

"""A race, a deadline or a cancelled gather loses no signal, clean-up step or error without a word."""

import asyncio
import contextlib
import json

import clusterd
import pytest
from clusterd.definitions import definition_of
from clusterd.execution import Execution
from clusterd.testing import Simulation


def with_signals(workflow, *names):
    instance = Simulation().start(workflow)
    for position, name in enumerate(names, 1):
        instance.signal(name, f"{name}{position}", after=position)
    return instance.result(), instance.log


def error_of(workflow):
    try:
        with_signals(workflow)
    except clusterd.WorkflowError as error:
        return str(error)
    return ""


def test_the_oldest_outcome_wins_a_race_and_the_other_signals_return():
    async def workflow(ctx):
        waits = [ctx.signal(name) for name in "abc"]
        await ctx.sleep(10)
        return [await ctx.race(*waits)] + [await ctx.race(*map(ctx.signal, "abc")) for _ in range(3)]

    assert with_signals(workflow, *"cbab") == (["c1", "b2", "a3", "b4"], "")


def test_a_wait_that_has_returned_its_signal_is_cancelled():
    async def workflow(ctx):
        winner, loser = ctx.signal("a"), ctx.signal("b")
        await ctx.sleep(10)
        await ctx.race(winner, loser)
        for read in loser.result, loser.exception:
            with pytest.raises(asyncio.CancelledError):
                read()
        with pytest.raises(asyncio.CancelledError):
            await loser
        (gathered,) = await asyncio.gather(loser, return_exceptions=True)
        return [loser.cancelled(), type(gathered).__name__, await ctx.signal("b")]

    assert with_signals(workflow, *"ab") == ([True, "CancelledError", "b2"], "")


def test_a_restart_returns_a_signal_that_was_not_received():
    async def workflow(ctx, again: bool = False):
        wait = ctx.signal("a")
        if again:
            return await wait
        await ctx.sleep(10)
        wait.cancel()
        await ctx.restart(True)

    async def flag(ctx, again: bool = False):
        wait = ctx.signal("a")
        await ctx.sleep(10)
        return wait.done() if again or not wait.done() else await ctx.restart(True)

    assert with_signals(workflow, *"aa") == ("a1", "")
    assert with_signals(flag, "a") == (True, "")  # It has not read the value.


def test_an_unread_signal_returns_or_is_reported():
    async def deadline(ctx):
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(asyncio.gather(ctx.signal("a"), ctx.signal("never")), 10)
        await ctx.sleep(1)
        return await ctx.signal("a")

    async def task(ctx):
        waits = [asyncio.create_task(ctx.signal(name)) for name in "ab"]
        await ctx.sleep(10)
        return await ctx.race(*waits)

    async def read(ctx):
        wait = ctx.signal("a")
        await ctx.sleep(10)
        return wait.cancel() or wait.result()

    assert with_signals(deadline, "a") == ("a1", "")
    assert with_signals(task, *"ba") == ("b1", "")  # The cluster reports the other.
    assert with_signals(read, "a") == ("a1", "")


async def branch(ctx, *names):
    try:
        await ctx.run("use", lambda: 1 / 0, backoff=60)
    finally:
        for name in names:
            await ctx.run(name, int)


def test_the_end_waits_for_a_clean_up():
    async def race(ctx):
        await ctx.race(branch(ctx, "release", "report"), ctx.sleep(1))
        return ctx.interrupted

    async def gather(ctx):
        await asyncio.gather(branch(ctx, "a"), branch(ctx, "b", "c"))

    test = Simulation()
    assert (test.run(race), test.steps) == (["use"], ["use", "release", "report"])
    test = Simulation()
    test.cancel(after=1)
    with pytest.raises(clusterd.WorkflowError, match="cancelled"):
        test.run(gather)
    assert sorted(test.steps) == ["a", "b", "c", "use", "use"]


def test_only_a_clean_up_waits_for_cancelled_attempts():
    async def workflow(ctx):
        try:
            await asyncio.wait_for(branch(ctx, "release"), 1)
        except asyncio.TimeoutError:
            await ctx.run("fallback", int)

    execution = Execution(definition_of(workflow, "workflow"), 1)
    execution.deliver({"type": "start", "seq": 1, "time_ms": 1, "args": {}, "first_ref": 1, "seed": ""})
    for seq, name in enumerate(["sleep", "release"], 2):
        ref = next(ref for ref, each in execution.open.items() if each.name == name)
        execution.deliver({"type": "result", "seq": seq, "time_ms": 2000, "ref": ref})
    runs = [json.loads(each.text) for each in execution.commands if each.op == "run"]
    execution.drop()
    assert {run["name"]: "cleanup" in run for run in runs} == {"use": False, "release": True, "fallback": False}


def test_errors_of_losers_and_later_branches_are_reported():
    async def fail(ctx, seconds, text):
        try:
            await ctx.sleep(seconds)
        finally:
            raise ValueError(text)

    async def workflow(ctx):
        await ctx.race(fail(ctx, 9, "in a loser"), ctx.sleep(1))
        with contextlib.suppress(ValueError):
            await asyncio.gather(fail(ctx, 1, "caught"), fail(ctx, 2, "too late"))
        await ctx.sleep(5)

    log = with_signals(workflow)[1]
    assert all(f"ValueError: {text}" in log for text in ("in a loser", "too late"))
    assert "ValueError: caught" not in log


def commands_after(workflow, *outcomes):
    """Gives the commands and the log. An outcome is "cancel", or the name of an operation that succeeds."""
    lines = []
    execution = Execution(definition_of(workflow, "workflow"), 1)
    execution.log.write = lines.append
    execution.deliver({"type": "start", "seq": 1, "time_ms": 1, "args": {}, "first_ref": 1, "seed": ""})
    for seq, name in enumerate(outcomes, 2):
        refs = [ref for ref, each in execution.open.items() if each.name == name]
        outcome = {"type": "result", "ref": refs[0]} if refs else {"type": name}
        execution.deliver({**outcome, "seq": seq, "time_ms": 2000})
    commands = {each.get("name"): each for each in (json.loads(each.text) for each in execution.commands)}
    execution.drop()
    return commands, "".join(lines)


def test_the_handler_of_a_failed_branch_waits_for_its_cancelled_sibling():
    async def fail(ctx):
        await ctx.signal("fail")
        raise ValueError

    async def undo(ctx):
        await ctx.run("in a task", int)

    async def workflow(ctx):
        try:
            await ctx.race(ctx.call("Book"), fail(ctx))
        except ValueError:
            await asyncio.gather(ctx.run("undo", int), undo(ctx))
        ctx.run("next", int)
        try:
            await fail(ctx)
        except ValueError:
            await ctx.run("unrelated", int)

    commands = commands_after(workflow, "fail", "undo", "in a task", "fail")[0]
    assert "unrelated" in commands
    assert [name for name, each in commands.items() if "cleanup" in each] == ["undo", "in a task"]


def test_a_restart_does_not_overtake_a_cancellation():
    async def workflow(ctx):
        try:
            await ctx.run("bill", int)
            await ctx.restart()
        except asyncio.CancelledError:
            await ctx.run("close", int)
            return ctx.interrupted

    test = Simulation(seed=1)
    test.cancel(after=0.001)
    assert (test.run(workflow), test.steps) == ([], ["bill", "close"])


async def broken(ctx, seconds=0):
    await asyncio.sleep(seconds)
    raise ValueError("broken")


@pytest.mark.parametrize("cancels", [False, True])
def test_an_error_in_the_last_turn_is_reported(cancels):
    async def workflow(ctx):
        task = asyncio.create_task(broken(ctx))
        while not task.done():
            await asyncio.sleep(0)
        if cancels:
            task.cancel()

    assert "ValueError: broken" in (with_signals(workflow)[1] if cancels else error_of(workflow))


@pytest.mark.parametrize("awaits", [False, True])
@pytest.mark.parametrize("is_child", [False, True])
@pytest.mark.parametrize("wrapper", ["gather", "shield", "race"])
def test_an_error_that_is_passed_on_fails_the_instance_unless_it_is_awaited(wrapper, is_child, awaits):
    async def workflow(ctx):
        wrap = ctx.race if wrapper == "race" else getattr(asyncio, wrapper)
        outer = wrap(ctx.start(broken, 1) if is_child else broken(ctx, 1))
        with contextlib.suppress(Exception):
            await (outer if awaits else ctx.sleep(5))

    assert ("broken" in error_of(workflow)) != awaits


@pytest.mark.parametrize("ending", ["awaited", "timeout", "return"])
def test_an_error_that_a_gather_collects_is_reported_only_if_it_is_never_delivered(ending):
    async def workflow(ctx):
        outer = asyncio.gather(broken(ctx, 1), ctx.sleep(10), return_exceptions=True)
        with contextlib.suppress(asyncio.TimeoutError):
            await (ctx.sleep(5) if ending == "return" else asyncio.wait_for(outer, 5 if ending == "timeout" else 20))

    if ending == "return":
        assert "broken" in error_of(workflow)
    else:
        assert ("broken" in with_signals(workflow)[1]) == (ending == "timeout")


def test_after_a_gather_has_raised_only_errors_outside_the_history_are_reported():
    async def workflow(ctx):
        def fail():
            return ctx.run("divide", lambda: 1 / 0, retries=0)

        async def branch():
            await ctx.sleep(1)
            await fail()

        with contextlib.suppress(Exception):
            await asyncio.gather(fail(), fail(), branch(), broken(ctx, 2))
        await ctx.sleep(5)

    log = with_signals(workflow)[1]
    assert log.count("awaited") == 1 and "ValueError: broken" in log

"""The crash test names the step with a hidden fault, and accepts correct workflows."""

import asyncio
import collections
import dataclasses
import uuid

import pytest
from clusterd import Error, NonRetryableError, StepError, current_call
from clusterd.testing import CrashTestError, crash_test

rows = []
keys = set()


def reset():
    rows.clear()
    keys.clear()


def insert(row: str) -> None:
    rows.append(row)


def once(row: str, key: str = "") -> list:
    key = key or current_call().idempotency_key
    if key not in keys:
        keys.add(key)
        rows.append(row)
    return [row]


def remove(row: str) -> None:
    rows[:] = [each for each in rows if each != row]


def run(workflow, *args, **options):
    return crash_test(workflow, *args, **{"reset": reset, "observe": lambda: rows, **options})


async def inserts(ctx):
    await ctx.call(once, "a")
    await ctx.call(insert, "b")
    await ctx.call(once, "c")


async def inserts_in_third_turn(ctx):
    for turn in range(4):
        await ctx.run("add", insert if turn == 2 else once, str(turn))


async def inserts_in_a_detached_child(ctx):
    ctx.start(inserts, detached=True, delay=60)
    await ctx.sleep(1)


async def has_the_attempt_in_its_key(ctx):
    await ctx.run("pay", lambda: once("a", str(current_call().attempt)))


async def has_a_random_key(ctx):
    payment = {"key": str(uuid.uuid4())}  # A replay compares only immutable values.
    await ctx.run("pay", lambda: once("a", payment["key"]))


async def remembers_in_memory(ctx):
    sent = collections.UserDict()  # A change to a plain dictionary would fail the clean run.
    await ctx.run("mail", lambda: sent.get("a") or sent.update(a=insert("a") or True))


async def has_an_effect_outside_steps(ctx):
    await ctx.call(once, "a")
    rows.append("b")


async def returns_through_a_variable(ctx):
    found = collections.UserDict()
    await ctx.run("find", lambda: found.update(name="ann"))
    await ctx.run("greet", lambda: once(found.get("name", "nobody")))


async def fails_on_a_duplicate(ctx):
    def create():
        if rows:
            raise NonRetryableError("duplicate")
        insert("a")

    await ctx.run("create", create)


@pytest.mark.parametrize("workflow, fault", [
    (inserts, "repeat:Insert:1"),
    (inserts_in_third_turn, "repeat:add:3"),
    (inserts_in_a_detached_child, "repeat:Insert:1"),
    (has_the_attempt_in_its_key, "repeat:pay:1"),
    (has_a_random_key, "crash:pay:1"),
    (remembers_in_memory, "crash:mail:1"),
    (has_an_effect_outside_steps, "replay:Once:1"),
    (returns_through_a_variable, "replay:find:1"),
    (fails_on_a_duplicate, "repeat:create:1"),
])
def test_a_fault_is_named_and_can_be_repeated(workflow, fault):
    for only in (None, fault):
        with pytest.raises(CrashTestError, match=f'only="{fault}"') as caught:
            run(workflow, only=only)
        assert (caught.value.fault, caught.value.step) == (fault, fault.split(":")[1])


async def child(ctx, row: str):
    return await ctx.call(once, row)


async def correct(ctx, again: bool, token: str = "t"):
    def flaky():
        if current_call().attempt < 3:
            raise OSError("try again")
        return once("flaky")

    found = await ctx.call(once, f"{token} {ctx.uuid()} {ctx.now()}")
    found.append("changed by the function")
    await asyncio.gather(ctx.run("a", once, str(found)), ctx.run("b", once, "b"), ctx.start(child, "c"))
    await ctx.run("flaky", flaky)
    await ctx.run("key", lambda: once(current_call().idempotency_key), retries=0)
    await ctx.race(ctx.sleep(5), ctx.signal("never"))
    if again:
        await ctx.restart(False)
    (await ctx.request("ask")).reply(await ctx.call(once, await ctx.signal("go")))


def test_a_correct_workflow_passes():
    def scenario(instance, simulation):
        instance.signal("go", "gone", after=3600)
        assert instance.request("ask") == ["gone"]

    tried = run(correct, True, scenario=scenario, cancel=True, check=lambda: len(rows) <= 13)
    assert {"repeat:b:2", "replay:go:1", "replay:Correct:2", "crash:flaky:1", "cancel:Child:1"} <= set(tried)


@dataclasses.dataclass
class Options:
    names: list = dataclasses.field(default_factory=lambda: ["a"])


def test_defaults_and_async_callbacks():
    async def defaults(ctx, options: Options = Options()):
        await ctx.call(once, options.names[0])
        await ctx.call(once, "b")

    async def observe():
        return rows

    assert len(run(defaults, observe=observe)) == 7


async def books(ctx, mistake: str):
    try:
        held = False
        await ctx.call(once, "hold")
        held = True
        await ctx.sleep(60)
        await ctx.run("confirm", lambda: rows.__setitem__(0, "booked"))
    except asyncio.CancelledError:
        if mistake != "forgets" and (held or mistake != "needs the result"):
            await ctx.call(remove, "hold")
        raise


def test_cancellations_are_judged_by_the_condition():
    options = {"cancel": True, "check": lambda: "hold" not in rows}
    assert "interrupt:Once:1" in run(books, "", **options)
    with pytest.raises(CrashTestError, match="cancelled at the wait after Once: the condition"):
        run(books, "forgets", **options)
    with pytest.raises(CrashTestError, match='only="interrupt:Once:1"'):
        run(books, "needs the result", **options)


def test_compensating_steps_are_repeated_too():
    async def saga(ctx, is_safe: bool = False):
        try:
            await ctx.run("ship", lambda: 1 / 0)
        except (StepError, asyncio.CancelledError):
            await ctx.run("refund", once if is_safe else insert, "refund")
            raise

    with pytest.raises(Error, match='is failed, but `ends` is "completed".*division'):
        run(saga)
    with pytest.raises(CrashTestError, match="repeat:refund:1"):
        run(saga, ends="failed")
    cancelled = {"ends": "cancelled", "scenario": lambda instance, _: instance.cancel(after=0.5)}
    with pytest.raises(CrashTestError, match="repeat:refund:1"):
        run(saga, **cancelled)
    assert "crash:refund:1" in run(saga, True, **cancelled)


def test_a_test_that_could_prove_nothing_is_refused():
    with pytest.raises(Error, match="two runs without a fault differ"):
        run(inserts, reset=keys.clear)
    with pytest.raises(TypeError, match="observe must return"):
        run(inserts, observe=lambda: None)
    with pytest.raises(TypeError, match="cancel needs"):
        run(inserts, cancel=True)
    with pytest.raises(ValueError, match="no fault"):
        run(inserts, only="repeat:Missing:1")
    with pytest.raises(Error, match="`check` is false"):
        run(inserts, check=lambda: False)

"""The Python worker for test_scenarios.py and test_generated.py. scenario_worker.js has the same workflows."""

import asyncio
import json
import sys

import clusterd
import scenario_applications
import scenario_careless  # noqa: F401
import scenario_generated  # noqa: F401
import scenario_rules
import scenario_values  # noqa: F401
from scenario_programs import PROGRAMS
from scenario_steps import effect, step, worker


@worker.step(retries=20, backoff=0.01)
def square(n):
    return effect(f"square-{n}", n * n)


@worker.workflow
async def chain(ctx, n):
    """Sequential steps, with progress and a timer."""
    total = 0
    for i in range(n):
        total += await step(ctx, f"add-{i}", total + i)
        ctx.publish("done", i + 1)
    await ctx.sleep(0.05)
    return total


@worker.workflow
async def fan(ctx, n):
    """Concurrent calls and children."""
    squares = await asyncio.gather(*(ctx.call(square, i) for i in range(n)))
    return [squares, await asyncio.gather(*(ctx.start(chain, i) for i in range(n)))]


@worker.workflow
async def stable(ctx):
    """The order of concurrent steps, the time and random values are the same in every replay."""
    order = []

    async def branch(name):
        for i in range(3):
            order.append(await step(ctx, f"{name}-{i}", f"{name}{i}"))

    await asyncio.gather(branch("a"), branch("b"), branch("c"))
    seen = f"{order} {ctx.now()} {ctx.random()} {ctx.uuid()}"
    recorded = await step(ctx, "record", seen)
    await ctx.signal("go")
    return [recorded == seen, sorted(order)]


@worker.workflow
async def approval(ctx):
    """A wait that timed out, or lost a race, consumes no signal."""
    try:
        early = await ctx.signal("answer", timeout=0.05)
    except TimeoutError:
        early = "timeout"
    wait, timer = asyncio.ensure_future(ctx.signal("answer")), asyncio.ensure_future(ctx.sleep(0.05))
    await asyncio.wait([wait, timer], return_when=asyncio.FIRST_COMPLETED)
    wait.cancel()
    await step(ctx, "ask", None)
    ctx.publish("ready", True)
    return [early, await ctx.signal("answer"), await ctx.signal("answer")]


@worker.workflow
async def saga(ctx):
    """A step fails permanently, and the function compensates."""

    def decline():
        raise clusterd.NonRetryableError(effect("charge", "declined"))

    hold = await step(ctx, "reserve", "hold-1")
    try:
        return await ctx.run("charge", decline, retries=20, backoff=0.01)
    except clusterd.StepError as error:
        return [error.message, await step(ctx, "release", f"released {hold}")]


@worker.workflow
async def cancelled(ctx):
    """The test cancels it once it is ready."""
    hold = await step(ctx, "reserve", "hold-2")
    try:
        ctx.publish("ready", True)
        await ctx.signal("never")
    finally:
        ctx.publish("released", await step(ctx, "release", hold))


@worker.workflow
async def rounds(ctx, left, total):
    """Adds one signal in each round. The test sends them all at the start."""
    if left == 0:
        return total
    total += await step(ctx, f"round-{left}", await ctx.signal("add"))
    await ctx.restart(left - 1, total)


if len(sys.argv) > 1:
    programs = {**PROGRAMS, **scenario_applications.PROGRAMS, "Emitting": scenario_rules.emitting}
    print(json.dumps(programs[sys.argv[1]]()))
else:
    worker.run()

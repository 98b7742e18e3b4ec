"""The counterpart of restate_service.py, and two functions whose steps take 50 ms."""

import time

import clusterd
from payloads import Value, pack, unpack

STEP_SECONDS = 0.05
worker = clusterd.Worker(concurrency=256)


async def add_one(n: int) -> Value:
    return pack(n + 1)


@worker.workflow
async def three(ctx: clusterd.Context, n: int) -> dict[str, int]:
    for step in "first", "second", "third":
        n = unpack(await ctx.run(step, add_one, n))
    return {"n": n}


async def sleep_in_steps(ctx: clusterd.Context, count: int, n: int) -> dict[str, int]:
    for _ in range(count):
        await ctx.run("sleep", lambda: time.sleep(STEP_SECONDS))
    return {"n": n + 3}  # The load generator expects the result of `three`.


@worker.workflow
async def one_slow_step(ctx: clusterd.Context, n: int) -> dict[str, int]:
    return await sleep_in_steps(ctx, 1, n)


@worker.workflow
async def six_slow_steps(ctx: clusterd.Context, n: int) -> dict[str, int]:
    return await sleep_in_steps(ctx, 6, n)


worker.run()

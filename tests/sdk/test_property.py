"""Generates workflow functions from seeds, and replays each after every outcome.

A function records everything that it observes, in order, and puts a digest of that in the name of each step. A replay
that sees anything in another order therefore issues another operation. SEEDS=FIRST-LAST chooses the seeds.
"""

import asyncio
import collections
import os
import random
import zlib

import clusterd
from clusterd.testing import Simulation

FIRST, LAST = map(int, os.environ.get("SEEDS", "1-150").split("-"))
LEAVES = ["run", "run", "fail", "call", "sleep", "signal", "signal_timeout", "random", "yield"]
BRANCHES = ["sequence", "gather", "settle", "race", "timeout", "try", "finally", "as_completed", "cancel", "child",
            "group"]


def generate(rng, depth):
    if depth == 0 or rng.random() < 0.15:
        return [rng.choice(LEAVES), rng.random(), []]
    return [rng.choice(BRANCHES), rng.random(), [generate(rng, depth - 1) for _ in range(rng.randint(2, 3))]]


def double(n: float) -> float:
    return 2 * n


async def generated(ctx, tree):
    seen = []

    def name():
        return f"step-{zlib.crc32(repr(seen).encode())}"

    async def leaf(kind, number):
        if kind == "run":
            return await ctx.run(name(), lambda: number)
        if kind == "fail":
            return await ctx.run(name(), lambda: 1 / (number < 0.5), retries=1, backoff=0.1)
        if kind == "call":
            return await ctx.call(double, number)
        if kind in ("sleep", "yield"):
            return await asyncio.sleep(number if kind == "sleep" else 0)
        if kind == "random":
            return [ctx.random(), str(ctx.now())]
        return await ctx.signal("s", timeout=number if kind == "signal_timeout" else 5)

    async def branch(kind, number, parts):
        if kind in ("gather", "settle"):
            return repr(await asyncio.gather(*map(visit, parts), return_exceptions=kind == "settle"))
        if kind == "race":
            tasks = [asyncio.create_task(visit(part)) for part in parts]
            done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            for task in pending:
                task.cancel()
            return [task.result() for task in done]
        if kind == "timeout":
            return await asyncio.wait_for(visit(parts[0]), number)
        if kind == "as_completed":
            return [await each for each in asyncio.as_completed([visit(part) for part in parts])]
        if kind == "child":
            return await ctx.start(generated, parts[0])
        if kind == "cancel":
            task = asyncio.create_task(visit(parts[0]))
            await visit(parts[1])
            return task.cancel()
        if kind == "group":
            async with asyncio.TaskGroup() as group:
                return len([group.create_task(visit(part)) for part in parts])
        if kind == "finally":
            try:
                return await visit(parts[0])
            finally:
                await visit(parts[1])
        if kind == "try":
            try:
                return await visit(parts[0])
            except Exception:
                return await visit(parts[1])
        return [await visit(part) for part in parts]

    async def visit(node):
        kind, number, parts = node
        try:
            value = await (branch(kind, number, parts) if parts else leaf(kind, number))
        except BaseException as error:
            seen.append([number, type(error).__name__])
            raise
        seen.append([number, value])
        return value

    for part in tree[2] or [tree]:
        try:
            await visit(part)
        except Exception:
            if tree[1] < 0.3:
                raise
    return await ctx.run(name(), lambda: len(seen))


def outcome(seed, replay):
    rng = random.Random(seed)
    test = Simulation(seed=seed, replay=replay)
    for n in range(rng.randrange(6)):
        test.signal("s", n, after=rng.random() * 3)
    if rng.random() < 0.3:
        test.cancel(after=rng.random() * 3)
    try:
        return "completed", test.run(generated, generate(rng, 4)), test.steps
    except clusterd.WorkflowError as error:
        assert "NondeterminismError" not in str(error)
        return error.state, str(error), test.steps


def test_generated_functions_replay_identically_after_every_outcome():
    states = collections.Counter()
    for seed in range(FIRST, LAST + 1):
        print("seed", seed)
        result = outcome(seed, replay=True)
        assert result == outcome(seed, replay=False)
        states[result[0]] += 1
    assert LAST - FIRST < 100 or len(states) == 3

"""The workflows of test_accepted.py, which says what each action does. scenario_careless.js has the same ones."""

import asyncio
import contextlib
import time
from typing import Any

import clusterd
from scenario_steps import PERSISTENT, effect, worker


def work(label: str, fails: bool) -> None:
    time.sleep(0.03)
    if fails:
        raise clusterd.NonRetryableError(label)
    effect(label)


@worker.workflow
async def errand(ctx: clusterd.Context, label: str, fails: bool) -> None:
    if fails:
        raise ValueError(label)


@worker.workflow
async def sink(ctx: clusterd.Context) -> list[str]:
    items = [await ctx.signal("item", str)]
    with contextlib.suppress(TimeoutError):
        items.append(await ctx.signal("item", str, timeout=0.02))
    await ctx.run("save", time.sleep, 0.03, **PERSISTENT)
    return items


async def begin(ctx: clusterd.Context, kind: str, label: str, fails: bool, sink: str) -> list[Any]:
    """The list keeps the caller from awaiting the operation."""
    if kind == "step":
        return [ctx.run(label, work, label, fails, **PERSISTENT)]
    if kind == "child":
        return [ctx.start(errand, label, fails)]
    if kind == "detached":
        return [ctx.start("Missing" if fails else "Errand", {"label": label, "fails": False}, detached=True)]
    if kind == "keyed":
        await ctx.start(errand, label, False, key=label)
        return [ctx.start(errand, label, fails, key=label, detached=True)]
    if kind == "send":
        return [ctx.send(clusterd.Key(label if fails else sink), "item", label, start=None if fails else START)]
    return [ctx.signal("item", str, timeout=0.1)]


START = clusterd.Start(sink)


@worker.workflow
async def careless(ctx: clusterd.Context, rounds: list[Any], received: list[str]) -> list[str]:
    async def read(operation: Any) -> None:
        with contextlib.suppress(TimeoutError):
            if (item := await operation) is not None:
                received.append(item)

    async def go_on(operation: Any, label: str) -> None:
        await operation
        await ctx.run(label, work, label, False, **PERSISTENT)

    for action in rounds[0]:
        kind, use = action["kind"], action["use"]
        [operation] = await begin(ctx, kind, action["label"], action["fails"], action["sink"])
        if use in ("await", "race"):
            with contextlib.suppress(clusterd.StepError):
                await read(operation if use == "await" else ctx.race(operation, ctx.sleep(0.01)))
        elif use == "task" and kind == "step" and not rounds[1:]:
            asyncio.create_task(go_on(operation, action["label"] + "/next"))
        elif use == "task":
            asyncio.create_task(read(operation))
        elif use == "cancel":
            await ctx.sleep(0.02)
            operation.cancel()
        if kind == "child" and use in ("forget", "task"):
            with contextlib.suppress(clusterd.StepError):
                await ctx.wait(await operation.id())
            await ctx.sleep(0.001)
    return await ctx.restart(rounds[1:], received) if rounds[1:] else received

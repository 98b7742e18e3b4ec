"""The scenarios of flow control, failure handlers and events. Each uses its instance id as the tenant or the key."""

import asyncio
import contextlib
import datetime
from typing import Any

import clusterd
from clusterd import Context
from scenario_steps import step, worker


@worker.workflow
async def mourn(ctx: Context, workflow: str, args: Any) -> None:
    await ctx.send(args["parent"], "mourned", await step(ctx, "mourn", workflow))


@worker.workflow(on_failure=mourn)
async def doomed(ctx: Context, parent: int) -> None:
    raise ValueError(await step(ctx, "doom", "doomed"))


@worker.task(on_failure=mourn, retries=0)
def doomed_task(parent: int) -> None:
    raise ValueError("doomed")


@worker.workflow
async def handled(ctx: Context) -> Any:
    """Each failure starts its handler exactly once."""
    for failing in "Doomed", "DoomedTask":
        with contextlib.suppress(clusterd.StepError):
            await ctx.start(failing, {"parent": ctx.instance})
    mourned = [await ctx.signal("mourned"), await ctx.signal("mourned")]
    with contextlib.suppress(TimeoutError):
        mourned.append(await ctx.signal("mourned", timeout=0.05))
    return sorted(mourned)


@worker.workflow(limit_by="tenant", concurrency=1, rate="100/s")
async def serial(ctx: Context, tenant: int, n: int) -> None:
    await ctx.send(tenant, "turn", await step(ctx, "turn", n))


@worker.workflow(limit_by="tenant", when_busy="skip")
async def skipping(ctx: Context, tenant: int, n: int) -> int:
    return n


@worker.workflow(limit_by="tenant", when_busy="replace")
async def replacing(ctx: Context, tenant: int, n: int) -> int:
    return n


@worker.workflow(limit_by="tenant", debounce=0.02)
async def debouncing(ctx: Context, tenant: int, n: int) -> int:
    return n


@worker.workflow
async def flowing(ctx: Context) -> Any:
    """The starts of one answer arrive together, so their order and their outcomes are certain."""
    await asyncio.gather(*(ctx.start(serial, ctx.instance, n, priority=n) for n in range(3)))
    outcomes = [[await ctx.signal("turn") for _ in range(3)]]
    for workflow in skipping, replacing, debouncing:
        starts = [ctx.start(workflow, ctx.instance, n) for n in (1, 2)]
        ends = await asyncio.gather(*starts, return_exceptions=True)
        outcomes.append([end.reason if isinstance(end, clusterd.StepError) else end for end in ends])
    keyed = [ctx.start("Chain", {"n": n}, key=f"limited-{ctx.instance}", debounce=0.02) for n in (1, 2)]
    return [*outcomes, await asyncio.gather(*keyed)]


@worker.workflow(on="order.paid")
async def ship(ctx: Context, event: str, key: int, value: dict[str, datetime.datetime]) -> None:
    await ctx.emit("order.shipped", await step(ctx, "ship", [event, value["at"].year]), key=key)


@worker.workflow
async def announced(ctx: Context) -> Any:
    """One event wakes both waits with its key, and starts a workflow. Its value keeps its types."""
    waits = [ctx.event("order.paid", dict[str, datetime.datetime], key=ctx.instance) for _ in range(2)]
    other, shipped = ctx.event("order.paid", key="other"), ctx.event("order.shipped", key=ctx.instance)
    counts = await ctx.emit("order.paid", {"at": datetime.datetime(2030, 6, 1, tzinfo=datetime.UTC)}, key=ctx.instance)
    result = [counts.started, counts.woken, [(await wait)["at"].year for wait in waits], await shipped]
    other.cancel()
    return result


def emitting() -> Any:
    client = clusterd.Client()
    return [client.emit("nobody.listens", 1, key="a", idempotency_key="emitting")._asdict() for _ in range(2)]

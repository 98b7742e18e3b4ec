"""The scenarios of flow control, failure handlers and events. Each uses its instance id as the tenant or the key."""

import asyncio
import contextlib
import dataclasses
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
async def replacing(ctx: Context, tenant: int, n: int) -> Any:
    return await ctx.signal("never") if n == 1 else n


@worker.workflow(limit_by="tenant", debounce=0.02)
async def debouncing(ctx: Context, tenant: int, n: int) -> int:
    return n


@dataclasses.dataclass
class Count:
    n: int

    def __post_init__(self) -> None:
        if self.n < 0:
            raise ValueError("negative")


async def counting(ctx: Context, tenant: int, count: Count) -> int:
    return count.n


worker.workflow("CountQuietly", limit_by="tenant", debounce=0.02)(counting)
worker.workflow("CountAnew", limit_by="tenant", when_busy="replace")(counting)


@worker.workflow
async def rejecting(ctx: Context) -> Any:
    """The starts that a validator rejects do not displace the valid one before them."""
    outcomes = []
    for name in "CountQuietly", "CountAnew":
        starts = [ctx.start(name, {"tenant": ctx.instance, "count": {"n": n}}) for n in (1, -1, -2)]
        ends = await asyncio.gather(*starts, return_exceptions=True)
        outcomes.append([end.reason if isinstance(end, clusterd.StepError) else end for end in ends])
    return outcomes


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


@worker.workflow
async def looping(ctx: Context) -> Any:
    """The events that come while no wait is open are kept, and are not counted as woken."""
    first = ctx.event("tick", key=ctx.instance)
    counts = await asyncio.gather(*(ctx.emit("tick", n, key=ctx.instance) for n in range(5)))
    ticks = [await step(ctx, "tick", await first)]
    ticks += [await ctx.event("tick", key=ctx.instance) for _ in range(3)]
    return [[each.woken for each in counts[:4]], ticks]


@worker.workflow
async def batched(ctx: Context) -> Any:
    """A batch ends when it is full or its time is over, and keeps the types of its values. A loser takes no signal."""
    def send(year: int) -> Any:
        return ctx.send(ctx.instance, "date", datetime.datetime(year, 6, 1, tzinfo=datetime.UTC))

    async def take(size: int, within: float | None = None) -> Any:
        dates = await ctx.signals("date", datetime.datetime, max=size, within=within)
        return await step(ctx, "batch", [each.year for each in dates])

    await asyncio.gather(*map(send, range(2030, 2035)))
    batches = [await take(2), await take(2), await take(2, 0.01), await take(2, 0.01)]
    await send(2035)
    await ctx.race(ctx.signals("date", max=2), ctx.sleep(0.01))
    return [batches, await take(1)]


def emitting() -> Any:
    client = clusterd.Client()
    return [client.emit("nobody.listens", 1, key="a", idempotency_key="emitting")._asdict() for _ in range(2)]

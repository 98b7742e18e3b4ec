"""Workflow functions for pages.test.js and rules.js."""

import asyncio
import sys
from typing import Literal, Optional

import clusterd

worker = clusterd.Worker()


@worker.step(retries=0)
def weigh(text: str) -> int:
    clusterd.current_call().logger.warning("weighing %r", text)
    return {"one": 1}[text]


@worker.workflow
async def parcel(ctx: clusterd.Context, text: str) -> int:
    return await ctx.call(weigh, text)


@worker.workflow
async def shipment(
    ctx: clusterd.Context, texts: list[str], speed: Literal["Slow", "next-day"], note: Optional[str] = "none"
) -> list[object]:
    await ctx.run("label" if len(sys.argv) == 1 else sys.argv[1], lambda: "labelled")
    ctx.publish("status", {"speed": speed, "note": note})
    await ctx.signal("go")
    return list(await asyncio.gather(*(ctx.start(parcel, text) for text in texts)))


@worker.workflow
async def approval(ctx: clusterd.Context) -> bool:
    return await ctx.signal("open", bool)


@worker.workflow
async def offer(ctx: clusterd.Context) -> int:
    return await ctx.signal("amount", int)


if __name__ == "__main__":
    worker.run()

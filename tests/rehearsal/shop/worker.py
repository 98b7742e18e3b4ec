"""Replaces the worker of examples/stack. Each part of an order names its release, so that a mix of builds shows."""

import asyncio
import time

import clusterd
from database import database

RELEASE = 1
CAN_PRICE = True
worker = clusterd.Worker()
patient_step = worker.step(retries=10000, backoff=0.5, backoff_max=2)


def insert(key: str, text: str) -> str:
    """The key makes it commit once even if a restored cluster starts the order again."""
    statement = "INSERT INTO orders (item) VALUES (%s) RETURNING id || ':' || split_part(item, ' ', 2)"
    return database.transact(lambda connection: connection.execute(statement, [f"{key} {text}"]).fetchone()[0], key=key)


@patient_step
def price() -> int:
    if not CAN_PRICE:
        raise RuntimeError("this release cannot price")
    return RELEASE


@worker.step(retries=0)
def decline() -> None:
    if clusterd.current_call().attempt == 1:
        raise RuntimeError("the card is declined")


@patient_step
def charge(item: str, releases: str, quote: str) -> str:
    result = insert(item, f"{releases},{RELEASE}:{quote}")
    time.sleep(1)  # Most failures should find a step that has committed and not returned.
    return result


@patient_step
def withdraw(item: str) -> str:
    return insert(item, "cancelled")


@worker.workflow
async def order(ctx: clusterd.Context, item: str) -> str:
    priced_by = await ctx.call(price)
    if item.startswith("declined-"):
        await ctx.call(decline)
    try:
        quote = await ctx.start("Quote", {"item": item})
    except asyncio.CancelledError:
        await ctx.call(withdraw, item)
        raise
    return await ctx.call(charge, item, f"{priced_by},{RELEASE}", quote)


@worker.workflow(schedule="0 0 29 2 *")
async def take_stock(ctx: clusterd.Context) -> None:
    """Its schedule must end with the worker's job."""


worker.run()

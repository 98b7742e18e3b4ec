"""A saga with an approval. The stock is released if the order is rejected, times out, fails or is cancelled.

    python3 saga.py &
    id=$(clusterctl workflow start Checkout '{"id": "A-17", "cents": 4200}')
    clusterctl workflow signal $id approve true
    clusterctl workflow wait $id
"""

import asyncio
import logging
from dataclasses import dataclass
from datetime import timedelta

import clusterd

worker = clusterd.Worker()
log = logging.getLogger("shop")


@dataclass
class Order:
    id: str
    cents: int


def reserve(order: Order) -> str:
    log.info("reserving the stock for %s", order.id)
    return f"hold-{order.id}"


def release(hold: str) -> None:
    log.info("releasing %s", hold)


@worker.step(retries=5, rate="10/s")
def charge(order: Order) -> str:
    call = clusterd.current_call()
    if order.cents > 100_000:
        raise clusterd.NonRetryableError("the card was declined")
    # A step can run more than once. A real payment provider takes this key, and charges once for it.
    log.info("charging %d cents with the idempotency key %s", order.cents, call.idempotency_key)
    return f"receipt-{order.id}"


@worker.workflow
async def checkout(ctx: clusterd.Context, order: Order) -> str:
    hold = await ctx.run("reserve", lambda: reserve(order))
    try:
        if not await ctx.signal("approve", bool, timeout=timedelta(days=1)):
            raise clusterd.NonRetryableError("rejected")
        return await ctx.call(charge, order)
    except (Exception, asyncio.CancelledError):
        await ctx.run("release", lambda: release(hold))
        raise


if __name__ == "__main__":
    worker.run()

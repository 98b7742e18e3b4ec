"""A shopping cart: one keyed workflow for each customer, which answers requests and ends when it is left alone.

    python3 cart.py &
    python3 cart.py ann add lamp
    python3 cart.py ann remove lamp
    python3 cart.py ann checkout
"""

import sys
from dataclasses import dataclass
from datetime import timedelta
from typing import Literal

import clusterd

PRICES = {"lamp": 4200, "tea": 350}

worker = clusterd.Worker()


@dataclass
class Change:
    action: Literal["add", "remove", "checkout"]
    item: str = ""


def charge(cents: int) -> str:
    # A step can run more than once. A real payment provider takes this key, and charges once for it.
    call = clusterd.current_call()
    return f"charged {cents} cents with the key {call.idempotency_key}"


@worker.workflow
async def cart(ctx: clusterd.Context) -> list[str]:
    """Returns what was bought. It handles one request at a time, so it needs no lock."""
    items: list[str] = []
    while True:
        try:
            request = await ctx.request("change", Change, timeout=timedelta(days=7))
        except TimeoutError:
            return []
        action, item = request.value.action, request.value.item
        if action == "checkout" and items:
            request.reply(await ctx.run("charge", charge, sum(PRICES[each] for each in items)))
            return items
        if action == "checkout":
            request.refuse("the cart is empty")
        elif action == "add" and item in PRICES:
            items.append(item)
            request.reply(", ".join(items))
        elif action == "remove" and item in items:
            items.remove(item)
            request.reply(", ".join(items))
        else:
            request.refuse(f"there is no {item}")


def change(customer: str, action: str, item: str = "") -> str:
    """A web application would do this in its handler. A request that comes after a checkout gets a new cart."""
    start = clusterd.Start(cart, labels={"customer": customer})
    key = clusterd.Key(f"cart-{customer}")
    return str(clusterd.Client().request(key, "change", {"action": action, "item": item}, start=start, timeout=60))


if __name__ == "__main__":
    if len(sys.argv) == 1:
        worker.run()
    else:
        try:
            print(change(*sys.argv[1:]))
        except clusterd.RequestError as error:
            sys.exit(f"refused: {error.message}")

"""A worker that was written for release 0.4 and is deployed. shop.js is the same in JavaScript.

released/0.4 has this file in two builds, so it must never change. Build 2 cannot replay an order of build 1.
"""

import os

import clusterd

BUILD = os.environ["CLUSTERD_BUILD"]
worker = clusterd.Worker()


@worker.step("PyShip")
def ship() -> str:
    return f"shipped by {BUILD}"


def charge() -> str:
    clusterd.current_call().stream("progress").write("charging")
    return f"charged by {BUILD}"


@worker.workflow("PyOrder")
async def order(ctx: clusterd.Context) -> list[object]:
    charged = await ctx.run(f"charge {BUILD}", charge)
    ctx.publish("pay", await ctx.link("paid", ttl=3650 * 86400))
    request = await ctx.request("total", int)
    paid = await ctx.signal("paid", int)
    request.reply(request.value + paid)
    ctx.stream("progress").write("paid")
    return [charged, paid, await ctx.call(ship)]


worker.run()

"""The counterpart of `three` in clusterd_function.py: a handler with three durable steps, as an ASGI application."""

import restate  # type: ignore[import]
from payloads import Value, pack, unpack

service = restate.Service("Three")


async def add_one(n: int) -> Value:
    return pack(n + 1)


@service.handler()
async def run(ctx: restate.Context, request: dict[str, int]) -> dict[str, int]:
    n = request["n"]
    for step in "first", "second", "third":
        n = unpack(await ctx.run_typed(step, add_one, n=n))
    return {"n": n}


app = restate.app([service])

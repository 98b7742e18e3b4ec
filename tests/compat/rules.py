"""A worker that was written for release 0.11, with typed values, events, a debounce and a failure handler.

released/0.11 has journals of these functions, so their operations must never change. With the argument `start`, this
program starts PyTyped instead. rules.js is the counterpart in JavaScript.
"""

import dataclasses
import datetime
import enum
import sys
from decimal import Decimal
from typing import Any

import clusterd

worker = clusterd.Worker()


class Size(enum.Enum):
    SMALL = 1
    LARGE = 2


@dataclasses.dataclass
class Line:
    price: Decimal
    size: Size


# The annotation says nothing about the members, so only the stored types can restore them.
Value = dict[str, Any]
VALUE = {"day": datetime.date(2020, 2, 29), "pair": (Decimal("1.10"), b"\xff"), "tags": {7}}
LINE = Line(Decimal("0.10"), Size.LARGE)


@worker.step("PyEcho")
def echo(value: Value) -> Value:
    return value


@worker.workflow("PyTyped")
async def typed(ctx: clusterd.Context, value: Value, line: Line) -> str:
    seen = [value, line, await ctx.call(echo, value), await ctx.run("copy", lambda: VALUE),
            await ctx.signal("value", type=Value)]
    await ctx.signal("go")
    seen.append(await ctx.call(echo, value))
    return "equal" if seen == [VALUE, LINE, VALUE, VALUE, VALUE, VALUE] else repr(seen)


@worker.workflow("PyListen")
async def listen(ctx: clusterd.Context) -> list[int]:
    first = await ctx.event("tick", key="k")
    await ctx.signal("go")
    return [first, *[await ctx.event("tick", key="k") for _ in range(3)]]


@worker.workflow("PySubscriber", on="order.paid")
async def subscriber(ctx: clusterd.Context, value: int) -> int:
    return value


@worker.workflow("PyDebounced", limit_by="tenant", debounce=20)
async def debounced(ctx: clusterd.Context, tenant: str, n: int) -> int:
    return n


@worker.workflow("PyAlert")
async def alert(ctx: clusterd.Context, workflow: str, key: str | None) -> str:
    await ctx.signal("go")
    return f"{workflow} {key}"


@worker.workflow("PyFragile", on_failure=alert)
async def fragile(ctx: clusterd.Context) -> None:
    await ctx.signal("go")
    raise clusterd.NonRetryableError("declined")


if sys.argv[1:] == ["start"]:
    client = clusterd.Client()
    client.start(typed, VALUE, LINE, key="PyTyped")
    client.signal(clusterd.Key("PyTyped"), "value", VALUE)
else:
    worker.run()

"""A worker that was written for release 0.3. functions.js is the same in JavaScript, and functions_lib.sh drives both.

released/0.3 has journals of these functions, so their operations must never change. Each function does some work, waits
for the signal `go`, and is then replayed by another worker. The argument names the worker: `first` or `second`.
"""

import asyncio
import collections
import dataclasses
import datetime
import decimal
import enum
import pathlib
import sys
import time
import uuid
import zoneinfo
from typing import Any, Literal, NamedTuple, Optional, TypedDict, Union

import clusterd
import pydantic
from clusterd import Context

WORKER = sys.argv[1]
CENTURY = datetime.timedelta(days=36500)
NOON = datetime.datetime(2020, 2, 29, 12, 0, 0, 123456, datetime.timezone.utc)
worker = clusterd.Worker()


class Color(enum.Enum):
    RED = "red"
    BLUE = "blue"


class Level(enum.IntEnum):
    HIGH = 2


class Point(NamedTuple):
    x: int
    y: float = 0.5


class Label(TypedDict):
    text: str


@dataclasses.dataclass
class Order:
    item: str
    color: Color = Color.RED
    note: Optional[str] = None
    tags: list[str] = dataclasses.field(default_factory=list)
    total: int = dataclasses.field(default=0, init=False)


class Address(pydantic.BaseModel):
    city: str = "Oslo"


class Customer(pydantic.BaseModel):
    name: str = pydantic.Field(alias="fullName")
    visits: int = 3
    email: Optional[str] = None
    color: Color = Color.BLUE
    since: datetime.datetime = NOON
    address: Address = pydantic.Field(default_factory=Address)


def totalled() -> Order:
    order = Order("jam", Color.BLUE, "soon", ["a"])
    order.total = 7
    return order


# These are recorded as plain JSON, and rebuilt from their annotation.
TYPED: dict[str, tuple[Any, Any]] = {
    "dataclass": (Order, totalled()),
    "model": (Customer, Customer(fullName="Ada")),
    "models": (list[Customer], [Customer(fullName="Bo", visits=0, email="bo", address=Address(city="Rome"))]),
    "enum": (Color, Color.BLUE),
    "int enum": (Level, Level.HIGH),
    "named tuple": (Point, Point(1)),
    "typed dict": (Label, {"text": "t"}),
    "literal": (Literal["a", "b"], "b"),
    "union": (Union[int, datetime.date], NOON.date()),
    "none": (Optional[int], None),
    "datetime": (datetime.datetime, NOON),
    "naive datetime": (datetime.datetime, NOON.replace(tzinfo=None)),
    "time": (datetime.time, NOON.time()),
    "timedelta": (datetime.timedelta, datetime.timedelta(days=1, microseconds=1500)),
    "decimal": (decimal.Decimal, decimal.Decimal("1.50")),
    "uuid": (uuid.UUID, uuid.UUID(int=7)),
    "path": (pathlib.Path, pathlib.Path("a/b")),
    "bytes": (bytes, b"\0\1\xff"),
    "tuple": (tuple[int, str], (1, "a")),
    "set": (set[int], {1, 2}),
    "frozenset": (frozenset[int], frozenset({3})),
    "number keys": (dict[int, Color], {2: Color.RED, 1: Color.BLUE}),
    "large integer": (int, 2 ** 70 + 1),
    "whole float": (float, 2.0),
}
# These are recorded with the names of their classes.
TAGGED: dict[str, Any] = {
    **{name: value for name, (_, value) in TYPED.items()},
    "plain": {"z": [True, None, -0.1, 1e300], "a": 'grüße "😀"\n'},
    "zoned": datetime.datetime(2020, 10, 25, 2, 30, tzinfo=zoneinfo.ZoneInfo("Europe/Oslo"), fold=1),
    "tuple keys": {(1, 2): b"x"},
    "tag as a key": {"$python": "set", "value": []},
    "counter": collections.Counter("aab"),
    "ordered dict": collections.OrderedDict(b=1, a=2),
    "defaultdict": collections.defaultdict(list, a=[NOON]),
}


def differences(name: str, got: Any, expected: Any) -> list[str]:
    """The repr shows types and order, which == ignores. A model's repr depends on the class of its time zones."""
    same = got == expected and ("Customer(" in repr(got) or repr(got) == repr(expected))
    return [] if same and type(got) is type(expected) else [f"{name} is {got!r} instead of {expected!r}"]


async def handover(ctx: Context, seen: Any = None) -> None:
    """Waits for the second worker, and fails unless its replay has `seen` exactly what the first worker saw."""
    recorded = await ctx.run("witness", lambda: f"{WORKER} {seen!r}")
    await ctx.signal("go")
    if recorded != f"first {seen!r}":
        raise clusterd.NonRetryableError(f"the journal has {recorded}, but the replay has {seen!r}")


def fail(error: Exception) -> Any:
    raise error


@worker.step("PyEcho", retries=1, rate="1000/s", concurrency=50, timeout=CENTURY / 10)
def echo(order: Order, customer: Customer, data: bytes = b"default") -> tuple[Order, Customer, bytes]:
    return order, customer, data


@worker.step("PyRefuse", retries=1, backoff=0.01)
async def refuse() -> None:
    raise KeyError("no such key")


@worker.step("PyBlock", retries=100, backoff=0.01, timeout=CENTURY / 10)
def block() -> str:
    while WORKER == "first":
        time.sleep(1)
    return WORKER


@worker.workflow("PyValues")
async def values(ctx: Context, order: Order, customer: Customer, day: datetime.date, count: int = 4) -> list[str]:
    found = differences(
        "the arguments", (order, customer, day, count), (Order("tea"), Customer(fullName="Ada"), NOON.date(), 4)
    )
    tagged = await asyncio.gather(*(ctx.run(name, lambda name=name: TAGGED[name]) for name in TAGGED))
    for (name, expected), got in zip(TAGGED.items(), tagged):
        found += differences(name, got, expected)
    for name, (hint, expected) in TYPED.items():
        found += differences(f"typed {name}", await ctx.run(name, lambda: expected, type=hint), expected)
    found += differences("a call", await ctx.call(echo, order, customer), (order, customer, b"default"))
    found += differences("a signal", await ctx.signal("order", Order), Order("rye", Color.BLUE))
    await handover(ctx)
    return found + differences("a later call", await ctx.call(echo, order, customer, b"\0"), (order, customer, b"\0"))


@worker.workflow("PyOperations")
async def operations(ctx: Context) -> list[Any]:
    drawn: list[Any] = [ctx.random(), ctx.uuid(), ctx.now()]
    results: list[Any] = [ctx.changed("a change"), await ctx.call("Double", n=2)]
    results.append(await ctx.run(
        "flaky", lambda: 2 if clusterd.current_call().attempt > 1 else fail(OSError("again")), backoff=0.01
    ))
    await ctx.sleep(0.001)
    await ctx.sleep_until(NOON)
    results.append(await ctx.signal("number", int, key={"id": 1}))
    for wait in ctx.signal("never", timeout=0.001), asyncio.wait_for(ctx.signal("never too"), 0.001):
        try:
            await wait
        except (TimeoutError, asyncio.TimeoutError):
            results.append("timeout")
    racers = [ctx.sleep(CENTURY), ctx.run("winner", lambda: "won")]
    done, losers = await asyncio.wait(racers, return_when=asyncio.FIRST_COMPLETED)
    results.append(done.pop().result())
    losers.pop().cancel()

    async def branch(name: str) -> None:
        for turn in range(2):
            drawn.append((await ctx.run(f"{name} {turn}", lambda: name), ctx.random(), ctx.now()))
            await asyncio.sleep(0.001 * turn)

    await asyncio.gather(branch("a"), branch("b"), asyncio.create_task(branch("c")))
    for operation in asyncio.as_completed([ctx.call("Double", n=n) for n in range(3)]):
        drawn.append(await operation)
    ctx.publish("progress", {"at": NOON.date()})
    timer, keyed = ctx.sleep(CENTURY), ctx.signal("keyed", key={"b": 1, "a": 2})
    await handover(ctx, drawn)
    return results + [timer.done(), ctx.changed("a change"), await keyed]


@worker.workflow("PyBroken")
async def broken(ctx: Context) -> None:
    raise ValueError("broken child")


@worker.workflow("PyErrors")
async def errors(ctx: Context) -> list[str]:
    caught: list[clusterd.StepError] = []
    for attempt in (
        lambda: ctx.run("exhausted", lambda: fail(ValueError("bad value")), retries=1, backoff=0.01),
        lambda: ctx.run("final", lambda: fail(clusterd.NonRetryableError("declined"))),
        lambda: ctx.run("slow", lambda: time.sleep(1), timeout=0.01, retries=0),
        lambda: ctx.call(refuse),
        lambda: ctx.call("Refuse"),
        lambda: ctx.call("Missing"),
        lambda: ctx.start(broken),
    ):
        try:
            await attempt()
        except clusterd.StepError as error:
            caught.append(error)
    await handover(ctx, [(one.step, one.cause, one.type, one.message, one.traceback, str(one)) for one in caught])
    return [f"{each.step} {each.cause}" for each in caught] + [f"{each.type}: {each.message}" for each in caught[:2]]


@worker.workflow("PySignals")
async def signals(ctx: Context, items: Optional[list[int]] = None) -> list[int]:
    if items is None:
        await ctx.restart([await ctx.signal("item", int)])
    taken = ctx.signal("late", int)
    items = [*items, await ctx.signal("item", int)]
    await handover(ctx, items)
    return items + [await ctx.signal("item", int) for _ in range(3)] + [await taken]


@worker.workflow("PyChild")
async def child(ctx: Context, n: int) -> int:
    return n + await ctx.signal("add", int)


@worker.workflow("PyParent")
async def parent(ctx: Context) -> list[Any]:
    queue = f"children of {ctx.instance}"
    finished, stopped, abandoned = (ctx.start(child, n) for n in (10, 20, 30))
    running, queued = ctx.start(child, 40, queue=queue, priority=5), ctx.start(child, 50, queue=queue)
    detached = ctx.start(child, 60, key=f"child of {ctx.instance}", detached=True)
    delayed = ctx.start(child, 70, delay=CENTURY)
    await finished.signal("add", 1)
    await queued.signal("add", 5)
    results: list[Any] = [await finished, await ctx.start("Completed", {"n": 1})]
    abandoned.cancel()
    await stopped.stop()
    try:
        await stopped
    except clusterd.StepError as error:
        results.append(error.cause)
    await handover(ctx, [await running.id(), await delayed.id()])
    await running.signal("add", 4)
    await ctx.send(await detached.id(), "add", 6)
    return results + [await running, await queued, await detached]


@worker.workflow("PyCancelled")
async def cancelled(ctx: Context) -> None:
    undone = []

    async def branch(name: str, operation: Any) -> None:
        try:
            await operation
        finally:
            undone.append(await ctx.run(f"undo {name}", lambda: name))

    try:
        await asyncio.gather(
            branch("timer", ctx.sleep(CENTURY)), branch("child", ctx.start(child, 0)),
            branch("signal", ctx.signal("cancel me")), return_exceptions=True,
        )
    except asyncio.CancelledError:
        recorded = await ctx.run("witness", lambda: undone)
        await ctx.signal("go")
        ctx.publish("undone", sorted(undone) if recorded == undone else [recorded, undone])
        raise


@worker.workflow("PyFailed")
async def failed(ctx: Context, compensate: bool) -> list[str]:
    before = await ctx.run("before", lambda: WORKER)
    try:
        return [before, await ctx.run("repaired", lambda: WORKER if WORKER == "second" else fail(OSError()), retries=0)]
    except clusterd.StepError:
        if compensate:
            await ctx.run("compensate", lambda: None)
        raise


@worker.workflow("PyInterrupted")
async def interrupted(ctx: Context) -> list[str]:
    run = ctx.run("block", block, retries=100, backoff=0.01, timeout=CENTURY / 10)
    return await asyncio.gather(run, ctx.call(block))


worker.run()

"""A user's program, for test_types.py. mypy --strict must report exactly the lines that end in "wrong"."""

import asyncio
from dataclasses import dataclass
from datetime import timedelta
from typing import Literal, Optional

import clusterd
from clusterd.testing import Simulation

worker = clusterd.Worker()


@dataclass
class Order:
    id: str
    cents: int


@worker.step(retries=5, rate="10/s")
def charge(order: Order) -> str:
    return order.id


@worker.step
async def weigh(order: Order, grams: int = 0) -> int:
    return grams


async def count() -> int:
    return 1


@worker.workflow
async def checkout(ctx: clusterd.Context, order: Order) -> str:
    cents: int = await ctx.run("price", lambda: order.cents) + await ctx.run("count", count)
    approved: bool = await ctx.signal("approve", bool, timeout=timedelta(days=1))
    note: Optional[str] = await ctx.signal("note", Optional[str]) or await ctx.signal("size", Literal["s", "l"])
    ctx.publish("note", note)
    receipt, grams = await asyncio.gather(ctx.call(charge, order), ctx.call(weigh, order, grams=cents))
    grams += await asyncio.wait_for(asyncio.create_task(ctx.call(weigh, order)), 5)
    child = ctx.start(checkout, order, key="again")
    await child.signal("approve", approved)
    receipt += await child + await ctx.call("Other", {"grams": grams})
    receipt += await ctx.run("charge", charge, order) + str(await ctx.run("weigh", weigh, order, 5) + 1)
    await ctx.run("charge", charge, order.id)  # wrong
    await ctx.call(charge, order.id)  # wrong
    await ctx.call(weigh, order, kilos=1)  # wrong
    cents = await ctx.call(charge, order)  # wrong
    receipt = await ctx.run("count", count)  # wrong
    receipt = await ctx.run("price", lambda: order.cents)  # wrong
    receipt = await ctx.signal("approve", bool)  # wrong
    cents = await ctx.start(checkout, order)  # wrong
    ctx.start(checkout, 5)  # wrong
    await ctx.sleep("1s")  # wrong
    request = await ctx.request("change", Order, timeout=5)
    request.reply(request.value.cents + len(await ctx.link("paid")))
    await ctx.run("charge", charge, order, rate="5/s", limit_by=order.id, interruptible=True)
    cents = request.value.id  # wrong
    ctx.start(checkout, order, labels={"cents": cents})  # wrong
    if approved:
        return await ctx.restart(order)
    return receipt


async def callers(client: clusterd.Client, other: clusterd.AsyncClient, order: Order) -> str:
    text: str = client.run(checkout, order, timeout=5) + await other.run(checkout, order)
    text += Simulation().run(checkout, order).replace("a", client.run("Checkout", {"order": order}))
    number: int = await other.start(checkout, order, queue="q")
    await other.signal(clusterd.Key("again"), "approve", number)
    number = await other.count(labels={"a": "b"}) + await other.start(checkout, order, labels={"a": "b"}, deadline=5)
    async for chunk in other.stream(number, "tokens"):
        text = chunk.position  # wrong
    number = client.run(checkout, order)  # wrong
    number = await other.run(checkout, order)  # wrong
    client.start(checkout, "order")  # wrong
    client.start(checkout)  # wrong
    await other.cancel("again")  # wrong
    Simulation().run(checkout, 5)  # wrong
    return text


@worker.task(retries=1, schedule="@daily")
async def report(days: int = 1) -> str:
    return "report"


@worker.task
def total(order: Order) -> int:
    return order.cents


async def tasks(ctx: clusterd.Context, client: clusterd.Client, other: clusterd.AsyncClient, order: Order) -> None:
    text: str = client.run(report, 7) + await other.run(report) + await ctx.start(report) + await ctx.call(report)
    number: int = client.start(total, order, key=text, debounce=30) + client.run(total, order) + total(order)
    number = client.start_many(total, [{"order": order}])[0] + client.start(checkout, order, debounce_max=number)
    text = client.run(total, order)  # wrong
    ctx.call(total, "order")  # wrong
    client.start(charge, order)  # wrong


def pack(sizes: list[float]) -> bytes:
    return b""


@worker.workflow
async def ship(ctx: clusterd.Context, sizes: list[float]) -> bytes:
    await ctx.run("pack", pack, sizes, retry=1)  # wrong
    return await ctx.run("pack", pack, sizes, retries=1)


async def options(client: clusterd.Client, other: clusterd.AsyncClient) -> bytes:
    client.start(ship, [1.5], timeout=5)  # wrong
    await other.run(ship, [1.5], key=5)  # wrong
    return client.run(ship, [1.5], timeout=5) + await other.run(ship, [1.5], key="a")


def outputs(call: clusterd.Call) -> tuple[clusterd.File, clusterd.Directory, "clusterd.File | str", str]:
    file = call.output_file("a")
    print(call.output_file("a") + 1)  # wrong
    return file, call.output_directory("b"), file, file if isinstance(file, str) else file["name"]


paid = clusterd.EventType("order.paid", Order)
approve = clusterd.SignalType("approve", bool)
note = clusterd.SignalType("note", str | None)


@worker.workflow(on=[paid, "order.free"])
async def handles(ctx: clusterd.Context, value: Order) -> tuple[Order, list[bool], str | None, str]:
    await ctx.emit(paid, value)
    await ctx.send(1, note, None)
    await ctx.emit(paid, value.id)  # wrong
    await ctx.emit(approve, True)  # wrong
    await ctx.send(1, approve, "yes")  # wrong
    await ctx.start(handles, value).signal(approve, None)  # wrong
    await ctx.signal(paid)  # wrong
    await ctx.link(paid)  # wrong
    print((await ctx.event(paid)).total)  # wrong
    print((await ctx.signal(note)).upper())  # wrong
    return await ctx.event(paid), await ctx.signals(approve, max=2), await ctx.signal(note), await ctx.link(approve)


async def senders(client: clusterd.Client, other: clusterd.AsyncClient, order: Order) -> None:
    client.emit(paid, order)
    client.emit("any")
    await other.signal(1, approve, True)
    await other.signal(1, "any", order)
    client.start(handles, order, key="a", signal=approve(True))
    client.emit(paid, {"id": "a"})  # wrong
    client.signal(1, approve, 1)  # wrong
    await other.emit(paid, 5)  # wrong
    await other.signal(1, approve, "yes")  # wrong
    client.start(handles, order, key="a", signal=approve("yes"))  # wrong
    Simulation().signal(approve, "yes")  # wrong
    worker.workflow(on=approve)  # wrong

"""Workflows for what the manual promises about order, errors, closures, bad functions and cancellation.

test_scenarios.py says what each must do.
"""

import asyncio
import contextvars
import datetime
import os
import time
import uuid
from typing import Any

import clusterd
import pydantic
from scenario_steps import effect, step, worker
from support import until

tenant: contextvars.ContextVar[str] = contextvars.ContextVar("tenant")


def hold(label: str) -> None:
    """Runs until the test creates a file."""
    effect(f"{label}-began")
    until(lambda: os.path.exists(os.environ["SCENARIO_EFFECTS"] + ".go"))
    effect(f"{label}-ended")


@worker.workflow
async def cart(ctx: clusterd.Context) -> Any:
    items: list[str] = []
    while True:
        ctx.publish("items", items)
        item = await ctx.race(ctx.signal("checkout"), ctx.signal("add"))
        if item is None:
            ctx.log("items:", len(items))
            return items
        items.append(item)


@worker.workflow
async def family(ctx: clusterd.Context) -> Any:
    child, other = ctx.start(cart), ctx.start(cart)
    await child.signal("add", "tea")
    await ctx.send(await child.id(), "checkout")
    await other.stop()
    ctx.signal("never").cancel()
    await ctx.sleep_until(ctx.now() + datetime.timedelta(milliseconds=10))
    own = await ctx.run("own", lambda: [clusterd.current_call().instance, clusterd.current_call().attempt])
    try:
        return await other
    except clusterd.StepError as error:
        return [await child, error.reason, ctx.changed("new"), own == [ctx.instance, 1]]


@worker.step
def capitalize(file: clusterd.File) -> clusterd.File:
    call = clusterd.current_call()
    call.logger.info("in %s", call.process)
    path = call.directory / "loud"
    path.write_text(call.input_file(file).read_text().upper())
    return call.output_file(path)


@worker.workflow
async def shout(ctx: clusterd.Context, file: clusterd.File) -> clusterd.File:
    return await ctx.call(capitalize, file)


def decline() -> None:
    raise clusterd.NonRetryableError("declined", details={"code": 51}) from TypeError("no funds")


@worker.step("Decline")
def decline_remotely() -> None:
    decline()


@worker.workflow
async def failing(ctx: clusterd.Context) -> None:
    decline()


@worker.workflow
async def details(ctx: clusterd.Context) -> Any:
    found = []
    for operation in ctx.run("Decline", decline), ctx.call(decline_remotely), ctx.start(failing):
        try:
            await operation
        except clusterd.StepError as error:
            cause = "no funds" in str(error.__cause__) and "no funds" in error.traceback
            found.append([error.step, error.type, error.message, error.details, cause])
    return found


class Order(pydantic.BaseModel):
    id: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)


@worker.workflow
async def defaults(ctx: clusterd.Context, order: Order) -> Any:
    ids = f"{order.id} {(await ctx.signal('order', Order)).id}"
    recorded = await step(ctx, "record", ids)
    ctx.publish("ready", True)
    await ctx.signal("go")
    return recorded == ids


@worker.workflow
async def closures(ctx: clusterd.Context, name: str) -> Any:
    tenant.set(name)
    users = ["ann", "bob", "cy"]
    closed = [ctx.run("mail", lambda: f"{tenant.get()}:{user}") for user in users]
    passed = [ctx.run("mail", str.upper, user) for user in users]
    return [await asyncio.gather(*closed), await asyncio.gather(*passed)]


@worker.workflow
async def background(ctx: clusterd.Context) -> Any:
    async def handle() -> None:
        await ctx.sleep(0)
        raise TypeError("the handler is broken")

    task = asyncio.create_task(handle())
    await ctx.signal("go")
    return task.done()


@worker.workflow
async def innocent(ctx: clusterd.Context) -> Any:
    await ctx.run("hold", lambda: hold("hold"), retries=0)
    return "unharmed"


@worker.workflow
async def talks(ctx: clusterd.Context) -> None:
    def talk() -> None:
        effect("talk")
        clusterd.current_call().logger.info("first line")
        hold("hold")
        clusterd.current_call().logger.info("second line")

    await ctx.run("talk", talk)


@worker.workflow
async def crashes(ctx: clusterd.Context) -> None:
    def crash() -> None:
        call = clusterd.current_call()
        with open(os.environ["SCENARIO_EFFECTS"], "a") as effects:  # Without the delay of `effect`.
            effects.write(f"{call.instance} {call.ref} crash\n")
        os._exit(9)

    await ctx.run("crash", crash, retries=0)


@worker.workflow
async def awaits_client(ctx: clusterd.Context) -> Any:
    await clusterd.AsyncClient().workers()
    await ctx.sleep(0)


@worker.workflow
async def spins(ctx: clusterd.Context) -> Any:
    while True:
        pass


@worker.workflow
async def overruns(ctx: clusterd.Context) -> Any:
    try:
        await ctx.run("overrun", lambda: time.sleep(600), timeout=0.05, retries=0)
    except clusterd.StepError as error:
        return error.reason


@worker.step(retries=0)
def reserve() -> None:
    effect("reserve-began")
    clusterd.current_call().cancelled.wait(60)
    hold("undo")


@worker.workflow
async def booking(ctx: clusterd.Context, how: str) -> Any:
    def refuse() -> None:
        raise OSError(effect("reserve-began"))

    try:
        if how == "call":
            await ctx.call(reserve)
        elif how == "run":
            await ctx.run("Reserve", lambda: hold("reserve"), retries=0)
        else:
            await ctx.run("Reserve", refuse, retries=100, backoff=10, backoff_max=10)
        await ctx.signal("never")
    finally:
        ctx.publish("interrupted", ctx.interrupted)
        await step(ctx, "release")

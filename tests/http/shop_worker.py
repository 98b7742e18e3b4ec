"""The program of the worker jobs in the tests. The file `build.json` beside it says how this build behaves:

    label    a text that tells it from the other builds
    first    the name of the first run of Order and Fragile; builds that differ in it cannot replay them for each other
    prefix   the start of all names
    dies     it exits before it declares
    needs    it does so if this file is missing
    rate     of the step Pack
    fixed    the step Flaky succeeds
    extra    it has the step Extra, which fails once, and the workflow Spare
    backoff  of the step Extra
    nightly  it has a workflow with a schedule
    discount it has the workflow Bill, whose argument has a field with this name if the value is true
    option   the option `move` of the workflow Order

It also exits if the variable NEEDS names a missing file.

Each attempt of a step appends its name, its node and the time to the file `journal`, and then waits while the file
`journal.NAME` exists.
"""

import json
import os
import sys
import time
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import clusterd

build = json.loads(Path("build.json").read_text())
if build.get("dies") or not Path(build.get("needs", ".")).exists():
    sys.exit("this build cannot start")
if not Path(os.environ.get("NEEDS", ".")).exists():
    sys.exit("cannot find " + os.environ["NEEDS"])
worker = clusterd.Worker(concurrency=build.get("concurrency", 16))
prefix = build.get("prefix", "")


def note(what: str, seconds: float) -> str:
    with open(build["journal"], "a") as journal:
        journal.write(json.dumps([what, os.environ["CLUSTERD_NODE"], time.time()]) + "\n")
    time.sleep(seconds)
    while os.path.exists(f"{build['journal']}.{what}"):
        time.sleep(0.02)
    return str(build["label"])


@worker.step(prefix + "Pack", retries=0, rate=build.get("rate"))
def pack(what: str, seconds: float = 0) -> str:
    return note(what, seconds)


@worker.step(prefix + "Flaky", retries=1000, backoff=0.2, backoff_max=0.2)
def flaky() -> str:
    if not build.get("fixed"):
        raise RuntimeError("not fixed yet")
    return str(build["label"])


@worker.step(prefix + "Credentials")
def credentials() -> list[str]:
    return [os.environ["CLUSTERD_URL"], os.environ["CLUSTERD_TOKEN"][::-1], str(os.getpid())]


async def order(ctx: clusterd.Context, name: str, seconds: float = 0, wait: bool = True) -> list[str]:
    """Returns the labels of the builds that ran its three steps."""
    first = await ctx.run(build.get("first", "reserve"), lambda: note(name + " first", seconds), retries=0)
    second = await ctx.call(pack, name + " second", seconds)
    if wait:
        await ctx.signal("go")
    return [first, second, await ctx.call(pack, name + " third")]


async def loop(ctx: clusterd.Context, seen: list[str]) -> list[str]:
    """Restarts once."""
    await ctx.signal("go")
    seen = [*seen, await ctx.run("look", lambda: str(build["label"]))]
    if len(seen) < 2:
        ctx.restart(seen)
    return seen


@dataclass
class Plan:
    amount: int
    if build.get("discount"):
        discount: int = 0


async def bill(ctx: clusterd.Context, plan: Plan, rounds: int) -> Any:
    """Restarts until no round is left, and returns its plan."""
    await ctx.signal("go")
    if rounds > 1:
        ctx.restart(plan, rounds - 1)
    if not build.get("fixed", True):
        raise RuntimeError("not fixed yet")
    return asdict(plan)


async def call(ctx: clusterd.Context, step: str) -> Any:
    return await ctx.call(step)


async def fragile(ctx: clusterd.Context, wait: bool = True) -> str:
    """Fails unless its build is fixed."""
    if wait:
        await ctx.signal("go")
    return await ctx.run(build.get("first", "check"), flaky, retries=0)


async def parent(ctx: clusterd.Context, child: str, args: Any, detached: bool = False) -> Any:
    await ctx.signal("go")
    return await ctx.start(prefix + child, args, key=f"child-{ctx.instance}", detached=detached)


worker.workflow(prefix + "Order", **({"move": build["option"]} if "option" in build else {}))(order)
worker.workflow(prefix + "Loop")(loop)
worker.workflow(prefix + "Fragile")(fragile)
worker.workflow(prefix + "Parent")(parent)
worker.workflow(prefix + "PinnedParent", pinned=True)(parent)
worker.workflow(prefix + "Pinned", pinned=True)(loop)
worker.workflow(prefix + "Call")(call)
if "discount" in build:
    worker.workflow(prefix + "Bill")(bill)
if build.get("nightly"):

    @worker.workflow(prefix + "Nightly", schedule="0 3 * * *")
    async def nightly(ctx: clusterd.Context) -> None:
        pass


if build.get("extra"):
    worker.workflow(prefix + "Spare")(call)

    @worker.step(prefix + "Extra", retries=1, backoff=build.get("backoff", 0.1))
    def extra() -> str:
        if clusterd.current_call().attempt == 1:
            raise RuntimeError("the first attempt fails")
        return str(build["label"])


worker.run()

"""The worker of test_generated_deployments.py. It runs the program in the file `build.json` beside it.

A program is a list of stages. Each repeats an operation: a run, a step or a child. The operation adds a constant to the
total, and returns that in some form, which the caller reads back. Like much real code, a reader does not notice a value
in another form. An instance waits at the point that its argument `stop` names.
"""

import json
import time
from pathlib import Path
from typing import Any

import clusterd

build = json.loads(Path("build.json").read_text())
directory = Path(build["journal"]).parent
worker = clusterd.Worker(concurrency=64)


def pack(form: str, number: int) -> Any:
    return {"number": number, "cents": number * 100, "object": {"value": number}, "list": [number]}[form]


def unpack(form: str, value: Any) -> int:
    if form == "object":
        value = value.get("value") if isinstance(value, dict) else None
    elif form == "list":
        value = value[0] if isinstance(value, list) else None
    return (value // 100 if form == "cents" else value) if isinstance(value, int) else -1


def is_held(name: str, stop: str, point: str) -> bool:
    if stop == point:
        (directory / f"{name}.held").touch()
    return stop == point and not (directory / f"{name}.released").exists()


def effect(name: str, point: str, index: int, total: int) -> Any:
    stage = build["stages"][index % len(build["stages"])]
    with (directory / f"{name}.effects").open("a") as effects:
        effects.write(f"{point} {stage['name']} adds {stage['constant']} to {total}\n")
    return pack(stage["form"], total + stage["constant"])


def run(name: str, stop: str, point: str, index: int, total: int) -> Any:
    while is_held(name, stop, point):
        time.sleep(0.1)
    return effect(name, point, index, total)


@worker.step(build["prefix"] + "Step", retries=10000, backoff=0.5, backoff_max=0.5)
def step(name: str, stop: str, point: str, index: int, total: int) -> Any:
    if is_held(name, stop, point):
        raise RuntimeError("held")
    return effect(name, point, index, total)


@worker.workflow(build["prefix"] + "Child")
async def child(ctx: clusterd.Context, name: str, stop: str, point: str, index: int, total: int) -> Any:
    if stop == point:
        await ctx.signal(name)
    return await ctx.call(step, name, "", point, index, total)


@worker.workflow(build["prefix"] + "Main")
async def main(ctx: clusterd.Context, name: str, stop: str) -> Any:
    """Returns the total and the points that it has passed."""
    total, points = 0, []
    for index, stage in enumerate(build["stages"]):
        for turn in range(stage["turns"]):
            point = f"{index}.{turn}"
            points += [f"before {point}", point]
            if stop == f"before {point}":
                await ctx.signal(name)
            if stage["kind"] == "run":
                value = await ctx.run(stage["name"], run, name, stop, point, index, total)
            elif stage["kind"] == "step":
                value = await ctx.call(step, name, stop, point, index, total)
            else:
                value = await ctx.start(child, name, stop, point, index, total)
            total = unpack(stage["form"], value)
    if stop == "end":
        await ctx.signal(name)
    return {"total": total * build["factor"], "points": [*points, "end"]}


worker.run()

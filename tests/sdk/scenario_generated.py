"""The workflow Generated, which executes a tree from scenario_model.py. That file says what each kind of node does."""

import asyncio
from typing import Any

import clusterd
from scenario_steps import PERSISTENT, effect, worker


@worker.step(**PERSISTENT)
def attempt(label: str, kind: str) -> str:
    effect(label)
    if kind == "fail":
        raise clusterd.NonRetryableError(label)
    if kind == "stuck" or (kind == "flaky" and clusterd.current_call().attempt == 1):
        raise OSError("try again")
    return label


class Lane:
    def __init__(self, ctx: clusterd.Context, name: str) -> None:
        self.ctx, self.name = ctx, name
        self.seen: list[Any] = []

    async def visit(self, node: Any) -> None:
        await getattr(self, "do_" + node["kind"])(node, *node["parts"])

    def signal(self, name: str) -> clusterd.Pending[Any]:
        return self.ctx.signal(f"{self.name}-{name}")

    async def first(self, names: str) -> str:
        waits = [self.signal(name) for name in names]
        try:
            await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
            self.seen.append(next(wait.result() for wait in waits if wait.done()))
            return self.seen[-1]
        finally:
            for wait in waits:
                wait.cancel()

    async def do_step(self, node: Any) -> None:
        label, kind = f"{self.name}/{node['id']}/{len(self.seen)}", node["outcome"]
        if node["remote"]:
            self.seen.append(await self.ctx.call(attempt, label, kind))
        else:
            settings = {"retries": 10000, "backoff": 0.05, "backoff_max": 0.05}
            self.seen.append(await self.ctx.run(label, lambda: attempt(label, kind), **settings))

    async def do_sleep(self, node: Any) -> None:
        await self.ctx.sleep(node["ms"] / 1000)

    async def do_first(self, node: Any) -> None:
        await self.first(node["names"])

    async def do_loop(self, node: Any, *body: Any) -> None:
        self.ctx.publish(f"at-{node['id']}", True)
        while (await self.first(node["names"]))[0] != node["last"]:
            for part in body:
                await self.visit(part)

    async def do_handlers(self, node: Any) -> None:
        async def handle(name: str) -> None:
            while True:
                self.seen.append(await self.signal(name))

        self.ctx.publish(f"at-{node['id']}", True)
        tasks = [asyncio.create_task(handle(name)) for name in node["names"] if name != node["last"]]
        try:
            self.seen.append(await self.signal(node["last"]))
        finally:
            for task in tasks:
                task.cancel()

    async def do_sequence(self, node: Any, *parts: Any) -> None:
        for part in parts:
            await self.visit(part)

    async def do_parallel(self, node: Any, *parts: Any) -> None:
        lanes = [Lane(self.ctx, f"{self.name}.{part['id']}") for part in parts]
        await asyncio.gather(*(lane.do_catch(node, part) for lane, part in zip(lanes, parts)))
        self.seen.append([lane.seen for lane in lanes])

    async def do_child(self, node: Any, part: Any) -> None:
        child = self.ctx.start(generated, f"{self.name}.{part['id']}", part)
        for name, value in node["signals"]:
            await child.signal(name, value)
        self.seen.append(await child)

    async def do_catch(self, node: Any, part: Any) -> None:
        try:
            await self.visit(part)
        except clusterd.StepError:
            self.seen.append("caught")

    async def do_finally(self, node: Any, body: Any, cleanup: Any) -> None:
        try:
            await self.visit(body)
        finally:
            await self.do_catch(node, cleanup)


@worker.workflow
async def generated(ctx: clusterd.Context, name: str, tree: Any) -> Any:
    lane = Lane(ctx, name)
    try:
        await lane.visit(tree)
        return lane.seen
    finally:
        ctx.publish("seen", lane.seen)

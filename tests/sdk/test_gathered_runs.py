"""Several callers at once in a Simulation."""

import asyncio
import concurrent.futures
import time

import clusterd
import pytest
from clusterd.testing import Simulation

worker, client = clusterd.Worker(), clusterd.AsyncClient()


@worker.workflow
async def double(ctx, n: int) -> int:
    await asyncio.gather(*[ctx.run("pause", lambda ms=ms: time.sleep(ms / 1000)) for ms in (3, 20)])
    return 2 * n


@worker.workflow
async def gate(ctx) -> int:
    return await ctx.signal("open", int)


async def gather():
    return await asyncio.gather(*[client.run(double, n) for n in range(20)])


@worker.task(retries=0)
async def in_step() -> list:
    return await gather()


def in_threads() -> list:
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        return list(pool.map(lambda n: client.blocking.run(double, n), range(20)))


threaded_step = worker.task(retries=0)(in_threads)


@pytest.mark.parametrize("run", [
    lambda test: asyncio.run(gather()), lambda test: test.run(in_step), lambda test: test.run(threaded_step),
    lambda test: in_threads(),
])
def test_all_runs_end(run):
    with Simulation(worker) as test:
        assert run(test) == list(range(0, 40, 2))


def test_a_wait_lasts_while_another_call_can_end_it():
    async def open_gate(instance):
        await client.signal(instance, "open", await client.run(double, 3))

    async def main():
        first, second = await client.start(gate), await client.start(gate)
        return await asyncio.gather(client.wait(first), client.wait(second), open_gate(first), return_exceptions=True)

    with Simulation(worker):
        opened, shut, _ = asyncio.run(main())
    assert opened == 6 and "never ends; it waits for: signal open" in str(shut)


def test_steps_that_would_have_to_alternate_are_told_so():
    def opener():
        client.blocking.signal(1, "open", client.blocking.run(double, 1))

    async def both(ctx):
        await asyncio.gather(ctx.run("opener", opener), ctx.run("waiter", lambda: client.blocking.wait(1), retries=0))

    with Simulation(worker) as test, pytest.raises(clusterd.WorkflowError, match="step opener while waiter waits"):
        client.blocking.start(gate)
        test.run(both)

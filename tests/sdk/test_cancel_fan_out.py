"""A cancellation waits for the runs that have begun, and starts none of those that wait for a slot."""

import asyncio
import threading

import clusterd
import pytest
from clusterd.testing import Node
from support import until


def test_runs_that_wait_for_a_slot_do_not_start() -> None:
    worker, release = clusterd.Worker(concurrency=2), threading.Event()
    begun: list[int] = []

    def work(n: int) -> int:
        begun.append(n)
        release.wait()
        return n

    @worker.workflow
    async def fan_out(ctx: clusterd.Context) -> None:
        runs = [ctx.run("work", work, n) for n in range(50)]
        try:
            await asyncio.gather(*runs)
        finally:
            results = [run.result() for run in runs if not run.cancelled()]
            ctx.publish("undone", await ctx.run("undo", lambda: results))

    with Node() as node:
        node.serve(worker)
        client = node.client
        instance = client.start(fan_out)
        try:
            until(lambda: [call["state"] for call in client.calls(instance)].count("running") == 2)
            client.cancel(instance)
            assert "stopping" in {call["reason"] for call in client.waiting(instance)}
        finally:
            release.set()
        with pytest.raises(clusterd.WorkflowError, match="cancelled"):
            client.wait(instance, 60)
        assert sorted(begun) == client.published(instance)["undone"] == [0, 1]

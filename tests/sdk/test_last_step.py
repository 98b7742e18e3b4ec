"""The code after the last step of a function runs once, however often the function has run before."""

import clusterd
from clusterd.testing import Node


def test_the_code_after_the_last_step_runs_once():
    worker, counted = clusterd.Worker(), []

    @worker.workflow
    async def count(ctx, is_counted: bool):
        await ctx.run("last", lambda: 1)
        if is_counted and not ctx.replaying:
            counted.append(ctx.instance)

    with Node() as node:
        node.serve(worker)
        for _ in range(20):
            node.client.run(count, False)
        node.client.run(count, True)
    assert len(counted) == 1

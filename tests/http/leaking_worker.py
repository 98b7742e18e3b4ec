"""A worker job that quotes its secret wherever it can. The SDK does not know the secret, as if that were in a file."""

import importlib
import logging
import os

del os.environ["CLUSTERD_SECRET_VARIABLES"]
clusterd = importlib.import_module("clusterd")
worker = clusterd.Worker()


@worker.step("LeaksStep", retries=0)
def step():
    key = os.environ["KEY"]
    logging.warning("logged %s", key)
    error = RuntimeError("x" * 1990 + key + "y" * 500 + key + "z" * 1983)  # Both are cut in two.
    error.details = {key: [key]}
    raise error from OSError(f"cause {key}")


@worker.workflow("LeaksFails")
async def fails(ctx):
    ctx.log(f"logged {os.environ['KEY']}")
    try:
        await ctx.run("inline", step, retries=0)
    except clusterd.StepError:
        pass
    try:
        await ctx.call(step)
    except clusterd.StepError as error:
        raise ValueError(f"{error.details} {error.__cause__.message} {os.environ['KEY']}") from None


@worker.workflow("LeaksReturns")
async def returns(ctx):
    return await ctx.run("message", lambda: {"error": os.environ["WORD"]})


worker.run()

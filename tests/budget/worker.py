"""The Python worker of workers.py. When it is stopped, it prints its counts at the beginning of each unit of work."""

import gc
import itertools
import json
import sys
import threading

import clusterd
from payloads import Value, pack, unpack

# On a busy machine these waits would end, and the worker would take the path of a slow step.
clusterd.activations.INLINE_SECONDS = clusterd.poller.LINGER_SECONDS = 1

worker = clusterd.Worker()
calls = itertools.count()
samples = []


def count_call(frame, event, argument):
    if event == "call":
        next(calls)


def sample():
    samples.append({"calls": next(calls), "garbage": sum(each["collected"] for each in gc.get_stats())})
    gc.collect()


async def add_one(n: int) -> Value:
    return pack(n + 1)


@worker.workflow
async def three(ctx: clusterd.Context, n: int) -> int:
    sample()
    for step in "first", "second", "third":
        n = unpack(await ctx.run(step, add_one, n))
    return n


@worker.task
def add_three(n: Value) -> int:
    sample()
    return unpack(n) + 3


gc.freeze()  # Otherwise each collection would visit all modules.
threading.setprofile(count_call)
sys.setprofile(count_call)
worker.run()
print(json.dumps(samples))

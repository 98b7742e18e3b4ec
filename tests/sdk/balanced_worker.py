"""The worker of test_balancers.py. Its argument begins the names of its functions and files. No call has a retry."""

import sys
import time
from pathlib import Path

import clusterd

name = sys.argv[1]
client = clusterd.Client()
worker = clusterd.Worker(client, concurrency=8, cache=0)


@worker.task(f"{name}Hold", retries=0)
def hold(n: int) -> int:
    Path(f"{name}.{n}").touch(exist_ok=False)
    while not Path(f"{name}.end").exists():
        time.sleep(0.05)
    return n


@worker.task(f"{name}Upload", retries=0)
def upload(path: str) -> int:
    return client.upload(path)["size"]


@worker.workflow(f"{name}Count")
async def count(ctx, to: int) -> int:
    total = 0
    for _ in range(to):
        total += await ctx.run("one", lambda: 1, retries=0)
    return total


worker.run()

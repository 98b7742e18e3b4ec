"""Measures how fast an event reaches its waits, and whether one tenant's backlog delays another tenant.

    PYTHONPATH=sdk/python python3 tools/bench/start_rules.py build/release [--waiting 1000000] [--backlog 100000]

The event is compared with a bulk signal to as many instances. Both are sent while no worker runs.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import statistics
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import clusterd
from clusterd.testing import Node

RECEIVERS = 10_000
RUNS = 200


async def listen(ctx: clusterd.Context, key: int) -> None:
    await ctx.event("tick", key=key)


async def receive(ctx: clusterd.Context) -> None:
    await ctx.signal("tick")


async def sync(ctx: clusterd.Context, tenant: str) -> None:
    await ctx.run("work", lambda: time.sleep(0.005))


@contextlib.contextmanager
def serving(client: clusterd.Client) -> Iterator[None]:
    worker = clusterd.Worker(client, cache=0)
    worker.workflow(listen)
    worker.workflow(receive)
    worker.workflow(limit_by="tenant", concurrency=2)(sync)
    worker.register()
    with ThreadPoolExecutor() as pool:
        pool.submit(asyncio.run, worker.serve())
        try:
            yield
        finally:
            worker.stop()


def milliseconds(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return (time.monotonic() - began) * 1000


def measure_event(client: clusterd.Client, waiting: int) -> None:
    groups = waiting // RECEIVERS
    with serving(client):
        client.start_many(listen, ({"key": n % groups} for n in range(groups * RECEIVERS)))
        client.start_many(receive, [{}] * RECEIVERS)
        while client.sql("SELECT count(*) AS n FROM pi_call")[0]["n"] < (groups + 1) * RECEIVERS:
            time.sleep(1)
    counts: list[int] = []
    event = milliseconds(lambda: counts.append(client.emit("tick", key=0).woken))
    tick = clusterd.Signal("tick")
    signals = milliseconds(lambda: counts.append(len(client.bulk("signal", workflow="Receive", signal=tick).done)))
    assert counts == [RECEIVERS] * 2, counts
    print(f"{RECEIVERS} of {groups * RECEIVERS} waits: an event takes {event:.0f} ms, and signals {signals:.0f} ms")


def measure_tenant(client: clusterd.Client, backlog: int) -> None:
    def median() -> float:
        return statistics.median(milliseconds(lambda: client.run(sync, "small")) for _ in range(RUNS))

    with serving(client):
        alone = median()
        client.start_many(sync, [{"tenant": "large"}] * backlog)
        beside = median()
    print(f"a small tenant's run takes {alone:.1f} ms alone, and {beside:.1f} ms beside a backlog of {backlog}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("--waiting", type=int, default=1_000_000)
    parser.add_argument("--backlog", type=int, default=100_000)
    options = parser.parse_args()
    for measure, size in (measure_tenant, options.backlog), (measure_event, options.waiting):
        with Node(program=f"{options.build}/src/daemon/clusterd") as node:
            measure(node.client, size)


if __name__ == "__main__":
    main()

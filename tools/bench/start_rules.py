"""Measures how fast an event reaches its waits, and whether one tenant's backlog delays another tenant.

    PYTHONPATH=sdk/python python3 tools/bench/start_rules.py build/release [--waiting 1000000] [--backlog 100000]

The event is compared with a bulk signal to as many instances. Both are sent while no worker runs. The instances are
real, but this script opens their waits through the workers' protocol, which is faster than running their functions.
"""

import argparse
import contextlib
import functools
import json
import multiprocessing
import statistics
import time
from collections.abc import Callable, Iterator
from typing import Any

import clusterd
from clusterd.testing import Node

RECEIVERS = 10_000
RUNS = 200
LIMITS: list[dict[str, Any]] = [{"concurrency": 2}, {"rate": "1000000/s"}]  # This rate lets the whole backlog begin.


async def sync(ctx: clusterd.Context, tenant: str) -> None:
    await ctx.run("work", lambda: time.sleep(0.005))


def worker_of(client: clusterd.Client, limits: dict[str, Any]) -> clusterd.Worker:
    worker = clusterd.Worker(client)
    worker.workflow(limit_by="tenant", **limits)(sync)
    return worker


@contextlib.contextmanager
def serving(client: clusterd.Client, limits: dict[str, Any]) -> Iterator[None]:
    """The worker has its own process. In this one, the timed client would wait for the interpreter's lock."""
    worker_of(client, limits).register()
    process = multiprocessing.get_context("fork").Process(target=lambda: worker_of(client, limits).run())
    process.start()
    try:
        yield
    finally:
        process.terminate()
        process.join()


def milliseconds(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return (time.monotonic() - began) * 1000


def open_waits(client: clusterd.Client, workflow: str, signal: str, key: int | None) -> None:
    """Starts RECEIVERS instances, and answers the first activation of each with a wait, as a function would."""
    client.start_many(workflow, [{}] * RECEIVERS)
    answer = {"token": "", "commands": [{"op": "signal", "ref": 1, "name": signal, "key": key}]}
    poll = {"worker": "bench", "processes": [{"name": workflow, "workflow": True}], "concurrency": 1}
    unanswered: set[str] = set()
    left = RECEIVERS
    while left:
        results = [{"call": call, "output": answer} for call in unanswered]
        body = json.dumps({**poll, "wait": "0ms" if left == len(results) else "1s", "results": results}).encode()
        response = client.transport.request("POST", "/v1/workers/poll", body)
        left -= len(unanswered.intersection(response["taken"]))
        unanswered = unanswered.union(call["call"] for call in response["calls"]).difference(response["taken"])


def measure_event(client: clusterd.Client, options: argparse.Namespace) -> None:
    declaration = {"workflows": [{"name": "Listen"}, {"name": "Receive"}]}
    client.transport.write("POST", "/v1/declarations", json.dumps(declaration).encode())
    began = time.monotonic()
    open_waits(client, "Receive", "tick", None)
    for key in range(options.waiting // RECEIVERS):
        open_waits(client, "Listen", "clusterd:event:tick", key)
        if time.monotonic() - began > options.seconds:
            break
    print(f"{(key + 1) * RECEIVERS} instances wait for an event after {time.monotonic() - began:.0f} s")
    counts: list[int] = []
    event = milliseconds(lambda: counts.append(client.emit("tick", key=0).woken))
    tick = clusterd.Signal("tick")
    signals = milliseconds(lambda: counts.append(len(client.bulk("signal", workflow="Receive", signal=tick).done)))
    assert counts == [RECEIVERS] * 2, counts
    print(f"to reach {RECEIVERS} of them, an event takes {event:.0f} ms, and a bulk signal {signals:.0f} ms")


def measure_tenant(client: clusterd.Client, options: argparse.Namespace, **limits: Any) -> None:
    def median() -> float:
        return statistics.median(milliseconds(lambda: client.run(sync, "small")) for _ in range(RUNS))

    with serving(client, limits):
        alone = median()
        client.start_many(sync, [{"tenant": "large"}] * options.backlog)
        beside = median()
    print(f"with {limits}, a small tenant's run takes {alone:.1f} ms alone, and {beside:.1f} ms beside a backlog of "
          f"{options.backlog}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("--waiting", type=int, default=1_000_000, help="0 omits this measurement")
    parser.add_argument("--seconds", type=int, default=360, help="the longest time for opening the waits")
    parser.add_argument("--backlog", type=int, default=100_000, help="0 omits this measurement")
    options = parser.parse_args()
    tenants = [functools.partial(measure_tenant, **limits) for limits in LIMITS] if options.backlog else []
    for measure in [*tenants, *([measure_event] if options.waiting >= RECEIVERS else [])]:
        with Node(program=f"{options.build}/src/daemon/clusterd") as node:
            measure(node.client, options)


if __name__ == "__main__":
    main()

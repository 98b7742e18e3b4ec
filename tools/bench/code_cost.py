"""Measures what workflows as Python functions cost in storage, time, server CPU and worker memory.

    PYTHONPATH=sdk/python python3 tools/bench/code_cost.py build/release/src/daemon/clusterd

Each measurement starts its own node and worker. The exit code is 1 if a figure is over its limit.
"""

import argparse
import asyncio
import concurrent.futures
import contextlib
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path

import clusterd
from clusterd.testing import Node

RESULT_BYTES = 30_000
worker = clusterd.Worker()


@worker.workflow
async def agent(ctx, turns: int):
    conversation = []
    for turn in range(turns):
        conversation.append(await ctx.run("model", lambda: os.urandom(RESULT_BYTES // 2).hex()))
        ctx.publish("turn", turn)
    return len(conversation)


@worker.workflow
async def steps(ctx, count: int):
    for n in range(count):
        await ctx.run("step", lambda: n)


@worker.workflow
async def waiting(ctx, n: int):
    await ctx.run("step", lambda: n)
    return await ctx.signal("go")


@worker.workflow
async def child(ctx, n: int):
    return await ctx.run("step", lambda: n)


@worker.workflow
async def parent(ctx, count: int):
    return sum(await asyncio.gather(*(ctx.start(child, n) for n in range(count))))


@worker.workflow
async def closures(ctx, count: int):
    rate = 2
    return sum(await asyncio.gather(*[ctx.run("step", lambda: n * rate) for n in range(count)]))


@worker.workflow
async def echo(ctx):
    while True:
        request = await ctx.request("echo")
        request.reply(request.value)


@contextlib.contextmanager
def cluster(program):
    with Node(program=program) as node:
        environment = {name: value for name, value in os.environ.items() if not name.startswith("CLUSTERD_")}
        environment["CLUSTERD_DATA_DIR"] = str(node.directory)
        with subprocess.Popen([sys.executable, __file__, "--worker"], env=environment) as process:
            try:
                while not node.client.workers():
                    if process.poll() is not None:
                        sys.exit("the worker has ended")
                    time.sleep(0.05)
                yield node.client, process.pid
            finally:
                process.terminate()


def node_pid():
    """The node is the first child of this program."""
    return Path(f"/proc/self/task/{os.getpid()}/children").read_text().split()[0]


def catalog_bytes(client):
    """The size of a backup, which is the catalog. The Raft log is bounded, and is not counted."""
    return client.transport.request("GET", "/v1/snapshot", wait=120, read=lambda response: len(response.read()))


def storage(program, turns):
    with cluster(program) as (client, _):
        before = catalog_bytes(client)
        client.run(agent, turns)
        ratio = (catalog_bytes(client) - before) / (turns * RESULT_BYTES)
    return f"catalog growth / size of {turns} results of 30 kB", ratio, 3


def length(program, count):
    def seconds(steps_in_run):
        start = time.monotonic()
        client.run(steps, steps_in_run)
        return time.monotonic() - start

    with cluster(program) as (client, _):
        short, long = statistics.median(seconds(count // 10) for _ in range(3)), seconds(count)
    return f"time of {count} steps ({long:.2f} s) / time of {count // 10} ({short:.2f} s)", long / short, 12


def cpu_seconds(pid):
    stat = Path(f"/proc/{pid}/stat").read_text()
    return sum(map(int, stat.rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")


def runs(program, count):
    def seconds(closures_in_run):
        before = cpu_seconds(pid)
        if client.run(closures, closures_in_run) != closures_in_run * (closures_in_run - 1):
            sys.exit("a closure has seen the wrong value")
        return cpu_seconds(pid) - before

    with cluster(program) as (client, pid):
        few, many = statistics.median(seconds(count // 10) for _ in range(3)), seconds(count)
    return f"worker CPU for {count} closures ({many:.2f} s) / for {count // 10} ({few:.2f} s)", many / few, 12


def fan_out(program, count):
    def seconds(children):
        with cluster(program) as (client, _):
            client.run(parent, children)
            return cpu_seconds(node_pid())

    few, many = statistics.median(seconds(count // 10) for _ in range(3)), seconds(count)
    return f"server CPU for {count} children ({many:.2f} s) / for {count // 10} ({few:.2f} s)", many / few, 12


def memory(program, count):
    with cluster(program) as (client, pid):
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            instances = list(pool.map(lambda n: client.start(waiting, n), range(count)))
        while client.sql("SELECT count(*) AS n FROM pi_call WHERE kind = 'signal'")[0]["n"] < count:
            time.sleep(1)
        client.signal(instances[0], "go", "resumed")
        if client.wait(instances[0]) != "resumed":
            sys.exit("the oldest instance has the wrong result")
        peak = int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024
    return f"peak MiB of the worker with {count} waiting instances", peak, 150


def requests(program, count):
    """The two alternate, so that a change in the machine's load affects both."""

    def seconds(function, *arguments):
        start = time.monotonic()
        function(*arguments)
        return time.monotonic() - start

    with cluster(program) as (client, _):
        instance = client.start(echo)
        pairs = [(seconds(client.request, instance, "echo", n), seconds(client.run, child, n)) for n in range(count)]
    request, workflow = (statistics.median(times) * 1000 for times in zip(*pairs))
    what = f"median of {count} requests ({request:.2f} ms) / of one-step workflows ({workflow:.2f} ms)"
    return what, request / workflow, 1.5


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clusterd", help="the daemon")
    defaults = {"turns": 500, "steps": 10_000, "children": 10_000, "waiting": 100_000, "requests": 2000}
    defaults["closures"] = 10_000
    for name, default in defaults.items():
        parser.add_argument(f"--{name}", type=int, default=default, help=f"default {default}; 0 skips it")
    options = parser.parse_args()
    over = False
    sizes = {storage: options.turns, length: options.steps, fan_out: options.children, memory: options.waiting}
    sizes.update({requests: options.requests, runs: options.closures})
    for measure, size in sizes.items():
        if size > 0:
            what, figure, limit = measure(options.clusterd, size)
            print(f"{what}: {figure:.2f} (limit {limit})", flush=True)
            over = over or figure > limit
    return int(over)


if __name__ == "__main__":
    sys.exit(worker.run() if sys.argv[1:] == ["--worker"] else main())

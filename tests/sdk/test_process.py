"""A worker leaves its process alone, and works beside gevent, a debugger and the program's own event loop."""

import asyncio
import contextlib
import os
import re
import select
import socket
import subprocess
import sys
import threading
from pathlib import Path

import clusterd
import pytest
from clusterd.testing import Node, Simulation
from support import SLOWNESS, until
from test_code import serving, worker_of


@pytest.fixture(scope="module")
def node():
    with Node() as node:
        yield node


@contextlib.contextmanager
def program(node, path, source, **variables):
    path.write_text(source)
    environment = {name: value for name, value in os.environ.items() if not name.startswith("CLUSTERD_")}
    environment.update(variables, CLUSTERD_DATA_DIR=str(node.directory))
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
    with subprocess.Popen([sys.executable, path], env=environment, **pipes) as process:
        try:
            until(lambda: process.poll() is not None or process.pid in [each["pid"] for each in node.client.workers()])
            assert process.poll() is None
            yield process
        finally:
            process.kill()


def test_a_worker_can_be_served_again(node):
    async def again(ctx):
        return await ctx.run("add", lambda: 1 + 1)

    worker = worker_of(node.client, None, again)
    worker.stop()
    worker.run()  # A request to stop that comes before the first start is kept.
    for _ in range(2):
        with serving(worker):
            assert node.client.run(again, timeout=60 * SLOWNESS) == 2


def test_the_hooks_of_the_process_and_of_its_loop_stay_as_they_are(node):
    def hooks():
        loop = asyncio.get_running_loop()
        return sys.unraisablehook, sys.get_asyncgen_hooks(), loop.get_task_factory(), loop.get_exception_handler()

    async def beside(ctx):
        await ctx.run("wait", asyncio.sleep, 0)

    async def main():
        worker, before = worker_of(node.client, None, beside), hooks()
        worker.register()
        served = asyncio.create_task(worker.serve())
        await asyncio.to_thread(node.client.run, beside, timeout=60 * SLOWNESS)
        during = hooks()
        worker.stop()
        await served
        assert before == during

    asyncio.run(main())


GEVENT = """from gevent import monkey
monkey.patch_all()
import asyncio, gevent.event, clusterd
worker, arrived = clusterd.Worker(), gevent.event.Event()

@worker.workflow
async def green(ctx):
    waits = ctx.run("wait", arrived.wait, 60), ctx.run("set", arrived.set), ctx.run("async", asyncio.sleep, 0.01, 3)
    await asyncio.sleep(0.01)
    return await asyncio.gather(*waits)

worker.run()
"""


def test_a_worker_runs_under_gevent(node, tmp_path):
    pytest.importorskip("gevent", reason="run tools/bootstrap --python")
    with program(node, tmp_path / "app.py", GEVENT) as process:
        assert node.client.run("Green", timeout=60 * SLOWNESS) == [True, None, 3]
        process.terminate()
        assert process.wait(60 * SLOWNESS) == 0


DEBUGGED = """import clusterd
clusterd.watchdog.TICKS, clusterd.watchdog.TICK_SECONDS = 10, 0.1
worker = clusterd.Worker()

def step():
    breakpoint()
    return 1

@worker.workflow
async def debugged(ctx):
    breakpoint()
    return await ctx.run("step", step)

@worker.workflow
async def other(ctx):
    return await ctx.run("step", int)

worker.run()
"""


def test_a_breakpoint_fails_nothing_and_holds_up_no_other_instance(node, tmp_path):
    with program(node, tmp_path / "app.py", DEBUGGED, PYTHONBREAKPOINT="pdb.set_trace") as process:
        instance = node.client.start("Debugged")
        for command in b"!import time; time.sleep(2)\ncontinue\n", b"continue\n":
            until(lambda: select.select([process.stdout], [], [], 0)[0] and b"-> " in process.stdout.readline())
            assert node.client.run("Other", timeout=60 * SLOWNESS) == 0
            process.stdin.write(command)
        assert node.client.wait(instance, 60) == 1


def test_simulations_share_a_connection_between_async_steps():
    ours, theirs = socket.socketpair()
    connection, threads = [], set()

    async def query():
        connection[:] = connection or await asyncio.open_connection(sock=ours)
        asyncio.get_running_loop().call_soon(theirs.sendall, b"row\n")
        threads.add(threading.get_ident())
        return await asyncio.wait_for(connection[0].readline(), 10 * SLOWNESS)

    async def workflow(ctx):
        return [(await ctx.run("query", query, retries=0)).decode() for _ in range(2)]

    async def in_a_loop():
        return Simulation().run(workflow)

    with ours, theirs:
        assert Simulation().run(workflow) == asyncio.run(in_a_loop()) == ["row\n"] * 2 and len(threads) == 1


def test_only_one_file_knows_the_private_names_of_asyncio():
    private = re.compile(r"""asyncio(\.\w+)*\._[a-z]|["']asyncio\.|\._(log_traceback|exception|children|callbacks)\b""")
    files = Path(clusterd.__file__).parent.rglob("*.py")
    assert [each.name for each in files if private.search(each.read_text())] == ["asyncio_private.py"]


def test_a_function_works_without_the_private_names_of_asyncio():
    source = """import asyncio
del asyncio._get_running_loop, asyncio._enter_task, asyncio._leave_task
from clusterd.testing import Simulation

async def workflow(ctx):
    return await asyncio.gather(ctx.run("one", lambda: 1), asyncio.wait_for(asyncio.sleep(1, 2), 5))

assert Simulation().run(workflow) == [1, 2]
"""
    subprocess.run([sys.executable, "-c", source], check=True, timeout=60 * SLOWNESS)


def test_the_nodes_and_simulations_of_successive_tests_share_an_event_loop():
    worker, loops = clusterd.Worker(), []

    async def note():
        loops.append(asyncio.get_running_loop())

    @worker.workflow
    async def notes(ctx):
        await ctx.run("note", note)

    for _ in range(2):
        with Node() as node:
            node.serve(worker)
            node.client.run(notes, timeout=60 * SLOWNESS)
    Simulation().run(notes)
    assert loops == [loops[0]] * 3

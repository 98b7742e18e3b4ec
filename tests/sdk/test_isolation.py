"""On a real node: one bad function or step harms no other instance, and a worker ends when it is told to."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import dataclasses
import functools
import json
import os
import signal
import subprocess
import sys
import threading
import time
import uuid

import clusterd
import pytest
import test_outcomes
from clusterd.testing import Node
from support import SLOWNESS, until
from test_code import logs, reason, serving, worker_of

tenant = contextvars.ContextVar("tenant")


@dataclasses.dataclass
class Ticket:
    id: uuid.UUID = dataclasses.field(default_factory=uuid.uuid4)


@pytest.fixture(scope="module")
def node():
    with Node() as node:
        yield node


@pytest.fixture
def client(node):
    return node.client


async def healthy(ctx):
    return await ctx.run("add", lambda: 1 + 1, retries=0)


def test_a_function_that_blocks_outside_python_waits_alone(client, monkeypatch):
    release = threading.Event()

    async def blocks(ctx):
        release.wait(120 * SLOWNESS)

    monkeypatch.setattr(clusterd.watchdog, "TICKS", 1)
    with serving(worker_of(client, None, blocks, healthy)):
        instance = client.start(blocks)
        assert "in blocks" in reason(client, instance, "stalled")
        assert client.run(healthy, timeout=60 * SLOWNESS) == 2
        client.terminate(instance)
        release.set()


def test_a_function_that_uses_a_client_is_told_so(node, client):
    async def awaits(ctx):
        client.get("direct"), client.sql("SELECT 1")
        await clusterd.AsyncClient(data_dir=node.directory).put("awaited", "yes")

    with serving(worker_of(client, None, awaits, healthy)):
        with pytest.raises(clusterd.WorkflowError, match="cannot use a client") as error:
            client.run(awaits, timeout=60 * SLOWNESS)
        assert client.run(healthy, timeout=60 * SLOWNESS) == 2 and client.get("awaited") is None
        until(lambda: "warning: the function uses a client" in logs(client, error.value.instance))


def test_a_function_that_writes_through_a_client_waits_for_other_code(client):
    async def writes(ctx):
        with contextlib.suppress(Exception):
            client.put("written", "directly")

    async def corrected(ctx):
        await ctx.run("put", lambda: client.put("written", "in a step"))

    with serving(worker_of(client, "Writes", writes)):
        instance = client.start("Writes")
        assert f"writes through a client at {__file__}:" in reason(client, instance, "mismatch")
    assert client.get("written") is None
    with serving(worker_of(client, "Writes", corrected)):
        client.retry(instance)
        client.wait(instance, 60 * SLOWNESS)
    assert client.get("written").version > 0


def test_a_write_that_an_instance_has_passed_still_replays(client):
    async def old(ctx):
        await ctx.signal("go")

    async def writes(ctx):
        client.put("passed", "again")
        await ctx.signal("go")

    with serving(worker_of(client, "Passed", old)):
        instance = client.start("Passed")
        until(lambda: list(client.calls(instance)))
    worker = worker_of(client, "Passed", writes)
    assert ["writes through a client" in each.message for each in worker.check()] == [True]
    assert client.get("passed") is None
    with serving(worker):
        client.signal(instance, "go")
        client.wait(instance, 60 * SLOWNESS)


def test_a_step_that_blocks_the_event_loop_is_named_and_others_go_on(client, monkeypatch):
    release = threading.Event()

    async def ask():
        return release.wait(120 * SLOWNESS)

    async def question(ctx):
        return await ctx.run("ask", ask, retries=0)

    monkeypatch.setattr(clusterd.step_loop, "BLOCKED_TICKS", 1)
    with serving(worker_of(client, None, question, healthy)):
        instance = client.start(question)
        until(lambda: f"blocked by the step ask of workflow {instance}" in logs(client, instance))
        assert client.run(healthy, timeout=60 * SLOWNESS) == 2
        release.set()
        assert client.wait(instance, 60)


@pytest.mark.parametrize("later_steps", [0, 1])
def test_a_step_that_blocks_the_event_loop_holds_back_no_result_of_its_batch(client, later_steps):
    release = threading.Event()

    async def quick():
        return 7

    async def blocks():
        return release.wait(120 * SLOWNESS)

    async def batch(ctx):
        runs = [ctx.run("step", each) for each in [quick, blocks] + [quick] * later_steps]
        ctx.log("the first result is", await runs[0])
        return await asyncio.gather(*runs)

    with serving(worker_of(client, None, batch)):
        instance = client.start(batch)
        try:
            until(lambda: "the first result is 7" in logs(client, instance))
        finally:
            release.set()
        assert client.wait(instance, 60 * SLOWNESS) == [7, True] + [7] * later_steps


def test_a_thread_that_has_timed_out_is_named_and_its_slot_is_not_offered(client, monkeypatch):
    release = threading.Event()

    async def hangs(ctx):
        await ctx.run("fetch", release.wait, 120, timeout=0.1, retries=0)

    def offered():
        return [each["concurrency"] for each in client.workers()]

    monkeypatch.setattr(clusterd.calls, "STUCK_SECONDS", 0.1)
    with serving(worker_of(client, None, hangs, healthy, concurrency=2)):
        instance = client.start(hangs)
        until(lambda: offered() == [1] and f"the step fetch of workflow {instance} has timed" in logs(client, instance))
        with pytest.raises(clusterd.WorkflowError, match="took longer"):
            client.run(hangs, timeout=60 * SLOWNESS)
        assert client.run(healthy, timeout=60 * SLOWNESS) == 2 and offered() == [1]
        release.set()
        until(lambda: offered() == [2])
    assert not offered()  # It has told the node that it leaves.


def test_steps_get_their_own_context_and_the_recorded_defaults(client):
    async def read():
        return tenant.get()

    async def bill(ctx, name: str, ticket: Ticket):
        tenant.set(name)
        first = await ctx.run("first", lambda: [tenant.get(), ticket.id])
        return [first, [await ctx.run("second", read), ticket.id]]

    for cache in 0, 1000:
        with serving(worker_of(client, None, bill, cache=cache)):
            for name, instance in [(name, client.start("Bill", {"name": name, "ticket": {}})) for name in "abc"]:
                first, second = client.wait(instance, 60)
                assert first == second == [name, str(uuid.UUID(first[1]))]


def test_details_and_causes_pass_through_the_cluster(client):
    with serving(worker_of(client, None, test_outcomes.catches)):
        expected = ["Declined", "{'limit': Decimal('1.10')}", ["KeyError", "'card'", None]]
        assert client.run(test_outcomes.catches, timeout=60 * SLOWNESS) == expected


def test_clean_up_waits_for_the_code_of_a_cancelled_step(client):
    worker, order = clusterd.Worker(client), []

    @worker.step
    def reserve():
        order.append("began")
        clusterd.current_call().cancelled.wait(60 * SLOWNESS)
        time.sleep(1)
        order.append("reserved")

    @worker.workflow
    async def book(ctx):
        try:
            await ctx.call(reserve)
        except asyncio.CancelledError:
            await ctx.run("release", order.append, "released")
            return ctx.interrupted

    with serving(worker):
        instance = client.start(book)
        until(lambda: order)
        client.cancel(instance)
        assert (client.wait(instance, 60), order) == (["Reserve"], ["began", "reserved", "released"])


@pytest.mark.parametrize("cache", [0, 1000])
def test_a_cancellation_during_a_run_lets_its_finally_block_run(client, cache):
    began, proceed = threading.Event(), threading.Event()

    async def careful(ctx):
        await test_outcomes.with_finally(ctx, lambda: began.set() or proceed.wait(60 * SLOWNESS))

    with serving(worker_of(client, None, careful, cache=cache)):
        instance = client.start(careful)
        until(lambda: began.is_set() and [call["state"] for call in client.calls(instance)] == ["running"])
        client.cancel(instance)
        proceed.set()
        with pytest.raises(clusterd.WorkflowError, match="cancelled"):
            client.wait(instance, 60)
    assert client.published(instance) == {"interrupted": ["use"]}


PROGRAM = """import os, time, types, uuid, clusterd
clusterd.poller.uuid = types.SimpleNamespace(uuid4=lambda: uuid.UUID(int=os.getpid()))
clusterd.poller.UNREACHABLE_SECONDS = clusterd.signals.EXIT_SECONDS = clusterd.pauses.PAUSE_SECONDS = 1.5
worker = clusterd.Worker()

async def block():
    print("began", flush=True)
    time.sleep(600)

@worker.workflow
async def blocked(ctx):
    await ctx.run("block", block, timeout=1, retries=0)

@worker.workflow
async def noted(ctx):
    await ctx.run("note", lambda: print("ran", flush=True))

worker.run()
"""


@contextlib.contextmanager
def program(node):
    environment = {name: value for name, value in os.environ.items() if not name.startswith("CLUSTERD_")}
    environment["CLUSTERD_DATA_DIR"] = str(node.directory)
    with subprocess.Popen([sys.executable, "-c", PROGRAM], env=environment, stdout=subprocess.PIPE) as process:
        try:
            until(lambda: process.pid in [each["pid"] for each in node.client.workers()])
            yield process
        finally:
            process.kill()


def test_sigterm_ends_a_worker_whose_node_is_gone_and_whose_loop_is_blocked():
    with Node() as node, program(node) as process:
        node.client.start("Blocked")
        assert process.stdout.readline() == b"began\n"
        node.close()
        process.terminate()
        assert process.wait(60 * SLOWNESS) == 0


def test_a_frozen_worker_starts_nothing_from_an_old_response(node, client):
    async def noted(ctx):
        await ctx.run("note", int)

    with program(node) as process:
        time.sleep(0.5)  # Its poll is open.
        process.send_signal(signal.SIGSTOP)
        instance = client.start("Noted")
        time.sleep(2)
        leave = {"worker": uuid.UUID(int=process.pid).hex, "processes": ["None"], "concurrency": 0, "leave": True}
        client.transport.request("POST", "/v1/workers/poll", json.dumps(leave).encode())  # Saves 10 s of waiting.
        with serving(worker_of(client, None, noted)):
            client.wait(instance, 60)
        process.send_signal(signal.SIGCONT)
        client.run("Noted", timeout=60 * SLOWNESS)
        process.terminate()
        assert process.stdout.read() == b"ran\n"


@pytest.mark.parametrize("error", [KeyboardInterrupt, SystemExit])
def test_an_interrupt_that_a_step_raises_fails_only_that_step(client, error):
    def plain():
        raise error

    async def direct():
        plain()

    async def in_task():
        await asyncio.gather(direct())

    async def in_thread():
        await asyncio.to_thread(plain)

    async def raises(ctx):
        runs = [ctx.run("raise", each, retries=0) for each in (plain, direct, in_task, in_thread)]
        return [each.type for each in await asyncio.gather(*runs, return_exceptions=True)]

    worker = worker_of(client, f"Raises{error.__name__}", raises)
    worker.register()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        result = pool.submit(client.run, f"Raises{error.__name__}", timeout=20 * SLOWNESS)
        result.add_done_callback(lambda _: worker.stop())
        try:
            worker.run()  # Signals reach this thread.
        except KeyboardInterrupt:
            pytest.fail("the worker has ended")
    assert result.result() == [error.__name__, error.__name__, "RuntimeError", error.__name__]


def interrupt(number, frame):
    raise KeyboardInterrupt


@pytest.mark.parametrize("handler", [signal.default_int_handler, interrupt, functools.partial(interrupt)])
def test_ctrl_c_during_a_step_interrupts_a_program_that_serves_on_its_own_loop(client, handler):
    async def step():
        signal.signal(signal.SIGINT, handler)
        signal.raise_signal(signal.SIGINT)

    async def pressed(ctx):
        await ctx.run("press", step, retries=0)

    name = f"Pressed{uuid.uuid4().hex}"
    worker = worker_of(client, name, pressed)
    worker.register()
    client.start(name)
    try:
        with pytest.raises(KeyboardInterrupt):
            asyncio.run(asyncio.wait_for(worker.serve(), 20 * SLOWNESS))
    finally:
        signal.signal(signal.SIGINT, signal.default_int_handler)


def test_an_exit_in_a_task_of_a_step_fails_only_that_step(client):
    async def leave():
        raise SystemExit(2)

    async def step():
        await asyncio.gather(leave())

    async def exits(ctx):
        await ctx.run("exit", step, retries=0)

    with serving(worker_of(client, None, exits, healthy)):
        with pytest.raises(clusterd.WorkflowError, match=r"sys.exit\(2\)"):
            client.run(exits, timeout=60 * SLOWNESS)
        assert client.run(healthy, timeout=60 * SLOWNESS) == 2


def test_a_cancelled_error_of_the_step_itself_has_a_traceback(client):
    async def step():
        future = asyncio.Future()
        future.cancel()
        await future

    async def awaits_cancelled(ctx):
        try:
            await ctx.run("await", step, retries=0)
        except clusterd.StepError as error:
            return [error.type, error.traceback]

    with serving(worker_of(client, None, awaits_cancelled)):
        kind, traceback = client.run(awaits_cancelled, timeout=60 * SLOWNESS)
    assert kind == "CancelledError" and "await future" in traceback


def test_an_exit_in_a_callback_of_a_step_is_logged_and_the_worker_goes_on(client):
    async def step():
        loop, future = asyncio.get_running_loop(), asyncio.Future()
        loop.call_soon(sys.exit, 3)
        loop.call_later(0, sys.exit, 4)
        future.add_done_callback(lambda _: sys.exit(5))
        loop.call_later(0.01, future.set_result, "done")
        await future
        worker.stop()

    async def survives_exits(ctx):
        await ctx.run("exit", step, retries=0)

    worker = worker_of(client, None, survives_exits)
    worker.register()
    instance = client.start(survives_exits)
    worker.run()
    until(lambda: all(f"sys.exit({code})" in str(list(client.logs(instance))) for code in (3, 4, 5)))


@pytest.mark.parametrize("source", ["program", "signal", "loop_signal"])
def test_an_exit_of_the_program_or_a_signal_handler_ends_the_worker(client, caplog, request, source):
    def leave(*_):
        sys.exit(3)

    async def step():
        loop = asyncio.get_running_loop()
        if source == "loop_signal":
            loop.add_signal_handler(signal.SIGUSR2, leave)
        if source == "program":
            loop.call_soon(leave, context=contextvars.Context())
        else:
            loop.call_soon(signal.raise_signal, signal.SIGUSR2)

    async def exits_in_callback(ctx):
        await ctx.run("exit", step, retries=0)

    previous = signal.signal(signal.SIGUSR2, leave)
    request.addfinalizer(lambda: signal.signal(signal.SIGUSR2, previous))
    exits_in_callback.__name__ = f"exits_in_{source}"
    worker = worker_of(client, None, exits_in_callback)
    worker.register()
    client.start(exits_in_callback)
    with pytest.raises(SystemExit, match="3"):
        worker.run()
    assert "has called sys.exit" in caplog.text and "in leave" in caplog.text


def test_sigterms_within_a_second_count_once(monkeypatch):
    stops, now = [], 0.0
    monkeypatch.setattr(clusterd.signals, "time", type("Clock", (), {"monotonic": lambda: now}))
    with clusterd.signals.stopping(lambda: stops.append(now)):
        for now, name in (0, "SIGTERM"), (0.1, "SIGINT"), (0.9, "SIGTERM"), (1.1, "SIGTERM"):
            signal.raise_signal(signal.Signals[name])
    assert stops == [0, 0.1, 1.1]

"""Inside a step, each use of ctx is refused or gives the same value in every attempt."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import sys
import threading
import traceback

import clusterd
import pytest
from clusterd.testing import Node, Simulation
from support import SLOWNESS, until
from test_code import logs, serving, worker_of


@pytest.fixture(scope="module")
def client():
    with Node() as node:
        yield node.client


@pytest.mark.parametrize("cache", [0, 1000])
@pytest.mark.parametrize("where", ["thread", "loop", "own thread"])
def test_every_attempt_gets_the_same_values(client, cache, where):
    seen = {}

    async def reads(ctx):
        def read():
            ctx.log("a line of the step")
            return [ctx.uuid(), ctx.uuid(), ctx.random(), ctx.now(), ctx.replaying, ctx.interrupted, ctx.changed("new")]

        def step():
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                values = pool.submit(read).result() if where == "own thread" else read()
            call = clusterd.current_call()
            seen.setdefault(call.ref, []).append(values)
            assert call.attempt == 3

        async def async_step():
            step()

        ctx.changed("new")
        for _ in range(2):
            run = ctx.run("read", async_step if where == "loop" else step, backoff=0.1)
            await ctx.sleep(0.01)
            await run

    with serving(worker_of(client, None, reads, cache=cache)):
        instance = client.start(reads)
        client.wait(instance, 60)
        until(lambda: logs(client, instance).count("a line of the step") == 6)
    first, second = seen.values()
    assert first == [first[0]] * 3 and second == [second[0]] * 3
    assert len({*first[0][:3], *second[0][:3]}) == 6 and first[0][4:] == [False, [], True]


def test_a_step_does_not_see_later_interruptions():
    async def workflow(ctx):
        def read():
            assert clusterd.current_call().attempt > 1
            return ctx.interrupted

        run = ctx.run("read", read, backoff=10)
        await ctx.race(ctx.run("slow", lambda: 1 / 0, backoff=60), ctx.sleep(1))
        return [await run, ctx.interrupted]

    assert Simulation().run(workflow) == [[], ["slow"]]


REFUSED = {
    "run": lambda ctx: ctx.run("inner", int), "call": lambda ctx: ctx.call("Other"),
    "start": lambda ctx: ctx.start("Other"), "sleep": lambda ctx: ctx.sleep(1),
    "sleep_until": lambda ctx: ctx.sleep_until(ctx.now()), "signal": lambda ctx: ctx.signal("go"),
    "request": lambda ctx: ctx.request("go"), "send": lambda ctx: ctx.send(1, "go"),
    "ask": lambda ctx: ctx.ask(1, "go"), "wait": lambda ctx: ctx.wait(1),
    "race": lambda ctx: ctx.race(ctx._execution.loop.create_future()), "publish": lambda ctx: ctx.publish("a", 1),
    "stream": lambda ctx: ctx.stream("a").write(1), "label": lambda ctx: ctx.label("a", "b"),
    "link": lambda ctx: ctx.link("go"), "changed": lambda ctx: ctx.changed("unknown"),
    "restart": lambda ctx: ctx.restart(), "event": lambda ctx: ctx.event("go"), "emit": lambda ctx: ctx.emit("go"),
    "signals": lambda ctx: ctx.signals("go", max=2),
}
REPEATABLE = {"instance", "workflow", "traceparent", "replaying", "interrupted", "log", "now", "random", "uuid"}


def test_every_member_of_the_context_has_a_rule():
    assert {name for name in vars(clusterd.Context) if not name.startswith("_")} == {*REFUSED, *REPEATABLE}


@pytest.mark.parametrize("method", REFUSED)
def test_an_operation_is_refused_and_logged_although_the_step_catches_the_error(method):
    async def workflow(ctx):
        def step():
            with pytest.raises(clusterd.NondeterminismError):
                REFUSED[method](ctx)

        await ctx.run("step", step)

    instance = Simulation().start(workflow)
    instance.result()
    assert "not inside a step" in instance.log


@pytest.mark.parametrize("mistake, text", [
    (lambda: asyncio.to_thread(int), "cannot use threads"),
    (lambda: asyncio.open_connection("127.0.0.1", 0), "cannot use the network"),
    (lambda: clusterd.AsyncClient("127.0.0.1:1", "token").get("key"), "cannot use a client"),
])
def test_a_determinism_error_that_the_function_catches_is_logged_once(mistake, text):
    async def workflow(ctx):
        with contextlib.suppress(Exception):
            await mistake()
        await ctx.sleep(1)

    instance = Simulation().start(workflow)
    instance.result()
    assert instance.log.count(text) == 1


def test_a_run_without_retries_is_recorded_before_it_starts(client):
    async def once(ctx):
        return await ctx.run("pay", lambda: [call["process"] for call in client.calls(ctx.instance)], retries=0)

    with serving(worker_of(client, None, once)):
        assert client.run(once, timeout=60 * SLOWNESS) == ["pay"]


def test_a_thread_of_one_of_several_steps_gets_a_value_and_a_warning(client):
    both = threading.Barrier(2, timeout=30 * SLOWNESS)

    async def threaded(ctx):
        def step():
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                both.wait()
                kinds = [type(pool.submit(each).result()).__name__ for each in (ctx.uuid, ctx.random)]
                same_time = pool.submit(ctx.now).result() == ctx.now()
                traced = pool.submit(contextvars.copy_context().run, ctx.uuid).result()
                both.wait()
            return [*kinds, same_time, traced.version]

        return await asyncio.gather(ctx.run("a", step), ctx.run("b", step))

    with serving(worker_of(client, None, threaded)):
        instance = client.start(threaded)
        assert client.wait(instance, 60) == [["UUID", "float", True, 4]] * 2
        until(lambda: "cannot be traced to one step" in logs(client, instance))


@pytest.mark.parametrize("where", ["in turn", "tasks", "threads"])
def test_a_step_that_draws_in_several_tasks_or_threads_gets_a_warning(client, where):
    async def draws(ctx):
        async def draw():
            return await asyncio.to_thread(ctx.uuid) if where == "threads" else ctx.uuid()

        async def step():
            ctx.random()
            values = await asyncio.gather(draw(), draw()) if where == "tasks" else [await draw(), await draw()]
            ctx.log("drawn")
            return len(set(values))

        return await ctx.run("draw", step)

    with serving(worker_of(client, None, draws)):
        instance = client.start(draws)
        assert client.wait(instance, 60) == 2
        until(lambda: "drawn" in logs(client, instance))
    assert logs(client, instance).count("several tasks or threads") == (where != "in turn")


@pytest.mark.parametrize("away", [0, 10])
def test_a_simulated_instance_that_is_cancelled_before_it_began_runs_no_step(away):
    async def workflow(ctx):
        try:
            await ctx.run("book", int)
        finally:
            await ctx.run("undo", int)

    test = Simulation()
    test.away(away)
    test.cancel(after=away / 2)
    with pytest.raises(clusterd.WorkflowError, match="cancelled"):
        test.run(workflow)
    assert test.steps == []


def test_a_cancelled_wait_of_an_async_client_ends_its_polls(client, monkeypatch):
    async def forever(ctx):
        await ctx.signal("never")

    def is_waiting():
        stacks = map(traceback.walk_stack, sys._current_frames().values())
        return any(frame.f_code.co_filename == clusterd.waits.__file__ for stack in stacks for frame, _ in stack)

    async def wait_briefly(instance):
        async with clusterd.AsyncClient(client.transport.node.url, client.transport.token) as other:
            waiting = asyncio.ensure_future(other.wait(instance))
            await asyncio.to_thread(until, is_waiting)
            waiting.cancel()

    monkeypatch.setattr(clusterd.transport, "POLL_SECONDS", 0.05)
    with serving(worker_of(client, None, forever)):
        asyncio.run(wait_briefly(client.start(forever)))
        until(lambda: not is_waiting())


def test_the_error_of_a_step_is_the_cause_of_the_workflows_failure(client):
    def charge():
        raise LookupError("no funds") from OSError("the bank is closed")

    async def pays(ctx):
        await ctx.run("charge", charge, retries=0)

    with serving(worker_of(client, None, pays)), pytest.raises(clusterd.WorkflowError) as raised:
        client.run(pays, timeout=60 * SLOWNESS)
    cause = raised.value.__cause__
    assert (raised.value.type, cause.type, cause.message) == ("StepError", "LookupError", "no funds")
    assert (cause.__cause__.type, cause.__cause__.__cause__) == ("OSError", None)

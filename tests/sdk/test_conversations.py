"""What a long chat needs: a wait for several request names, closed streams, and reading only successful chunks.

TURNS=10000 runs the long chat at full length. conversations.test.js has the TypeScript SDK's part.
"""

import contextlib
import os
import threading

import clusterd
import pytest
from clusterd.testing import Node, Simulation
from support import SLOWNESS, until

worker = clusterd.Worker(cache=0)  # Every activation is a replay.
names = ["add", "stop"]
gate, broken = threading.Event(), threading.Event()


@worker.workflow
async def desk(ctx, timeout=None):
    seen = []
    while True:
        request = await ctx.request(names, int, timeout=timeout)
        seen.append([request.name, request.value])
        request.reply(len(seen))
        if request.name == "stop":
            return await ctx.run("end", lambda: seen)


@worker.workflow
async def rivals(ctx):
    await ctx.signal("go")
    both, single = ctx.request(["b", "a"]), ctx.request("a")
    first = [(await both).value, (await single).value]
    await (timer := ctx.sleep(0))
    lost = ctx.request(["a", "b"])
    await ctx.sleep(0)  # The queued signal comes before this timer.
    await ctx.race(timer, lost)
    return [*first, await ctx.signal("b"), (await ctx.request(["a", "b"])).value]


@worker.workflow
async def chat(ctx, turns, turn=0):
    while turn < turns:
        stream = f"turn-{turn}"
        await ctx.run("answer", lambda: clusterd.current_call().stream(stream).write(turn))
        ctx.stream(stream).close()
        turn += 1
        if turn % 50 == 0:
            await ctx.restart(turns, turn)
    await ctx.signal("bye")
    await ctx.run("late", lambda: clusterd.current_call().stream("turn-0").write("late"))


def write(*attempts):
    """Each attempt writes its text, if any, and fails unless it is the last."""
    call = clusterd.current_call()
    if text := attempts[call.attempt - 1]:
        call.stream("s").write(text)
    if text == "held":
        gate.wait()
    if call.attempt < len(attempts) or text == "lost":
        raise ValueError("try again")


@worker.workflow
async def flaky(ctx, again=True):
    if not again:
        return await ctx.run("end", lambda: None)
    ctx.stream("s").write("own")
    await ctx.run("twice", write, "first", "second", backoff=0.001)
    await ctx.run("silent", write, "unsaid", None, backoff=0.001)
    with contextlib.suppress(clusterd.StepError):
        await ctx.run("failing", write, "lost", retries=0)
    await ctx.run("slow", write, "held")
    await ctx.restart(False)


@worker.workflow
async def fragile(ctx):
    def answer():
        if broken.is_set():
            raise clusterd.NonRetryableError("broken")
        clusterd.current_call().stream("s").write("mended")

    try:
        await ctx.run("answer", answer)
    finally:
        ctx.stream("s").close()
    await ctx.signal("bye")


@pytest.fixture(scope="module")
def client():
    with Node() as node:
        node.serve(worker)
        yield node.client
        gate.set()


def values(client, instance, name="s", **options):
    return [chunk.value for chunk in client.stream(instance, name, **options)]


def test_an_idle_instance_takes_a_name_that_its_code_has_gained(client):
    instance = client.start(desk)
    assert client.request(instance, "add", 1, timeout=60 * SLOWNESS) == 1
    client.signal(instance, "other", 0)
    client.signal(instance, "add", 0, key="keyed")
    with pytest.raises(clusterd.RequestError):
        client.request(instance, "add", "no number", timeout=60 * SLOWNESS)
    assert until(lambda: client.waiting(instance))[0]["message"] == 'waiting for one of the signals ["add","stop"]'
    names.append("clear")
    assert client.request(instance, "clear", 2, timeout=60 * SLOWNESS) == 2
    client.request(instance, "stop", 3, timeout=60 * SLOWNESS)
    seen = [["add", 1], ["clear", 2], ["stop", 3]]
    assert client.wait(instance, 60) == seen
    end = next(each["ref"] for each in client.calls(instance) if each["process"] == "end")
    assert client.wait(client.fork(instance, from_ref=end), 60) == seen


def test_names_keep_one_order_and_a_losing_wait_gives_its_signal_back(client):
    instance = client.start(rivals)
    for value, name in enumerate(["a", "b", "a", "a", "go"]):
        client.signal(instance, name, value)
    assert client.wait(instance, 60) == [0, 2, 1, 3]


def test_a_wait_for_several_names_times_out(client):
    with pytest.raises(clusterd.WorkflowError, match="add or stop"):
        client.wait(client.start(desk, 0.001), 60)


def test_the_test_kit_knows_several_names():
    cluster = Simulation()
    cluster.signal("add", 1)
    cluster.signal("stop", 2, after=1)
    assert cluster.run(desk) == [["add", 1], ["stop", 2]]


def test_closed_streams_end_their_readers_refuse_writers_and_leave_room():
    turns, cached = int(os.environ.get("TURNS", 102)), clusterd.Worker()
    cached.definitions = worker.definitions
    with Node() as node:
        node.serve(cached)
        client, instance = node.client, node.client.start(chat, turns)
        for turn in range(turns) if "TURNS" in os.environ else (0, turns - 1):
            assert values(client, instance, f"turn-{turn}") == [turn]
        listed, page = [""], {"more": True}
        while page["more"]:
            page = client.transport.request("GET", f"/v1/instances/{instance}/streams?after={listed[-1]}")
            listed += [each["name"] for each in page["items"]]
        assert listed[1:] == sorted(f"turn-{turn}" for turn in range(turns))
        client.signal(instance, "bye")
        with pytest.raises(clusterd.WorkflowError, match='"turn-0" is closed'):
            client.wait(instance, 60)
        fork = client.fork(instance, from_ref=list(client.calls(instance))[-1]["ref"], force=True)
        with pytest.raises(clusterd.WorkflowError, match='"turn-0" is closed'):
            client.wait(fork, 60)


def test_a_retry_opens_what_the_failure_has_closed(client):
    broken.set()
    instance = client.start(fragile)
    assert values(client, instance) == []
    broken.clear()
    client.retry(instance)
    assert values(client, instance) == ["mended"]


def test_only_the_chunks_of_successful_attempts(client):
    instance = client.start(flaky)
    path = f"/v1/instances/{instance}/streams/s/chunks"
    until(lambda: client.transport.request("GET", path)["next"] == 6)
    page = client.transport.request("GET", path)
    assert [each["value"] for each in page["items"]] == ["own", "second", "lost", "held"]
    page = client.transport.request("GET", f"{path}?successful=true")
    assert [(each["position"], each["value"]) for each in page["items"]] == [(1, "own"), (3, "second")]
    assert (page["next"], page["more"], page["held"]) == (5, False, True)
    reader = client.stream(instance, "s", successful=True, after=1)
    assert next(reader).value == "second"
    gate.set()
    assert [(chunk.position, chunk.value) for chunk in reader] == [(6, "held")]
    fork = client.fork(instance, from_ref=list(client.calls(instance))[-1]["ref"], force=True)
    for each in instance, fork:
        assert values(client, each) == ["own", "second", "held"]
        assert values(client, each, successful=True) == ["own", "second", "held"]

"""A workflow function, a value or an answer that is at fault harms only its own instance, and says why."""

import asyncio
import dataclasses
import json
import threading
import time
import uuid

import clusterd
import pytest
from clusterd.definitions import definition_of
from clusterd.errors import Blocked
from clusterd.execution import Execution
from clusterd.testing import Node
from support import SLOWNESS, until
from test_code import logs, reason, serving, worker_of


@pytest.fixture(scope="module")
def client():
    with Node() as node:
        yield node.client


async def misbehave(ctx, how: str):
    await ctx.run("first", lambda: None)
    if how == "thread":
        await asyncio.to_thread(time.sleep, 0)
    elif how == "network":
        await asyncio.open_connection("127.0.0.1", port=0)
    elif how == "event":
        await asyncio.Event().wait()
    elif how == "nested":
        await ctx.run("outer", lambda: ctx.sleep(1))
    elif how == "result":
        await ctx.run("lock", threading.Lock)
    elif how == "unknown":
        await ctx.call("Missing")
    elif how == "large":
        await ctx.run("large", lambda: "x" * (65 << 20))
    elif how == "retries":
        await ctx.run("endless", int, retries=10 ** 9)
    elif how == "priority":
        await ctx.start("Misbehave", {"how": "fine"}, priority=5000)
    elif how == "sleep":
        await asyncio.sleep(1e300)
    elif how == "key":
        await ctx.send("other", "go")
    elif how == "journal":
        for n in range(100_001):
            ctx.changed(str(n)) if n % 2000 else await ctx.sleep(0)
    while how == "spin":
        pass
    deep = json.loads("[" * 200 + "]" * 200)
    return {"object": object(), "nan": float("nan"), "nul": {"page": "\0"}, "deep": deep}.get(how, how)


@pytest.mark.parametrize("how, message", [
    ("thread", "cannot use threads.*inside ctx.run"),
    ("network", "cannot use the network"),
    ("event", r"waits at .*test_bad_functions.py:\d+ for something that is not durable"),
    ("nested", "not inside a step"),
    ("result", "lock has no JSON form"),
    ("unknown", "Missing"),
    ("large", "the limit is 64 MiB"),
    ("retries", "retries must be a whole number from 0 to 1000000"),
    ("priority", "priority must be a whole number from -1000 to 1000"),
    ("sleep", "ms must be a whole number"),
    ("key", "is not the id of an instance"),
    ("journal", "100,?000"),
    ("object", "the result of Misbehave cannot be stored: the result: a value of type object"),
    ("nan", "nan is not a JSON number"),
    ("nul", r"\[.page.\] cannot contain the character NUL"),
    ("deep", "nested more than 100 levels"),
])
def test_a_bad_function_fails_alone_with_a_clear_error(client, how, message):
    with serving(worker_of(client, None, misbehave)):
        instance = client.start(misbehave, how)
        assert client.run(misbehave, "fine", timeout=60 * SLOWNESS) == "fine"
        with pytest.raises(clusterd.WorkflowError, match=message):
            client.wait(instance, 120)


def test_a_function_that_never_yields_waits_with_a_reason(client, monkeypatch):
    monkeypatch.setattr(clusterd.watchdog, "TICKS", 1)
    with serving(worker_of(client, None, misbehave)):
        instance = client.start(misbehave, "spin")
        assert "in misbehave" in reason(client, instance, "stalled")
        assert client.run(misbehave, "fine", timeout=60 * SLOWNESS) == "fine"
        client.terminate(instance)


def test_a_signal_for_a_type_without_a_json_form_is_reported(client):
    async def deaf(ctx):
        await ctx.race(ctx.signal("opaque", threading.Event), ctx.signal("go", uuid.UUID))

    with serving(worker_of(client, None, deaf)):
        instance = client.start(deaf)
        for name, value in ("opaque", {}), ("go", "yes"):
            client.signal(instance, name, value)
            until(lambda: f"ignored a signal: the signal {name}" in logs(client, instance))
        client.signal(instance, "go", uuid.uuid4())
        client.wait(instance, 60)
    events = "SELECT detail ->> 'name' AS name FROM pi_history WHERE kind = 'signal_unhandled'"
    assert client.sql(events) == [{"name": "opaque"}, {"name": "go"}]
    problems = until(lambda: client.sql("SELECT subject, instance FROM problem WHERE kind = 'signal_unhandled'"))
    assert problems == [{"subject": "Deaf", "instance": instance}]


@dataclasses.dataclass
class Slow:
    seconds: float
    padding: str

    def __post_init__(self):
        end = time.monotonic() + self.seconds
        while time.monotonic() < end:
            pass


@pytest.mark.parametrize("size", [0, 100_000])
def test_a_conversion_has_a_time_limit_that_grows_with_the_value(monkeypatch, size):
    async def load(ctx, slow: Slow):
        return clusterd.watchdog._watched[threading.get_ident()].ticks

    monkeypatch.setattr(clusterd.watchdog, "TICKS", 1)
    monkeypatch.setattr(clusterd.watchdog, "BYTES_PER_TICK", 1000)
    execution = Execution(definition_of(load, "workflow"), 1)
    start = {"type": "start", "seq": 1, "time_ms": 1, "first_ref": 1, "seed": ""}
    start["args"] = {"slow": {"seconds": 1.2 if size else 60, "padding": "x" * size}}
    if size:
        execution.deliver(start)
        assert execution.ending["value"] <= 1, "the function begins with all of its own time"
    else:
        with pytest.raises(Blocked, match="(?s)converting a value to its type took more than 0.5 s.*__post_init__"):
            execution.deliver(start)


def test_invalid_commands_and_a_second_answer_change_nothing(client):
    async def raw(ctx):
        return await ctx.signal("go")

    worker = worker_of(client, None, raw)
    worker.register()
    offer = {"worker": uuid.uuid4().hex, "processes": [{"name": "Raw", "workflow": True}], "concurrency": 1}
    calls = []

    def poll(**members):
        body = json.dumps({**offer, "wait": "100ms", **members}).encode()
        calls.extend(client.transport.request("POST", "/v1/workers/poll", body)["calls"])

    def answer(*outputs):
        until(lambda: calls or poll())
        call = calls.pop()["call"]
        for commands in outputs:
            poll(results=[{"call": call, "output": {"token": uuid.uuid4().hex, "commands": commands}}])

    instance = client.start(raw)
    for commands in [{"op": "explode"}], [{"op": "sleep", "ref": 99, "ms": 1}], "text":
        answer(commands)
        assert reason(client, instance, "invalid") and list(client.calls(instance)) == []
    answer([{"op": "signal", "ref": 1, "name": "go"}], [{"op": "return", "value": "second answer"}])
    poll(leave=True)
    with serving(worker):
        client.signal(instance, "go", "first answer")
        assert client.wait(instance, 60) == "first answer"

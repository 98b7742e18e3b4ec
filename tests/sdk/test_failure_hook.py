"""Middleware.failed sees every failure once. test_disposable.py covers crashes."""

import datetime
import threading

import clusterd
import pytest
from clusterd.testing import Node
from support import SLOWNESS, until

seen = []
began = threading.Event()


class Hook(clusterd.Middleware):
    def failed(self, failure):
        seen.append(failure)
        raise RuntimeError("this harms no call")


worker = clusterd.Worker(middleware=[Hook()])


def wait_for_cancellation():
    began.set()
    clusterd.current_call().cancelled.wait(60 * SLOWNESS)


@worker.task(retries=1, backoff=0.001)
def raises() -> None:
    raise KeyError("key")


@worker.task
async def refuses() -> None:
    raise clusterd.NonRetryableError("no")


@worker.task
def undecodable(day: datetime.date) -> None:
    pass


@worker.task
def unsendable():
    return threading.Lock()


worker.task("Slow", retries=1, backoff=0.001, timeout=0.5)(wait_for_cancellation)


@worker.workflow
async def runs(ctx):
    await ctx.run("divide", lambda: 1 / 0, retries=1, backoff=0.001)


@worker.workflow
async def slow_run(ctx):
    await ctx.run("slow", wait_for_cancellation, retries=0, timeout=0.05)


@worker.workflow
async def bad_result(ctx):
    return threading.Lock()


@worker.workflow
async def patient(ctx):
    await ctx.run("wait", wait_for_cancellation, interruptible=True)


@pytest.fixture(scope="module")
def client():
    with Node() as node:
        node.serve(worker)
        yield node.client


def failures_of(instance):
    return sorted((
        (each.name, each.cause, each.attempt, each.will_retry, type(each.error).__name__)
        for each in seen if each.instance == instance
    ), key=str)


CASES = {
    "Raises": [("Raises", "error", 1, True, "KeyError"), ("Raises", "error", 2, False, "KeyError")],
    "Refuses": [("Refuses", "error", 1, False, "NonRetryableError")],
    "Undecodable": [("Undecodable", "error", 1, False, "TypeError")],
    "Unsendable": [("Unsendable", "error", 1, False, "Error")],
    "Slow": [("Slow", "timeout", 1, True, "TimeoutError"), ("Slow", "timeout", 2, False, "TimeoutError")],
    "Runs": [
        ("Runs", "error", None, False, "StepError"), ("divide", "error", 1, True, "ZeroDivisionError"),
        ("divide", "error", 2, False, "ZeroDivisionError"),
    ],
    "SlowRun": [("SlowRun", "error", None, False, "StepError"), ("slow", "timeout", 1, False, "TimeoutError")],
    "BadResult": [("BadResult", "error", None, False, "WorkflowError")],
}


def test_the_hook_sees_each_failure_once_and_no_cancellation(client):
    cancelled = client.start(patient)
    assert began.wait(60 * SLOWNESS)
    client.cancel(cancelled)
    until(lambda: client.instance(cancelled)["state"] == "cancelled")
    instances = {name: client.start(name, {"day": "never"} if name == "Undecodable" else {}) for name in CASES}
    until(lambda: not client.count(state="running") and len(seen) >= sum(map(len, CASES.values())))
    assert {name: failures_of(each) for name, each in instances.items()} == CASES
    assert not failures_of(cancelled)


def test_the_hook_sees_a_function_that_cannot_continue():
    other, names = clusterd.Worker(cache=0, middleware=[Hook()]), iter(range(1000))

    @other.workflow
    async def changes(ctx):
        await ctx.signal(f"go {next(names)}", timeout=0.01)

    with Node() as node:
        node.serve(other)
        node.client.start(changes)
        until(lambda: ("Changes", "blocked", True) in [(each.name, each.cause, each.will_retry) for each in seen])

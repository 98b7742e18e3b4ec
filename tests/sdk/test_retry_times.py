"""RetryableError and jitter."""

import datetime
import time

import clusterd
import pytest
from clusterd.testing import Node, Simulation
from support import until

HOUR = 3600
FLOW = """
process Served(wait: Number) -> Number { backoff = 1ms }
workflow Flow(wait: Number) -> Number { Served(wait) }
"""
worker = clusterd.Worker(concurrency=1)


def limited(wait, pause=0):
    time.sleep(pause)
    if clusterd.current_call().attempt == 1:
        raise clusterd.RetryableError("too many requests", after=datetime.timedelta(seconds=wait))
    return clusterd.current_call().attempt


@worker.task(backoff=0.001)
def fetch(wait: float) -> int:
    return limited(wait)


@worker.process
def served(wait):
    return limited(wait)


@worker.workflow
async def runs(ctx, wait: float, pause: float = 0) -> int:
    return await ctx.run("limited", limited, wait, pause, backoff=0.001)


@worker.task(retries=1, backoff=HOUR)
def always() -> None:
    raise clusterd.RetryableError("never", after=-1, details=7)


@worker.task(backoff=1000 * HOUR, jitter=True)
def spread() -> None:
    raise ValueError


@worker.workflow
async def spread_run(ctx) -> None:
    await ctx.run("fail", lambda: 1 / 0, backoff=1000 * HOUR, jitter=True)


@pytest.fixture(scope="module")
def client():
    with Node() as node:
        node.client.register(FLOW)
        node.serve(worker)
        yield node.client


def hours_until_retry(client, instance):
    query = "SELECT due_ms - called_ms AS delay FROM pi_call WHERE instance = ? AND state = 'backoff'"
    return until(lambda: client.sql(query, instance))[0]["delay"] / 1000 / HOUR


@pytest.mark.parametrize("name, more", [("Fetch", {}), ("Flow", {}), ("Runs", {}), ("Runs", {"pause": 0.1})])
def test_a_step_says_when_it_is_retried(client, name, more):
    waiting = client.start(name, {"wait": 100 * HOUR, **more})
    assert 100 <= hours_until_retry(client, waiting) < 101
    assert client.run(name, {"wait": 0.01, **more}) == 2  # The only slot is free.


def test_a_simulation_waits_as_long():
    simulation = Simulation()
    assert simulation.run(runs, 5 * HOUR) == 2
    assert simulation.elapsed.total_seconds() == 5 * HOUR


def test_it_uses_a_retry(client):
    with pytest.raises(clusterd.WorkflowError) as raised:
        client.run(always)
    assert (raised.value.type, raised.value.details) == ("RetryableError", 7)
    assert next(client.calls(raised.value.instance))["attempts"] == 2


@pytest.mark.parametrize("name", ["Spread", "SpreadRun"])
def test_jitter_spreads_the_retries(client, name):
    delays = [hours_until_retry(client, each) for each in client.start_many(name, [{}] * 20)]
    assert min(delays) < 300 < 700 < max(delays) < 1001


def test_a_process_has_jitter(client):
    source = """
        process Fails() -> () { exec = ["false"]  backoff = 1000h  jitter = true }
        workflow Jittered() -> () { Fails() }
    """
    client.register(source)
    assert min(hours_until_retry(client, each) for each in client.start_many("Jittered", [{}] * 10)) < 800


@pytest.mark.parametrize("after", ["120", float("nan")])
def test_a_delay_must_be_a_number(after):
    with pytest.raises(TypeError, match="after must be"):
        clusterd.RetryableError(after=after)

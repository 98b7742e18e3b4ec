"""A client without an address uses the simulation or the test node around it, and never the real cluster."""

import asyncio
import concurrent.futures
import threading

import clusterd
import pytest
from clusterd import Key
from clusterd.encryption import Encryption
from clusterd.testing import Node, Simulation, crash_test

pytest_plugins = ["clusterd.testing.fixtures"]
worker = clusterd.Worker()
seen = []
client = None


@worker.task(retries=1)
def sweep(pages: int) -> int:
    seen.append((pages, threading.current_thread()))
    if pages < 0:
        raise KeyError("no such page")
    if pages > 1:
        client.start(sweep, pages - 1)
    return pages


@worker.task
def in_pool() -> int:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return pool.submit(client.run, "Sweep", {"pages": 1}).result()


@worker.workflow
async def cart(ctx, user: str) -> list:
    items = [await ctx.signal("add")]
    ctx.publish("count", 1)
    (await ctx.request("total")).reply(len(items))
    await ctx.sleep(3600)
    return items


@pytest.fixture(scope="module")
def node():
    with Node() as started:
        started.serve(worker)
        yield started


@pytest.fixture(autouse=True)
def real(node, monkeypatch):
    """The client is created for a real cluster, before any simulation, as in a module of an application."""
    global client
    monkeypatch.setenv("CLUSTERD_DATA_DIR", str(node.directory))
    client, before = clusterd.Client(), node.client.count()
    seen.clear()
    yield node
    assert node.client.count() == before


def test_a_step_starts_tasks_in_its_simulation():
    simulation = Simulation()
    assert simulation.run(sweep, 3) == 3
    simulation.advance()
    assert [(each.name, each.args, each.state) for each in simulation.instances] == [
        ("Sweep", {"pages": pages}, "completed") for pages in (3, 2, 1)
    ]
    assert Simulation(worker).run(in_pool) == 1
    crash_test(sweep, 1, reset=list, observe=list)


def test_a_task_waits_until_the_test_lets_it_run(clusterd_simulation):
    first = client.start(sweep, 1, key="one")
    assert (client.start(sweep, 1, key="one"), seen, client.instance(first)["state"]) == (first, [], "running")
    with pytest.raises(clusterd.APIError, match="other arguments"):
        client.start(sweep, 2, key="one")
    assert client.wait(Key("one")) == 1
    assert client.start(sweep, 1, key="one", reuse_key=True) != first
    assert [client.wait(each) for each in client.start_many(sweep, [{"pages": 0}, {"pages": 1}])] == [0, 1]
    assert asyncio.run(clusterd.AsyncClient(token="any", codec=Encryption(b"k" * 32)).run(sweep, 1)) == 1
    with pytest.raises(clusterd.WorkflowError) as raised:
        client.run(sweep, -1)
    assert raised.value.type == "KeyError"


def test_eager_tasks_run_at_once_in_the_thread_of_the_test(clusterd_eager, caplog):
    client.start(sweep, 3)
    assert seen == [(pages, threading.current_thread()) for pages in (3, 2, 1)]
    failed = client.start(sweep, -1)
    assert (client.instance(failed)["state"], len(seen)) == ("failed", 5)
    assert "KeyError: 'no such page'" in caplog.text
    client.start(sweep, 1, delay=60)
    clusterd_eager.advance(59)
    assert len(seen) == 5
    clusterd_eager.advance(1)
    assert len(seen) == 6


def test_a_debounce_takes_the_last_arguments(clusterd_simulation):
    for pages in 0, 1:
        assert client.start(sweep, pages, key="last", debounce=10) == 1
        clusterd_simulation.advance(9)
    assert (len(seen), client.wait(1), clusterd_simulation.elapsed.seconds) == (0, 1, 19)


def test_signals_requests_and_cancellation(clusterd_simulation):
    started = client.signal_with_start(cart, "ann", key="cart-1", signal=clusterd.Signal("add", "tea"))
    assert (started, client.request(Key("cart-1"), "total"), client.published(1)) == ((1, True), 1, {"count": 1})
    assert client.wait(1) == ["tea"]
    with pytest.raises(clusterd.APIError, match="not running"):
        client.signal(1, "add")
    client.cancel(other := client.start(cart, "bob"))
    with pytest.raises(clusterd.WorkflowError, match="cancelled"):
        client.wait(other)


@pytest.mark.parametrize("use", [
    lambda: client.put("a", "b"), lambda: client.sql("SELECT 1"),
    lambda: list(client.stream(1, "a")), lambda: list(client.history(1)),
])
def test_what_a_simulation_lacks_is_refused(clusterd_simulation, use):
    client.start(sweep, 1)
    with pytest.raises(clusterd.Error, match="test this with clusterd.testing.Node"):
        use()


def test_a_test_node_takes_the_place_of_the_cluster(real):
    with Node() as other:
        other.serve(worker)
        assert client.run(sweep, 1) == 1
        assert other.client.count() == 1
        assert clusterd.Client(data_dir=real.directory).count() == 0
    with Simulation():
        assert clusterd.Client(data_dir=real.directory).count() == 0
    assert client.count() == 0


def test_check_covers_waiting_tasks():
    def changed(pages: int, size: int) -> None: ...

    with Node() as other:
        other.serve(worker)
        waiting = client.start(sweep, 1, delay=3600)
        newer = clusterd.Worker()
        newer.task("Sweep")(changed)
        assert worker.check() == []
        assert [(each.instance, "size" in each.message) for each in newer.check()] == [(waiting, True)]


def test_a_client_keeps_only_a_token_that_the_node_of_the_test_has_issued(caplog):
    with Node() as node:
        token = node.client.transport.write("POST", "/v1/tokens", b'{"name": "viewer", "role": "read"}')["token"]
        clusterd.Client(token="for-production").put("price", "1")
        assert "has all rights" in caplog.text
        for status in 403, 401:
            with pytest.raises(clusterd.APIError) as raised:
                clusterd.Client(token=token).put("price", "0")
            assert raised.value.status == status
            if status == 403:
                node.client.transport.write("DELETE", "/v1/tokens/viewer", None)

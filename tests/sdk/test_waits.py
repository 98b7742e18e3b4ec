"""Many waits of one client share its connections. WAITS sets their number."""

import asyncio
import os
import re
import threading
from typing import Any, Callable, Iterator

import pytest

import clusterd
from clusterd.testing import Node
from clusterd.json_text import encode
from support import SLOWNESS

COUNT = int(os.environ.get("WAITS", 300))
FLOWS = """
workflow Held(n: Number) -> Number { n after (signal("go") as ()) }
workflow Same(value: Text) -> Text { value }
"""
worker = clusterd.Worker()


@worker.workflow("Echo")
async def echo(ctx: clusterd.Context) -> None:
    request = await ctx.request("say", type=str)
    await ctx.sleep(0.05)
    request.reply(request.value)


@pytest.fixture
def node() -> Iterator[Node]:
    with Node() as started:
        started.client.register(FLOWS)
        yield started


def connections(node: Node) -> int:
    text = node.client.transport.request("GET", "/metrics", read=lambda response: response.read().decode())
    return int(re.findall(r"^clusterd_http_connections (\d+)", text, re.M)[0])


async def until(condition: Callable[[], bool]) -> None:
    for _ in range(2400 * SLOWNESS):
        if condition():
            return
        await asyncio.sleep(0.05)
    raise AssertionError("the condition stayed false")


async def hold(node: Node, client: clusterd.AsyncClient, count: int) -> list[asyncio.Task[Any]]:
    runs = [asyncio.create_task(client.run("Held", {"n": n})) for n in range(count)]
    await until(lambda: node.client.count(state="running") == count)
    return runs


def test_waits_share_connections_and_end_independently(node: Node) -> None:
    scope = {"name": "shop", "role": "app", "workflows": "Held,Same,Echo"}
    client = clusterd.AsyncClient(
        token=node.client.transport.write("POST", "/v1/tokens", encode(scope))["token"], data_dir=node.directory
    )

    async def main() -> None:
        runs = await hold(node, client, COUNT)
        assert connections(node) <= 130
        assert threading.active_count() < COUNT
        for value in ("short", "short", "long" * 1000):
            assert await client.run("Same", {"value": value}, key=f"Same:{value:.4}") == value
        node.serve(worker)
        assert await client.request(await client.start(echo), "say", "hello") == "hello"
        with pytest.raises(clusterd.APIError, match="no workflow"):
            await client.wait(987654321)
        extra = await client.start("Held", {"n": 0})
        with pytest.raises(TimeoutError):
            client.blocking.wait(extra, 0.05)
        await client.cancel(extra)
        with pytest.raises(clusterd.WorkflowError):
            await client.wait(extra)
        await client.bulk("signal", workflow="Held", signal=clusterd.Signal("go"))
        assert await asyncio.gather(*runs) == list(range(COUNT))

    asyncio.run(main())


def test_cancelling_ends_the_waits_but_no_instance(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("clusterd.transport.POLL_SECONDS", 600)
    client = clusterd.AsyncClient(data_dir=node.directory)

    async def main() -> None:
        for run in await hold(node, client, 100):
            run.cancel()
        await until(lambda: not client.blocking.transport.node.busy)
        await until(lambda: all(thread.name != "clusterd-waits" for thread in threading.enumerate()))
        assert node.client.count(state="running") == 100
        assert await client.run("Same", {"value": "a"}) == "a"

    asyncio.run(main())


def test_an_outage_ends_every_wait() -> None:
    with Node() as gone:
        client = clusterd.AsyncClient(data_dir=gone.directory, retry_for=0.1)

    async def main() -> None:
        calls = [call for n in range(150) for call in (client.run("Held"), client.wait(n))]
        ends = await asyncio.gather(*calls, return_exceptions=True)
        assert set(map(type, ends)) == {clusterd.UnavailableError}

    asyncio.run(main())

"""Writing and reading streams with the Python SDK. test_applications.py has the scenarios that all SDKs share."""

import asyncio
import threading

import clusterd
import pytest
from clusterd.following import Feed
from clusterd.testing import Node
from support import until

worker = clusterd.Worker()
kept = []


@worker.workflow
async def gated(ctx):
    ctx.stream("s").write("before")
    await ctx.signal("go")
    ctx.stream("s").write("x" * 200_000)


@worker.workflow
async def crowd(ctx, count):
    def write():
        call = clusterd.current_call()
        kept.append(call.stream("late"))

        def alternate(name):
            for n in range(count):
                call.stream(f"s{n % 2}").write([name, n])

        threads = [threading.Thread(target=alternate, args=(name,)) for name in "ab"]
        for method in "start", "join":
            for thread in threads:
                getattr(thread, method)()

    await ctx.run("write", write)


@worker.workflow
async def spendthrift(ctx):
    def write():
        for n in range(101):
            clusterd.current_call().stream(f"s{n}").write(n)

    await ctx.run("write", write)


@worker.workflow
async def oversized(ctx, name_bytes, chunk_bytes):
    await ctx.run("write", lambda: clusterd.current_call().stream("s" * name_bytes).write("x" * chunk_bytes))


@pytest.fixture(scope="module")
def node():
    with Node() as node:
        node.serve(worker)
        yield node


@pytest.mark.parametrize("size", [1, 3, 1000])
def test_events_are_read_however_they_are_divided(size):
    text = ': hi\n\nid: 1\r\ndata: "é"\r\n\r\nid: 2\ndata: [1,\ndata: 2]\n\nid: 3\ndata: "cut'.encode()
    feed = Feed("/feed", 0, lambda message: message)
    assert [item for at in range(0, len(text), size) for item in feed.read(text[at:at + size])] == ["é", [1, 2]]
    assert (feed.restart(), feed.ended) == ("/feed?after=2", False)
    assert (list(feed.read(b"event: end\ndata: {}\n\n")), feed.ended) == ([], True)


def test_async_readers_need_no_threads(node):
    client, instance = clusterd.AsyncClient(data_dir=node.directory), node.client.start(gated)
    until(lambda: node.client.waiting(instance))

    async def read_all():
        threads = threading.active_count()
        readers = [client.stream(instance, "s") for _ in range(50)]
        assert {(await reader.__anext__()).value for reader in readers} == {"before"}
        rest = asyncio.gather(*(reader.__anext__() for reader in readers))
        await asyncio.sleep(0.05)
        assert threading.active_count() < threads + 10
        await client.signal(instance, "go")
        assert {len(chunk.value) for chunk in await rest} == {200_000}
        assert [chunk for reader in readers async for chunk in reader] == []
        with pytest.raises(clusterd.APIError) as refused:
            await client.stream(10 ** 9, "s").__anext__()
        assert refused.value.code == "not_found"

    asyncio.run(read_all())


def test_an_async_reader_gives_up_when_no_node_is_left():
    with Node() as node:
        client = clusterd.AsyncClient(data_dir=node.directory, retry_for=0.05)
    with pytest.raises(clusterd.UnavailableError):
        asyncio.run(client.stream(1, "s").__anext__())


def test_threads_write_more_batches_than_one_request_holds(node):
    instance = node.client.start(crowd, 1200)
    node.client.wait(instance, 60)
    for parity in 0, 1:
        values = [chunk.value for chunk in node.client.stream(instance, f"s{parity}")]
        expected = [[name, n] for name in "ab" for n in range(parity, 1200, 2)]
        assert sorted(values, key=lambda value: value[0]) == expected
    with pytest.raises(clusterd.Error, match="the step has ended"):
        kept[-1].write("too late")


def test_a_limit_of_the_cluster_fails_the_step_without_a_retry(node):
    instance = node.client.start(spendthrift)
    with pytest.raises(clusterd.WorkflowError, match="100 streams"):
        node.client.wait(instance, 60)
    assert [call["attempts"] for call in node.client.calls(instance) if call["process"] == "write"] == [1]


@pytest.mark.parametrize("sizes", [(129, 1), (1, 256 << 10)])
def test_a_limit_of_the_sdk_fails_the_step_without_a_retry(node, sizes):
    instance = node.client.start(oversized, *sizes)
    with pytest.raises(clusterd.WorkflowError, match="bytes"):
        node.client.wait(instance, 60)
    assert [call["attempts"] for call in node.client.calls(instance)] == [1]


def test_a_filter_neither_widens_nor_misses_silently(node):
    client = node.client
    instance = client.start(gated, key="filtered")
    for unset in "key", "labels", "since":
        with pytest.raises(TypeError, match=f"the filter {unset} is None"):
            client.bulk("terminate", workflow="Gated", **{unset: None})
    with pytest.raises(TypeError, match="must be text"):
        client.count(queue=["a", "b"])
    assert client.bulk("terminate", workflow=gated, key=clusterd.Key("filtered")).done == [instance]

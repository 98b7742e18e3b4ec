"""The types of a value stay with it along every path, and between the languages. typed_values.sh runs this."""

import contextlib
import dataclasses
import datetime
import json
import os
import re
import subprocess
import threading
from typing import Any, Dict, List, Union

import clusterd
import pytest
from clusterd import Signal
from clusterd.encryption import Encryption
from clusterd.testing import Node
from released_sdk import released  # noqa: F401
from support import SLOWNESS, until

PATIENCE = 60 * SLOWNESS
KEY = "A" * 43 + "="
JSON = {"Content-Type": "application/json"}


@dataclasses.dataclass
class Deposit:
    cents: int


@dataclasses.dataclass
class Withdraw:
    cents: int


Change = Union[Deposit, Withdraw]
SENT = Withdraw(30)
worker, failures = clusterd.Worker(cache=0), []


@worker.task
def echo(change: Change) -> Change:
    return change


@worker.workflow
async def child(ctx) -> Change:
    request = await ctx.request("ask", Change)
    request.reply(request.value)
    return await ctx.signal("go", Change)


@worker.workflow
async def tour(ctx, change: Change, again: bool = True) -> List[Change]:
    if again:
        await ctx.restart(change, False)
    started = ctx.start(child)
    asked = await ctx.ask(await started.id(), "ask", await ctx.call(echo, change), type=Change)
    await started.signal("go", await ctx.run("copy", lambda: asked, type=Change))
    waited = await ctx.wait(await ctx.start(echo, await started).id(), type=Change)
    ctx.publish("waits", True)
    request = await ctx.request("ask", Change)
    request.reply(request.value)
    return [waited, await ctx.signal("go", Change)]


@worker.workflow
async def keep(ctx, change: Change) -> List[Change]:
    given = await ctx.signal("go", Change)
    called = await ctx.call(echo, change)
    await ctx.run("fail", lambda: failures and failures.pop() / 0, retries=0)
    return [change, given, called]


@worker.workflow
async def once(ctx) -> Change:
    await ctx.signal("begin")
    return await ctx.signal("go", Change)


@worker.task
def show(data: bytes, day: datetime.datetime) -> str:
    return repr((data, day.year))


@worker.task(name="Bytes")
def some_bytes() -> Dict[str, Any]:
    return {"data": [b"\xff"], "day": datetime.date(2030, 1, 1)}


def environment(node, key=""):
    url, token = ((node.directory / name).read_text().split()[0] for name in ("http-endpoint", "token"))
    return {**os.environ, "CLUSTERD_URL": url, "CLUSTERD_TOKEN": token, "KEY": key}


@contextlib.contextmanager
def typescript_worker(node, key=""):
    with subprocess.Popen(["node", os.environ["PROGRAM"], "worker"], env=environment(node, key)) as process:
        try:
            until(lambda: any(each["pid"] == process.pid for each in node.client.workers()))
            yield
        finally:
            process.terminate()


@pytest.fixture(scope="module", params=["", KEY], ids=["plain", "encrypted"])
def served(request):
    with Node(codec=Encryption(KEY) if request.param else None) as node:
        node.serve(worker)
        yield node, request.param


@pytest.fixture
def client(served):
    return served[0].client


def result(client, instance, hint=List[Change]):
    return client.wait(instance, PATIENCE, type=hint)


def test_the_types_pass_through_each_operation_of_a_function(client):
    instance = client.start(tour, SENT)
    until(lambda: client.published(instance))
    assert client.request(instance, "ask", SENT, type=Change, timeout=PATIENCE) == SENT
    client.signal(instance, "go", SENT)
    assert result(client, instance) == [SENT] * 2


def test_the_types_pass_through_each_way_to_start(client):
    go, later = Signal("go", SENT), {"delay": 0.05}
    started = [
        client.start(keep, SENT, key="signal", signal=go),
        client.signal_with_start(keep, SENT, key="with-start", signal=go).id,
        *client.start_many(keep, [{"change": SENT}], labels={"bulk": "yes"}),
        client.start(keep, SENT, labels={"bulk": "yes"}, **later),
    ]
    client.bulk("signal", signal=go, labels={"bulk": "yes"})
    assert [result(client, each) for each in started] == [[SENT] * 3] * 4
    assert client.run(echo, SENT, timeout=PATIENCE) == SENT


def test_a_debounced_start_has_the_types_of_its_last_arguments(client):
    client.start(echo, Deposit(30), key="debounced", debounce=3600)
    assert result(client, client.start(echo, SENT, key="debounced", debounce=0.05), Change) == SENT


def test_the_types_survive_a_retry_and_a_fork(client):
    failures.append(1)
    instance = client.start(keep, SENT, key="fails", signal=Signal("go", SENT))
    with pytest.raises(clusterd.WorkflowError, match="division"):
        result(client, instance)
    client.retry(instance)
    assert result(client, instance) == result(client, client.fork(instance, from_ref=3)) == [SENT] * 3
    task = client.start(echo, SENT)
    assert result(client, task, Change) == result(client, client.fork(task), Change) == SENT


def test_a_redelivered_signal_keeps_its_types(client):
    first = client.signal_with_start(once, key="once", signal=Signal("go", Deposit(1))).id
    client.signal_with_start(once, key="once", signal=Signal("go", SENT))
    client.signal(first, "begin")
    assert result(client, first, Change) == Deposit(1)
    second = until(lambda: (found := client.instance(clusterd.Key("once"))["id"]) != first and found)
    client.signal(second, "begin")
    assert result(client, second, Change) == SENT


def test_a_schedule_refuses_arguments_that_need_their_types(client):
    with pytest.raises(TypeError, match="fits Deposit and Withdraw equally"):
        client.schedule("daily", "0 0 * * *", echo, SENT)


def test_sql_shows_the_bare_json_and_the_types_go_with_their_instance(served):
    (node, key), count = served, "SELECT count(*) AS n FROM value_types WHERE instance = ?"
    instance = node.client.start(echo, SENT)
    result(node.client, instance, Change)
    row, = node.client.sql("SELECT args, result FROM pi_instance WHERE id = ?", instance)
    stored = str(node.client.sql("SELECT types FROM value_types"))
    assert key or list(row.values()) == ['{"change":{"cents":30}}', '{"cents":30}']
    assert ("Withdraw" in stored, node.client.sql(count, instance)) == (not key, [{"n": 4}])
    node.client.delete_instance(instance)
    until(lambda: node.client.sql(count, instance) == [{"n": 0}])


def test_built_in_types_survive_in_typescript_and_bytes_between_the_languages(served):
    node, key = served
    with typescript_worker(node, key):
        command = ["node", os.environ["PROGRAM"], "client"]
        subprocess.run(command, env=environment(node, key), check=True, timeout=PATIENCE)
        value = [b"\xff", datetime.date(2030, 1, 1), SENT]
        assert node.client.run("JsShow", {"value": value}) == "[ <Buffer ff>, '2030-01-01', { cents: 30 } ]"


def test_http_takes_types_in_an_envelope_and_a_flow_gets_the_json():
    def post(path, body):
        return node.client.transport.write("POST", path, json.dumps(body).encode(), JSON, wait=PATIENCE)

    with Node() as node:
        node.serve(worker)
        types = [{"is": "record", "class": "shop:Withdraw", "members": {"cents": None}}, {
            "is": "dict", "members": {"change": 0}}]
        start = "/v1/workflows/Echo/start?envelope=true&wait=30s"
        ended = post(start, {"args": {"change": {"cents": 30}}, "args_types": types})
        assert (ended["result"], ended["types"][0]["class"]) == ({"cents": 30}, f"{__name__}:Withdraw")
        assert "fits Deposit and Withdraw equally" in post(start, {"args": {"change": {"cents": 30}}})["error"]
        for wrong in [5], [{"is": "dict", "members": {"change": 7}}], [{"is": "dict", "members": 1}]:
            assert "types" in post(start, {"args": {"change": {"cents": 30}}, "args_types": wrong})["error"]
        large = {"args": {"change": 1}, "args_types": "x" * (2 << 20)}
        for body, text in ({"args": {}, "typs": 1}, "typs"), (large, "2 MiB"):
            with pytest.raises(clusterd.APIError, match=text):
                post(start, body)
        node.client.register("workflow Cents(change: {cents: Number}) -> Number { change.cents }")
        assert node.client.run("Cents", {"change": SENT}) == 30


@pytest.mark.parametrize("recorded", ["run", "delivery"])
def test_a_worker_of_the_last_release_leaves_a_journal_with_types_alone(released, recorded):  # noqa: F811
    def worker_of(sdk):
        async def booking(ctx, change: Deposit) -> int:
            made = await ctx.run("make", lambda: SENT if recorded == "run" else 0)
            ctx.publish("waits", True)
            await ctx.signal("go")
            return change.cents + getattr(made, "cents", 0)

        made = sdk.Worker(sdk.Client(data_dir=node.directory))
        made.workflow(booking)
        return made

    @contextlib.contextmanager
    def serving(sdk):
        thread = threading.Thread(target=(each := worker_of(sdk)).run)
        thread.start()
        try:
            yield
        finally:
            each.stop()
            thread.join()

    with Node() as node:
        worker_of(clusterd).register()
        instance = node.client.start("Booking", {"change": Deposit(1) if recorded == "run" else {"cents": 1}})
        with serving(clusterd):
            until(lambda: node.client.published(instance))
        with serving(released):
            node.client.signal(instance, "go")
            until(lambda: re.search("Typed|filled", str(node.client.waiting(instance))))
        with serving(clusterd):
            assert node.client.wait(instance, PATIENCE) == (31 if recorded == "run" else 1)

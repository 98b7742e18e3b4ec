"""The client against a real node: timeouts, the errors of workflows, keys, and the set fields of models."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import decimal
import json
import os
import pickle
import signal
import socket
import threading
import time
import uuid
from typing import Any, Optional

import clusterd
import pydantic
import pytest
from clusterd.testing import Node, Simulation
from support import SLOWNESS

worker = clusterd.Worker()


class Patch(pydantic.BaseModel):
    name: Optional[str] = None
    mail: Optional[str] = None


class Declined(Exception):
    details = {"code": 51, "retry": None}


def given(patch):
    return sorted((getattr(patch, "model_dump", None) or patch.dict)(exclude_unset=True))


@worker.workflow
async def pay(ctx, late: bool):
    if late:
        await ctx.signal("go")
    raise Declined("zu spät:\nnein") from clusterd.NonRetryableError("the bank", details=[1])


@worker.step
def echo(patch: Patch) -> Patch:
    return patch


@worker.workflow
async def child(ctx, patch: Patch) -> Patch:
    return patch


@worker.workflow
async def update(ctx, patch: Patch, untyped: Any):
    signalled, plain = await ctx.signal("typed", Patch), await ctx.signal("plain")
    request = await ctx.request("patch", Patch)
    request.reply(request.value)
    typed_run = await ctx.run("typed", lambda: patch, type=Patch)
    ways = [patch, signalled, request.value, await ctx.call(echo, patch), await ctx.start(child, patch), typed_run]
    return {"given": [given(each) for each in ways], "ordinary": all(type(key) is str for key in [*untyped, *plain])}


@pytest.fixture(scope="module")
def client():
    with Node() as node:
        node.serve(worker)
        yield node.client


def test_options_for_reuse_reach_the_node(client):
    client.register("""
        process Draw() -> Text { exec = ["cat", "/proc/sys/kernel/random/uuid"]  stdout = text  cache = 1h }
        workflow Drawn() -> Text { Draw() }""")
    choices = [{}, {"no_cache": True}, {"rerun": "Draw"}, {"rerun": ["Draw"]}]
    results = [client.run("Drawn", **options) for options in choices]
    resumed = client.start("Drawn", resume=True)
    assert len(set(results)) == 4 and client.wait(resumed) == results[-1]
    assert '"resume":true' in str(client.sql(f"SELECT detail || '' FROM pi_history WHERE instance = {resumed}"))


def test_the_set_fields_of_a_model_arrive_and_its_json_stays(client):
    patch = Patch(name='Ann" \t :')
    instance = client.start(update, patch, patch)
    client.signal(instance, "typed", patch)
    client.signal(instance, "plain", patch)
    assert given(client.request(instance, "patch", patch, type=Patch, timeout=60 * SLOWNESS)) == ["name"]
    assert client.wait(instance, 60) == {"given": [["name"]] * 6, "ordinary": True}
    assert given(client.run(child, Patch(mail=None), timeout=60 * SLOWNESS)) == ["mail"]
    stored = client.sql("SELECT args FROM pi_instance WHERE id = ?1", instance)[0]["args"]
    for shown in json.loads(stored), client.instance(instance)["args"], client.run("Child", {"patch": patch}):
        shown = shown.get("patch", shown)
        assert shown == {"name": patch.name, "mail": None} and set(map(type, shown)) == {str}
    assert "clusterd:defaults" not in [call["process"] for call in client.calls(instance)]


def test_json_from_another_sender_has_all_its_fields_set(client):
    body = b'{"patch": {"name"  : "Ann", "mail"  :null}}'
    instance = client.transport.write("POST", "/v1/workflows/Child/start", body)["id"]
    assert given(client.wait(instance, 60, type=Patch)) == ["mail", "name"]


TENANT = contextvars.ContextVar("tenant", default="none")


def test_a_step_sees_the_settings_of_the_program():
    own = clusterd.Worker()

    @own.step
    def look():
        return [decimal.getcontext().prec, TENANT.get()]

    @own.workflow
    async def compute(ctx):
        third = str(decimal.Decimal(1) / 3)
        seen = [await ctx.call(look), await ctx.run("plain", look)]
        with decimal.localcontext():
            seen.append(await ctx.run("local", look))
        decimal.getcontext().prec = 9
        return [len(third), *seen, await ctx.run("changed", look)]

    def program():
        decimal.setcontext(decimal.Context(prec=5))
        TENANT.set("shop")
        with Node() as node:
            node.serve(own)
            return node.client.run(compute, timeout=60 * SLOWNESS), Simulation().run(compute)

    for result in contextvars.Context().run(program):
        assert result == [30, [5, "shop"], [5, "shop"], [28, "shop"], [9, "shop"]]


def test_the_simulation_keeps_set_fields_and_gives_the_exception():
    test, patch = Simulation(worker), Patch(name="Ann")
    instance = test.start(update, patch, patch)
    instance.signal("typed", patch)
    instance.signal("plain", patch)
    assert given(instance.request("patch", patch, type=Patch)) == ["name"]
    assert instance.result() == {"given": [["name"]] * 6, "ordinary": True}
    with pytest.raises(clusterd.WorkflowError) as raised:
        test.run(pay, False)
    error = raised.value
    assert (error.type, error.details, error.__cause__.details) == ("Declined", Declined.details, [1])


def test_a_failed_workflow_gives_its_exception(client):
    token = client.transport.request("POST", "/v1/tokens", b'{"name":"shop","role":"app","workflows":"Pay"}')["token"]
    app = clusterd.AsyncClient(client.transport.node.url, token)
    late = client.start(pay, True)
    client.signal(late, "go")
    for call in lambda: client.run(pay, False), lambda: client.wait(late), lambda: asyncio.run(app.run(pay, False)):
        with pytest.raises(clusterd.WorkflowError, match="Traceback") as raised:
            call()
        error, cause = pickle.loads(pickle.dumps(raised.value)), raised.value.__cause__
        assert (error.type, error.message, error.details) == ("Declined", "zu spät:\nnein", Declined.details)
        assert (cause.type, cause.message, cause.details) == ("NonRetryableError", "the bank", [1])


def test_other_endings_have_no_exception(client):
    client.register('workflow Broken() -> () { fail "broken" }')
    terminated = client.start(pay, True)
    client.terminate(terminated)
    for instance in terminated, client.start("Broken"):
        with pytest.raises(clusterd.WorkflowError) as raised:
            client.wait(instance, 60)
        assert (raised.value.type, raised.value.details, client.instance(instance)["failure"]) == ("", None, None)


def test_a_key_is_stored_as_text_or_refused(client):
    for key, stored in (clusterd.Key("order-17"), "order-17"), (17, "17"), (uuid.UUID(int=1), str(uuid.UUID(int=1))):
        assert client.instance(client.start(child, Patch(), key=key))["key"] == stored
    first = client.start(child, Patch(), key=("order", 17))
    assert client.start_many(child, [{"patch": Patch()}], keys=[("order", 17)]) == [first]
    assert client.instance(clusterd.Key(("order", 17)))["key"] == "('order', 17)"
    for options in {"key": ("order", object())}, {"key": object()}, {"queue": {"name": "a"}}:
        with pytest.raises(TypeError, match="must be text"):
            client.start(child, Patch(), **options)
    with pytest.raises(TypeError, match="must be text"):
        client.dispatch_job("any", key=["a"])


def test_every_value_gets_the_same_checks(client):
    for send in (
        lambda value: client.start("Child", {"patch": value}), lambda value: client.signal(1, "a", value),
        lambda value: client.request(1, "a", value), lambda value: client.dispatch_job("any", {"a": value}),
        lambda value: client.start("Child", key="a", signal=clusterd.Signal("a", value)),
        lambda value: client.bulk("signal", key="a", signal=clusterd.Signal("a", value)),
    ):
        with pytest.raises(clusterd.APIError, match=r"u0000.*\['page'\] cannot contain the character NUL"):
            send({"page": "a\0"})
        with pytest.raises(TypeError, match="is a secret"):
            send(pydantic.create_model("Login", password=(pydantic.SecretStr, ...))(password="a"))


def test_a_model_that_would_arrive_changed_is_refused_as_a_signal_or_request(client):
    line = pydantic.create_model("Line", quantity=(int, pydantic.Field(1, alias="qty", exclude=True)))(qty=7)
    for send in (
        lambda: client.signal(1, "a", line), lambda: client.request(1, "a", [line]),
        lambda: client.start("Child", key="a", signal=clusterd.Signal("a", line)),
        lambda: client.bulk("signal", key="a", signal=clusterd.Signal("a", line)),
    ):
        with pytest.raises(TypeError, match="quantity would arrive as 1 instead of 7"):
            send()


def test_only_a_request_needs_a_cluster(client, tmp_path):
    with clusterd.Client(data_dir=tmp_path / "later") as early:
        with pytest.raises(clusterd.Error, match="start a node there"):
            early.workers()
    copy = pickle.loads(pickle.dumps(early))
    (tmp_path / "later").symlink_to(client.transport.node.directory)
    assert early.sql("SELECT 1 AS n") == copy.sql("SELECT 1 AS n") == [{"n": 1}]


def assert_timeouts_hold(**options):
    """Without a bound, each of these calls takes an hour."""
    options["retry_for"] = 3600

    def timed(call):
        began = time.monotonic()
        with pytest.raises(TimeoutError, match="no node responded in time") as raised:
            if asyncio.iscoroutine(result := call()):
                asyncio.run(result)
        assert isinstance(pickle.loads(pickle.dumps(raised.value)), clusterd.UnavailableError)
        return time.monotonic() - began

    blocking, key = clusterd.Client(**options), clusterd.Key("a")
    calls = [blocking.lock("a", timeout=0.5).acquire, clusterd.AsyncClient(**options).lock("a", timeout=0.5).__aenter__]
    for each in blocking, clusterd.AsyncClient(**options):
        calls += [
            lambda each=each: each.run("Pay", timeout=0.5), lambda each=each: each.wait(key, 0.5),
            lambda each=each: each.request(key, "a", timeout=0.5), lambda each=each: each.wait_job("a", 0.5),
        ]
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        assert all(seconds >= 0.5 for seconds in pool.map(timed, calls))


def test_a_timeout_holds_while_the_node_is_frozen_or_down():
    with Node() as node:
        process = int((node.directory / "lock").read_text().split()[0])
        os.kill(process, signal.SIGSTOP)
        try:
            assert_timeouts_hold(data_dir=node.directory)
        finally:
            os.kill(process, signal.SIGKILL)
        assert_timeouts_hold(data_dir=node.directory)


def test_a_timeout_holds_while_a_response_trickles():
    def trickle(connection):
        with connection, contextlib.suppress(OSError):
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 300\r\n\r\n")
            for _ in range(300):
                connection.sendall(b" ")
                time.sleep(0.1)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=trickle, args=server.accept()[:1], daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=accept, daemon=True).start()
        assert_timeouts_hold(urls=f"127.0.0.1:{server.getsockname()[1]}", token="a")


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_a_silent_node_does_not_use_up_a_short_timeout(client, scheme):
    instance = client.start(child, Patch())
    result = client.wait(instance, 60)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        urls = [f"{scheme}://127.0.0.1:{silent.getsockname()[1]}", client.transport.node.url]
        assert clusterd.Client(urls, client.transport.token).wait(instance, 0.9) == result


def test_a_timeout_of_zero_still_asks_every_node(client):
    instance = client.start(child, Patch())
    result = client.wait(instance, 60)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        urls = [f"127.0.0.1:{closed.getsockname()[1]}", client.transport.node.url]
        assert clusterd.Client(urls, client.transport.token).wait(instance, 0) == result


def test_a_reset_suggests_tls_only_until_the_address_has_responded_without_it():
    def accept():
        with contextlib.suppress(OSError):
            while True:
                with server.accept()[0] as connection:
                    if b"/works" in connection.recv(65536):
                        connection.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{}")

    def failure():
        with pytest.raises(clusterd.UnavailableError) as raised:
            transport.request("GET", "/resets")
        return str(raised.value)

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=accept, daemon=True).start()
        transport = clusterd.Client(f"127.0.0.1:{server.getsockname()[1]}", "a", retry_for=0).transport
        assert "use https://" in failure()
        transport.request("GET", "/works")
        assert "https://" not in failure()

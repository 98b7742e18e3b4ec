"""A replay or a repair on a real node never changes a result."""

import json
import os
import subprocess
import uuid
from collections.abc import Iterator
from typing import Any

import clusterd
import pydantic
import pytest
from clusterd import APIError, Client, Context, Key, Signal
from clusterd.encryption import Encryption
from clusterd.testing import Node
from support import until

worker = clusterd.Worker(cache=0)
sent: list[Any] = []
broken: set[Any] = set()


def send(item: Any) -> None:
    if item in broken:
        raise OSError("refused")
    sent.append(item)


@worker.step
def echo(text: str) -> str:
    return text


@worker.workflow
async def careless(ctx: Context, by_run: bool) -> int:
    key = str(uuid.uuid4())
    return len(await (ctx.run("echo", lambda: key) if by_run else ctx.call(echo, key)))


@worker.workflow
async def subscription(ctx: Context, month: int) -> None:
    await ctx.run("charge", send, month, retries=0)
    if month < 3:
        await ctx.restart(month + 1)


@worker.workflow
async def mailer(ctx: Context, counts: bool = False, rounds: int = 0) -> None:
    for mail in [*await ctx.signals("mail", str, max=2), await ctx.signal("last", str)]:
        await ctx.run("send", send, mail, retries=0)
    await ctx.restart(counts, rounds + counts)


class Approval(pydantic.BaseModel):
    amount: int = pydantic.Field(gt=0)


@worker.workflow
async def approve(ctx: Context) -> int:
    return (await ctx.signal("approval", Approval)).amount


@pytest.fixture(scope="module", params=[None, Encryption(os.urandom(32))], ids=["plain", "encrypted"])
def node(request: pytest.FixtureRequest) -> Iterator[Node]:
    with Node(codec=request.param) as node:
        node.serve(worker)
        yield node


@pytest.fixture
def client(node: Node) -> Client:
    sent.clear()
    broken.clear()
    return node.client


def control(node: Node, *words: str) -> str:
    return subprocess.check_output([os.environ["CLUSTERCTL_PROGRAM"], "--data-dir", node.directory, *words], text=True)


def await_state(client: Client, instance: int, state: str) -> None:
    until(lambda: client.instance(instance)["state"] == state)


def failed_mailer(client: Client, failing: str, counts: bool = False) -> tuple[int, Key]:
    key = Key(f"mailer-{uuid.uuid4()}")
    broken.add(failing)
    for name, mail in ("mail", "a"), ("mail", "b"), ("last", "c"):
        client.signal_with_start(mailer, counts, key=key.key, signal=Signal(name, mail))
    instance = client.instance(key)["id"]
    await_state(client, instance, "failed")
    broken.clear()
    return instance, key


def test_other_arguments_block_until_they_are_accepted(node: Node, client: Client, caplog: Any) -> None:
    run, call = client.start(careless, True), client.start(careless, False)
    until(lambda: all("mismatch" in str(client.waiting(each)) for each in (run, call)))
    assert "another value in the variable key" in caplog.text and "another args.text" in caplog.text
    control(node, "workflow", "retry", "--all", "--waiting", "mismatch", "--force", "--yes")
    assert (client.wait(run), client.wait(call)) == (36, 36)


def test_a_fork_continues_the_round(node: Node, client: Client) -> None:
    broken.add(2)
    instance = client.start(subscription, 1)
    await_state(client, instance, "failed")
    assert client.instance(instance)["args"] == {"month": 2}
    (shown,) = json.loads(control(node, "workflow", "show", str(instance), "--json"))
    assert shown["args"] == {"month": 2} or "$encoded" in shown["args"]["month"]
    broken.clear()
    client.wait(client.fork(instance))
    with pytest.raises(APIError, match="has taken over the work.*--force"):
        client.fork(instance)
    assert sent == [1, 2, 3]


@pytest.mark.parametrize("failing, expected", [("a", "abc"), ("b", "aabc")])
def test_a_fork_gets_the_signals_of_the_round(client: Client, failing: str, expected: str, caplog: Any) -> None:
    instance, _ = failed_mailer(client, failing)
    if failing == "b":
        with pytest.raises(APIError, match=r"have succeeded: send \(3\).*`retry`.*--from"):
            client.fork(instance)
    client.fork(instance, force=failing == "b")
    assert ("which have succeeded: send (3)" in caplog.text) == (failing == "b")
    until(lambda: "".join(sent) == expected)


def test_a_fork_gets_the_signals_of_a_terminated_origin(node: Node, client: Client) -> None:
    instance = client.start(mailer, False, 0)
    for mail in "ab":
        client.signal(instance, "mail", mail)
    until(lambda: "last" in str(client.waiting(instance)), 10)
    control(node, "workflow", "terminate", str(instance))
    client.signal(client.fork(instance), "last", "c")
    until(lambda: sent == ["a", "b", "c"], 10)


def test_a_bulk_retry_skips_a_cancelled_failure(client: Client) -> None:
    broken.add(3)
    single, selected, kept = (client.start(subscription, 3, labels={"plan": plan}) for plan in "aba")
    for instance in single, selected, kept:
        await_state(client, instance, "failed")
    broken.clear()
    with pytest.raises(APIError, match="has failed; retry it.*or cancel it"):
        client.signal(single, "stop")
    client.cancel(single)
    assert client.bulk("cancel", labels={"plan": "b"}).done == []
    assert client.bulk("cancel", labels={"plan": "b"}, state="failed").done == [selected]
    assert [client.bulk("retry", labels={"plan": plan}).done for plan in "ab"] == [[kept], []]
    client.wait(kept)
    assert sent == [3]


def test_a_retry_runs_beside_a_successor(client: Client) -> None:
    key = Key("busy")
    broken.add("b")
    client.signal_with_start(mailer, False, 0, key=key.key, signal=Signal("mail", "a"))
    instance = client.instance(key)["id"]
    for name, mail in ("mail", "b"), ("mail", "d"), ("last", "c"):
        client.signal(key, name, mail)
    await_state(client, instance, "failed")
    client.signal_with_start(mailer, key=key.key, signal=Signal("last", "f"))
    successor = client.instance(key)["id"]
    client.retry(instance)
    await_state(client, instance, "failed")
    broken.clear()
    client.retry(instance)
    assert client.wait(instance) is None
    client.signal(key, "mail", "e")
    until(lambda: "".join(sent) == "abcdef")
    assert client.instance(key)["id"] == successor != instance


def test_the_state_of_a_restart_is_not_lost(client: Client) -> None:
    instance, key = failed_mailer(client, "b", counts=True)
    client.signal_with_start(mailer, True, key=key.key, signal=Signal("mail", "d"))
    client.retry(instance)
    until(lambda: "restarts with other arguments" in str(client.instance(instance)["error"]))
    client.cancel(key)
    until(lambda: client.instance(key)["state"] == "cancelled")
    client.retry(instance)
    until(lambda: client.instance(key)["args"] == {"counts": True, "rounds": 1})
    assert sent == ["a", "b", "c"]


def test_a_refused_signal_is_reported_at_once(client: Client) -> None:
    instance = client.start(approve)
    client.signal(instance, "approval", {"amount": -1})
    until(lambda: client.sql("SELECT 1 FROM problem WHERE kind = 'signal_unhandled' AND subject = 'Approve'"))
    client.signal(instance, "approval", {"amount": 1})
    assert client.wait(instance) == 1

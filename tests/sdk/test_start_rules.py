"""The cluster enforces the flow control, failure handlers and events that workflows declare, whoever starts them.

The scenarios in scenario_rules.py cover both SDKs and crashes. The instances here wait for the signal "end", so the
test decides what runs.
"""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Iterator

import clusterd
import pytest
from clusterd import Client, Context
from clusterd.encryption import Encryption
from clusterd.testing import Node
from support import until

worker = clusterd.Worker()


async def hold(ctx: Context, tenant: Any = "", n: int = 0) -> int:
    if await ctx.signal("end") == "fail":
        raise ValueError("as asked")
    return n


@worker.task
def alert(instance: int, workflow: str, key: str | None, args: Any, error: str) -> Any:
    return [instance, workflow, key, args, error.splitlines()[0]]


@worker.task(on_failure="BadAlert", retries=0)
def bad_alert(args: Any) -> None:
    if args["fails"]:
        raise ValueError("the handler is broken")


@worker.task(on_failure=bad_alert, retries=0)
def broken(fails: bool) -> None:
    raise ValueError("broken")


@worker.workflow(on=["stock.low", "stock.out"])
async def restock(ctx: Context, event: str, key: Any, value: int) -> Any:
    return [event, key, value]


@worker.workflow
async def listen(ctx: Context, name: str, key: Any = None, count: int = 1) -> Any:
    waits = [ctx.event(name, key=key) for _ in range(count)]
    return [await wait for wait in waits]


RULES: dict[str, Any] = {
    "Watched": {"on_failure": alert}, "Pair": {"limit_by": "tenant", "concurrency": 2}, "Hourly": {"rate": "2/h"},
    "Brisk": {"rate": "1/100ms"}, "Quiet": {"limit_by": "tenant", "debounce": 3600},
    "Skip": {"limit_by": "tenant", "when_busy": "skip"}, "Replace": {"limit_by": "tenant", "when_busy": "replace"},
    "Timed": {"concurrency": 1, "schedule": "0 0 29 2 *"},
}
for each, rules in RULES.items():
    worker.workflow(each, **rules)(hold)


@pytest.fixture(scope="module")
def node() -> Iterator[Node]:
    with Node() as node:
        node.serve(worker)
        yield node


@pytest.fixture
def client(node: Node) -> Client:
    return node.client


def clusterctl(node: Node, *words: str) -> subprocess.CompletedProcess[str]:
    program = Path(os.environ["CLUSTERD_PROGRAM"]).parents[2] / "tools/clusterctl/clusterctl"
    return subprocess.run([program, "--data-dir", node.directory, *words], capture_output=True, text=True, check=True)


def declare(client: Client, name: str, **members: Any) -> None:
    body = json.dumps({"workflows": [{"name": name, **members}]}).encode()
    client.transport.write("POST", "/v1/declarations", body)


def phases(client: Client, *instances: int) -> list[Any]:
    return [client.instance(each)["phase"] for each in instances]


def end(client: Client, instance: int) -> Any:
    client.signal(instance, "end")
    return client.wait(instance)


def fail(client: Client, instance: int) -> None:
    client.signal(instance, "end", "fail")
    with pytest.raises(clusterd.WorkflowError):
        client.wait(instance)


def handlers(client: Client, instance: int) -> list[int]:
    return [row["id"] for row in client.instances(labels={"clusterd/failure-of": str(instance)})]


def listening(client: Client, *args: Any) -> int:
    instance = client.start(listen, *args)
    until(lambda: list(client.calls(instance)))
    return instance


def test_each_failure_starts_one_handler_and_can_be_retried(client: Client) -> None:
    instance = client.start("Watched", {"n": 1}, key="watched")
    fail(client, instance)
    [handler] = handlers(client, instance)
    assert client.wait(handler) == [instance, "Watched", "watched", {"tenant": "", "n": 1}, "ValueError: as asked"]
    client.retry(instance, force=True)
    until(lambda: len(handlers(client, instance)) == 2)


def test_a_deadline_is_a_failure_and_a_cancellation_is_none(client: Client) -> None:
    late, cancelled = client.start("Watched", deadline=0.01), client.start("Watched")
    client.cancel(cancelled)
    for instance in late, cancelled:
        with pytest.raises(clusterd.WorkflowError):
            client.wait(instance)
    assert [client.wait(each)[-1] for each in handlers(client, late)] == ["deadline exceeded"]
    assert handlers(client, cancelled) == []


def test_the_failure_of_a_handler_is_a_problem_and_starts_no_handler(client: Client) -> None:
    *calm, last = client.start_many(broken, [{"fails": n == 10} for n in range(11)])
    for instance in calm:
        client.wait(until(lambda: handlers(client, instance))[0])
    [handler] = until(lambda: handlers(client, last))
    with pytest.raises(clusterd.WorkflowError):
        client.wait(handler)
    assert handlers(client, handler) == []
    until(lambda: client.sql("SELECT 1 FROM problem WHERE kind = 'workflow_failing' AND subject = 'BadAlert'"))


@pytest.mark.parametrize("members, message", [
    ({"on_failure": "Missing"}, "no such workflow or task"),
    ({"on_failure": "Restock"}, "cannot handle the failures of Bad"),
    ({"on": ["a b"]}, "not a valid name for an event"),
    ({"on": ["a"], "parameters": [{"name": "order"}]}, "only the arguments event, key and value"),
    ({"flow": {"limit_by": "tenant"}}, "needs concurrency, rate, debounce or when_busy"),
    ({"flow": {"concurrency": 1, "limit_by": "tenant"}, "parameters": []}, "the name of a parameter"),
    ({"flow": {"concurrency": 2, "when_busy": "skip"}}, "omit concurrency"),
    ({"flow": {"when_busy": "wait"}}, "must be skip or replace"),
    ({"flow": {"debounce_ms": 2, "debounce_max_ms": 1}}, "no longer than it"),
])
def test_a_declaration_that_cannot_work_is_refused(client: Client, members: dict[str, Any], message: str) -> None:
    with pytest.raises(clusterd.APIError, match=message):
        declare(client, "Bad", **members)


def test_each_value_has_its_own_concurrency_and_begins_higher_priorities_first(client: Client) -> None:
    first, second, low, high = (client.start("Pair", {"tenant": "a"}, priority=n) for n in (0, 0, 0, 5))
    others = [client.start("Pair", {"tenant": tenant}) for tenant in ("b", {"long": "x" * 300})]
    assert phases(client, first, second, low, high, *others) == [None, None, "queued", "queued", None, None]
    assert client.instance(low)["queue"] == "Pair[a]"
    end(client, first)
    until(lambda: phases(client, second, low, high) == [None, "queued", None])
    client.cancel(high)
    until(lambda: phases(client, low) == [None])


def test_an_ordinary_queue_ignores_priorities(client: Client) -> None:
    first, low, high = (client.start("Watched", queue="plain", priority=n) for n in (0, 0, 5))
    end(client, first)
    until(lambda: phases(client, low, high) == [None, "queued"])


def test_a_start_cannot_contradict_the_declaration(client: Client) -> None:
    with pytest.raises(clusterd.APIError, match="omit the queue"):
        client.start("Pair", queue="mine")
    with pytest.raises(clusterd.APIError, match="choose another name"):
        client.start("Watched", queue="Pair[a]")
    with pytest.raises(clusterd.APIError, match="change them in its code"):
        client.set_queue("Pair[a]", 5)
    with pytest.raises(clusterd.APIError, match="declares a debounce"):
        client.start("Quiet", delay=1)


def test_a_rate_holds_instances_back_until_its_period_has_passed(client: Client) -> None:
    hourly = client.start_many("Hourly", [{}] * 3)
    end(client, hourly[0])
    assert phases(client, *hourly[1:]) == [None, "queued"]
    brisk = client.start_many("Brisk", [{}] * 4)
    client.cancel(brisk.pop(1))
    until(lambda: phases(client, *brisk) == [None] * 3)
    times = [event["time_ms"] for each in brisk for event in client.history(each) if event["kind"] == "begin"]
    assert times[1] - times[0] >= 100 and times[2] - times[0] >= 200


def test_a_new_declaration_changes_the_limits_of_waiting_instances(client: Client) -> None:
    declare(client, "Growing", flow={"concurrency": 1})
    instances = client.start_many("Growing", [{}] * 3)
    declare(client, "Growing", flow={"concurrency": 2})
    until(lambda: phases(client, *instances) == [None, None, "queued"])
    declare(client, "Growing")
    assert phases(client, instances[2], client.start("Growing")) == ["queued", None]
    client.terminate(instances[0])
    until(lambda: phases(client, instances[2]) == [None])


def test_a_debounce_applies_to_each_value(client: Client) -> None:
    first, other, again = (client.start("Quiet", {"tenant": tenant, "n": n}) for n, tenant in enumerate("aba"))
    assert (again, phases(client, first, other)) == (first, ["delayed"] * 2)
    assert [client.instance(each)["args"]["n"] for each in (first, other)] == [2, 1]
    client.cancel(first)
    assert client.start("Quiet", {"tenant": "a"}) > other


def test_a_skipped_start_returns_the_running_instance_and_says_so(node: Node, client: Client, caplog: Any) -> None:
    running = client.start("Skip", {"tenant": "a", "n": 1})
    for query in "", "?wait=10ms":
        response = client.transport.write("POST", f"/v1/workflows/Skip/start{query}", b'{"tenant": "a"}')
        assert (response["id"], response["skipped"]) == (running, True)
    assert client.start_many("Skip", [{"tenant": "a"}, {"tenant": "b"}]) == [running, running + 1]
    assert f"skipped, because workflow {running} has not finished" in caplog.text
    printed = clusterctl(node, "workflow", "start", "Skip", "a")
    assert int(printed.stdout) == running and "skipped" in printed.stderr
    assert end(client, running) == 1
    assert client.start("Skip", {"tenant": "a"}) == running + 2


def test_a_schedule_obeys_the_declaration(node: Node, client: Client) -> None:
    declare(client, "Nightly", flow={"when_busy": "skip"}, schedule={"cron": "0 0 29 2 *", "overlap": "allow"})
    running = client.start("Nightly")
    clusterctl(node, "job", "dispatch", "Nightly.schedule")
    assert [row["id"] for row in client.instances(workflow="Nightly")] == [running]
    assert client.sql("SELECT state FROM job WHERE error LIKE 'the start was skipped%'") == [{"state": "stopped"}]


def test_a_retried_run_of_a_schedule_joins_the_queue_after_the_other_run(node: Node, client: Client) -> None:
    def dispatch() -> int:
        clusterctl(node, "job", "dispatch", "Timed.schedule")
        return int(next(client.instances(workflow="Timed"))["id"])

    fail(client, retried := dispatch())
    running, waiting = dispatch(), client.start("Timed")
    client.retry(retried, force=True)
    end(client, running)
    until(lambda: phases(client, waiting) == [None])
    assert phases(client, retried) == ["queued"]
    end(client, waiting)
    until(lambda: phases(client, retried) == [None])


def test_a_replacement_begins_when_the_instance_with_its_value_has_ended(client: Client) -> None:
    old, other, unbegun, new = client.start_many("Replace", [{"tenant": tenant} for tenant in "abaa"])
    assert end(client, new) == 0
    assert [client.instance(each)["state"] for each in (old, other, unbegun)] == ["cancelled", "running", "cancelled"]
    assert "begin" not in [event["kind"] for event in client.history(unbegun)]


def test_an_event_starts_and_wakes_once(node: Node, client: Client) -> None:
    key = {"shop": 1, "item": "tea"}
    waits = [listening(client, "stock.low", each) for each in (key, {"item": "tea", "shop": 1.0}, "other")]
    assert [client.emit("stock.low", 3, key=key, idempotency_key="low") for _ in range(2)] == [(1, 2)] * 2
    assert [client.wait(each) for each in waits[:2]] == [[3], [3]]
    [started] = client.instances(labels={"clusterd/event": "stock.low"})
    assert client.wait(started["id"]) == ["stock.low", {"item": "tea", "shop": 1}, 3]
    late = listening(client, "stock.low", key)
    command = ["workflow", "emit", "stock.low", "4", "--key", "other", "--idempotency-key", "low"]
    assert [clusterctl(node, *command).stdout for _ in range(2)] == ['{"started":1,"woken":1}\n'] * 2
    assert (client.wait(waits[2]), client.instance(late)["state"]) == ([4], "running")


def test_a_wait_gets_one_event_although_no_worker_has_taken_it(client: Client) -> None:
    instance = listening(client, "twice", None, 2)
    client.pause(instance)
    assert [client.emit("twice", n).woken for n in range(2)] == [2, 0]
    client.resume(instance)
    assert client.wait(instance) == [0, 0]


def test_a_refused_event_has_no_effect(client: Client) -> None:
    instance = listening(client, "stock.out")
    with pytest.raises(clusterd.APIError, match="cannot start Restock"):
        client.emit("stock.out", "no number")
    assert client.emit("stock.out", 0) == (1, 1)
    assert client.wait(instance) == [0]


def test_an_event_has_at_most_10000_receivers(client: Client) -> None:
    instances = client.start_many(listen, [{"name": "crowd", "count": 100}] * 100)
    until(lambda: client.sql("SELECT count(*) AS n FROM pi_call WHERE process LIKE '%:crowd'") == [{"n": 10_000}])
    with pytest.raises(clusterd.APIError, match="more than 64 MiB"):
        client.emit("crowd", "x" * 7000)
    extra = listening(client, "crowd")
    with pytest.raises(clusterd.APIError, match="more than 10000 receivers"):
        client.emit("crowd")
    client.terminate(extra)
    for instance in instances:
        client.pause(instance)
    assert client.emit("crowd") == (0, 10_000)


def test_events_and_handlers_stay_in_their_namespace(node: Node, client: Client) -> None:
    outside = listening(client, "stock.low", "staged")
    with Client(data_dir=node.directory, namespace="staging") as staging:
        assert staging.emit("stock.low", 1, key="staged") == (0, 0)
        with pytest.raises(clusterd.APIError, match="no such workflow or task"):
            declare(staging, "Restock", on_failure="Alert")
        declare(staging, "Alert")
        declare(staging, "Restock", on=["stock.low"], on_failure="Alert", flow={"concurrency": 1})
        assert staging.emit("stock.low", 1, key="staged") == (1, 0)
        late = staging.start("Restock", key="late", deadline=0.01)
        handler = staging.instance(until(lambda: handlers(staging, late))[0])
        assert (handler["process"], handler["args"]["workflow"], handler["args"]["key"]) == ("Alert", "Restock", "late")
    assert client.emit("stock.low", 2, key="staged") == (1, 1)
    assert client.wait(outside) == [2]


def scoped(node: Node, role: str) -> Client:
    token = clusterctl(node, "token", "create", role, "--role", role, "--workflows", "Shop*,shop*").stdout.strip()
    return Client((node.directory / "http-endpoint").read_text().strip(), token)


def test_a_scoped_token_reaches_only_the_events_and_handlers_of_its_patterns(node: Node, client: Client) -> None:
    with scoped(node, "app") as app:
        assert app.emit("shop.opened") == (0, 0)
        with pytest.raises(clusterd.APIError, match="do not match the event stock.low"):
            app.emit("stock.low", 1)
    with scoped(node, "work") as work:
        for members in {"on": ["stock.low"]}, {"on_failure": "Alert"}:
            with pytest.raises(clusterd.APIError, match="outside the worker's scope"):
                declare(work, "ShopBad", **members)
        shop = clusterd.Worker(work)

        @shop.workflow(on="shop.closed")
        async def shop_close(ctx: Context) -> list[str]:
            outcomes = [str((await ctx.emit("shop.dark")).woken)]
            for operation in ctx.event("stock.low"), ctx.emit("stock.low", 1):
                try:
                    await operation
                except clusterd.StepError as error:
                    outcomes.append(error.message)
            return outcomes

        with ThreadPoolExecutor() as pool:
            pool.submit(asyncio.run, shop.serve())
            try:
                until(lambda: client.emit("shop.closed").started)
                [started] = client.instances(workflow="ShopClose")
                denial = "permission denied: the patterns of the worker's token do not match the event stock.low"
                assert client.wait(started["id"], 60) == ["0", denial, denial]
            finally:
                shop.stop()


def test_a_codec_hides_the_value_of_an_event_and_the_arguments_of_a_failure() -> None:
    with Node(codec=Encryption(os.urandom(32))) as node:
        node.serve(worker)
        client, instance = node.client, listening(node.client, "stock.low")
        assert client.emit("stock.low", 987654321) == (1, 1)
        assert (client.wait(instance), client.wait(instance + 1)) == ([987654321], ["stock.low", None, 987654321])
        assert "987654321" not in str(client.sql("SELECT * FROM pi_event"))
        fail(client, failed := client.start("Watched", {"n": 1}))
        assert client.wait(handlers(client, failed)[0])[:4] == [failed, "Watched", None, None]

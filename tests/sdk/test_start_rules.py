"""The cluster enforces the flow control, failure handlers and events that workflows declare, whoever starts them.

The scenarios in scenario_rules.py cover both SDKs and crashes. The instances here wait for the signal "end", so the
test decides what runs.
"""

import asyncio
import datetime
import inspect
import json
import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Iterator

import clusterd
import pytest
from clusterd import Client, Context
from clusterd.encryption import Encryption
from clusterd.testing import Node
from support import SLOWNESS, until

CLUSTERD = Path(os.environ["CLUSTERD_PROGRAM"])
CLUSTERCTL = CLUSTERD.parents[2] / "tools/clusterctl/clusterctl"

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


outages: list[str] = []


def probe() -> None:
    if outages:
        raise ValueError(outages.pop())


@worker.workflow
async def collect(ctx: Context, key: Any) -> Any:
    """Takes one event. Each signal "take" then says how many more to take. 0 ends it, and -1 runs a step."""
    got: list[Any] = [await ctx.event("tick", key=key)]
    while count := await ctx.signal("take"):
        if count < 0:
            await ctx.run("probe", probe, retries=0)
        for _ in range(count):
            try:
                got.append(await ctx.event("tick", key=key))
            except clusterd.StepError as error:
                got.append(error.cause)
    return got


@worker.workflow
async def request_reply(ctx: Context) -> Any:
    reply = ctx.event("quote.given", key=ctx.instance)
    await ctx.emit("quote.wanted", key=ctx.instance)
    await ctx.signal("end")
    return await reply


@worker.task(on="invoice.sent", limit_by="value.tenant", concurrency=1)
def book(value: dict[str, Any]) -> None:
    pass


@worker.workflow(on="invoice.sent", limit_by="value.tenant", concurrency=1, on_failure=alert)
async def remind(ctx: Context, value: dict[str, Any]) -> None:
    await ctx.signal("end")


@worker.workflow
async def parent(ctx: Context) -> list[int]:
    async def start(**options: Any) -> int:
        return await ctx.start("Versioned", detached=True, **options).id()

    first = await start(key="child", version=1, at=datetime.datetime(2100, 1, 1, tzinfo=datetime.UTC))
    same = await start(key="child", reuse_key=True)
    await ctx.signal("end")
    return [first, same, await start(key="child", reuse_key=True, no_cache=True, release_files=True)]


@worker.workflow(limit_by="tenant", concurrency=1)
async def folder(ctx: Context, tenant: str, inner: str = "", between: int = 0) -> Any:
    if not inner:
        return "leaf"
    return await (ctx.start(archive, inner, between - 1) if between else ctx.start(folder, inner))


@worker.workflow
async def archive(ctx: Context, tenant: str, between: int) -> Any:
    return await (ctx.start(archive, tenant, between - 1) if between else ctx.start(folder, tenant))


@worker.workflow
async def await_child(ctx: Context, name: str, tenant: str) -> Any:
    return await ctx.start(name, {"tenant": tenant})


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
    command = [str(CLUSTERCTL), "--data-dir", str(node.directory), *words]
    return subprocess.run(command, capture_output=True, text=True, check=True)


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
    with pytest.raises(clusterd.APIError, match="omit the key"):  # Its repeat would overwrite newer arguments.
        client.start("Quiet", key="hook")
    for name in "Skip", "Replace":  # A start for tomorrow would skip or cancel the work of today.
        with pytest.raises(clusterd.APIError, match="declares when_busy"):
            client.start(name, delay=86400)


@pytest.mark.parametrize("name", ["Quiet", "Skip"])
@pytest.mark.parametrize("is_shared", [False, True])
def test_a_parent_cancels_its_child_only_until_another_start_has_got_it(
    client: Client, name: str, is_shared: bool,
) -> None:
    tenant = f"shared-{is_shared}"
    owner = client.start(await_child, name, tenant)
    [child] = until(lambda: [row["id"] for row in client.instances(parent=owner)])
    assert not is_shared or client.start(name, {"tenant": tenant}) == child
    client.cancel(owner)
    until(lambda: client.instance(owner)["state"] == "cancelled")
    row = client.instance(child)
    assert (row["state"] == "running" and row["phase"] != "cancelling") == is_shared


@pytest.mark.parametrize("between", [0, 2])
def test_an_instance_cannot_await_a_descendant_in_its_own_queue(client: Client, between: int) -> None:
    with pytest.raises(clusterd.WorkflowError, match=r'could not begin in the queue "Folder\[a\]"'):
        client.run(folder, "a", "a", between, timeout=30 * SLOWNESS)
    assert client.run(folder, "a", "b", between) == "leaf"


def test_the_list_of_queues_does_not_give_a_declared_queue_the_default_limit(node: Node, client: Client) -> None:
    pair = [client.start("Pair", {"tenant": "listed"}, delay=delay) for delay in (None, None, None, 3600)]
    ordinary = client.start("Watched", queue="Watched[listed]")
    rows = [line.split() for line in clusterctl(node, "queue", "list").stdout.splitlines() if "[listed]" in line]
    assert rows == [["Pair[listed]", "declared", "2", "2"], ["Watched[listed]", "1", "1", "0"]]
    for instance in (*pair, ordinary):
        client.cancel(instance)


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


def test_a_child_has_the_options_of_a_start_by_a_client(client: Client) -> None:
    for members in {}, {"result": "text"}:
        declare(client, "Versioned", **members)
    instance = client.start(parent)
    until(lambda: [each["reason"] for each in client.waiting(instance)].count("signal"))
    row = client.instance(clusterd.Key("child"))
    assert (row["version"], row["phase"]) == (1, "delayed")
    client.cancel(row["id"])
    first, same, later = end(client, instance)
    assert (first, same, client.instance(later)["version"]) == (row["id"], row["id"], 2)
    start = next(iter(client.history(later)))["detail"]
    assert start["release_files"] and start["reuse"]["no_cache"]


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


def collecting(client: Client, key: Any) -> int:
    """Returns an instance that has taken the event 0, and has no open wait for another."""
    instance = client.start(collect, key)
    until(lambda: list(client.calls(instance)))
    assert client.emit("tick", 0, key=key).woken == 1
    until(lambda: len(list(client.calls(instance))) == 2)
    return instance


def take(client: Client, instance: int, *counts: Any) -> Any:
    for count in *counts, 0:
        client.signal(instance, "take", count)
    return client.wait(instance, 10 * SLOWNESS)


def test_an_instance_keeps_the_events_between_its_waits_and_drops_the_rest_quietly(client: Client) -> None:
    instance = collecting(client, "loop")
    assert [client.emit("tick", n, key="loop").woken for n in range(1, 22)] == [0] * 21
    assert take(client, instance, 19) == list(range(20))
    assert "signal_unhandled" not in [event["kind"] for event in client.history(instance)]
    for table in "signal", "event_listener":
        assert client.sql(f"SELECT * FROM {table} WHERE instance = ?1", instance) == []


def test_an_instance_gets_more_events_than_its_queue_of_signals_would_hold(client: Client) -> None:
    instance = collecting(client, "full")
    for n in range(1, 11):
        assert client.emit("tick", [n, "x" * 1_000_000], key="full") == (0, 0)
    client.signal(instance, "take", 11)
    until(lambda: client.sql("SELECT 1 FROM pi_call WHERE instance = ?1 AND ref = 13", instance))
    waits = client.sql("SELECT result ->> 0 AS got FROM pi_call WHERE instance = ?1 AND ref BETWEEN 3 AND 12", instance)
    assert [each["got"] for each in waits] == [*range(1, 11)]
    client.terminate(instance)


def test_instances_without_an_open_wait_do_not_count_for_the_limits_of_an_event(client: Client) -> None:
    first = collecting(client, "many")
    others = client.start_many(collect, [{"key": "many"}] * 67)
    client.emit("tick", 1, key="many")
    until(lambda: len(client.sql("SELECT 1 FROM pi_call WHERE process = 'take' AND instance >= ?1", first)) == 68)
    assert client.emit("tick", large := "x" * 1_000_000, key="many").woken == 0
    assert [take(client, first, 2), take(client, others[0], 1)] == [[0, 1, large], [1, large]]
    client.bulk("terminate", workflow="Collect")


@pytest.mark.parametrize("action", ["retry", "fork"])
def test_a_retry_and_a_fork_get_the_kept_events_and_listen_again(client: Client, action: str) -> None:
    instance = collecting(client, action)
    client.emit("tick", 1, key=action)
    outages.append("once")
    client.signal(instance, "take", -1)
    until(lambda: client.instance(instance)["state"] == "failed")
    client.emit("tick", "while failed", key=action)
    if action == "retry":
        client.retry(instance)
    else:
        instance = client.fork(instance, from_ref=3)
    client.emit("tick", 2, key=action)
    assert take(client, instance, 3) == [0, 1, "while failed", 2]


def test_a_wait_that_is_opened_before_a_request_gets_a_quick_reply(client: Client) -> None:
    asked = listening(client, "quote.wanted", client.start("Watched") + 2)
    instance = client.start(request_reply)
    client.wait(asked)
    assert client.emit("quote.given", 7, key=instance).woken == 1
    assert end(client, instance) == 7


def test_a_subscriber_that_an_event_does_not_fit_fails_alone(client: Client) -> None:
    instance = listening(client, "stock.out")
    assert client.emit("stock.out", "no number") == (1, 1)
    assert client.wait(instance) == ["no number"]
    failed = client.instance(instance + 1)
    assert (failed["state"], failed["args"]["value"]) == ("failed", "no number")
    assert "the event does not fit Restock" in failed["error"]
    client.retry(failed["id"])
    with pytest.raises(clusterd.WorkflowError, match="value"):
        client.wait(failed["id"])


def test_limit_by_names_a_member_of_the_value(client: Client) -> None:
    for value in {"tenant": "a", "n": 1}, {"tenant": "a", "n": 2}, {"tenant": "b"}, {}:
        assert client.emit("invoice.sent", value).started == 2
    *fitting, misfit = sorted(client.instances(workflow="Remind"), key=lambda row: row["id"])
    assert [(row["queue"], row["phase"]) for row in fitting] == [
        ("Remind[a]", None), ("Remind[a]", "queued"), ("Remind[b]", None)]
    assert 'no member "value.tenant"' in client.wait(handlers(client, misfit["id"])[0])[-1]
    until(lambda: sorted(row["state"] for row in client.instances(workflow="Book")) == ["completed"] * 3 + ["failed"])


def test_a_worker_ends_the_subscription_of_its_last_function(client: Client, monkeypatch: Any) -> None:
    monkeypatch.setenv("CLUSTERD_DECLARE_AS", "porch")
    (before := clusterd.Worker(client)).workflow("Greet", on="guest.came")(hold)
    for program, started in (before, 1), (clusterd.Worker(client), 0):
        program.register()
        assert client.emit("guest.came").started == started


def test_a_program_ends_the_subscriptions_that_it_no_longer_declares(client: Client) -> None:
    def started_after(program: str | None, *names: str) -> int:
        body = {"workflows": [{"name": name, "on": ["door.opened"]} for name in names], "program": program}
        client.transport.write("POST", "/v1/declarations", json.dumps(body).encode())
        return client.emit("door.opened").started

    assert [started_after("bell", "Ring", "Knock"), started_after("lamp@1", "Light")] == [2, 3]
    assert [started_after("bell", "Ring"), started_after("bell")] == [2, 1]
    assert [started_after("lamp@1", "Dim"), started_after("lamp@2", "Light")] == [2, 1]
    assert [started_after(None, "Knock"), started_after("bell")] == [2, 2]


@pytest.mark.parametrize("kind", ["run", "call"])
def test_the_steps_of_the_values_take_turns(kind: str) -> None:
    order, may_go, single = [], threading.Event(), clusterd.Worker(concurrency=1)

    @single.step
    def work(tenant: str) -> None:
        may_go.wait()
        order.append(tenant)

    @single.workflow(limit_by="tenant", rate="1000/s")
    async def sync(ctx: Context, tenant: str) -> None:
        await (ctx.call(work, tenant) if kind == "call" else ctx.run("work", inspect.unwrap(work), tenant, retries=0))

    with Node() as node:
        node.serve(single)
        instances: list[int] = []
        try:
            for tenants in ["large"] * 30, ["small"]:
                instances += node.client.start_many(sync, [{"tenant": each} for each in tenants])
                until(lambda: len(node.client.sql("SELECT 1 FROM pi_call")) == len(instances))
        finally:
            may_go.set()
        node.client.wait(instances[-1])
        assert order.index("small") < 10


def test_the_rules_survive_a_backup_and_restore(tmp_path: Path) -> None:
    with Node() as old:
        old.serve(worker)
        keeper, watched = collecting(old.client, "saved"), old.client.start("Watched")
        old.client.emit("tick", 1, key="saved")
        waiter, counts = listening(old.client, "stock.low"), old.client.emit("stock.out", 1, idempotency_key="once")
        pairs, hourly = (old.client.start_many(name, [{}] * 3) for name in ("Pair", "Hourly"))
        running, quiet = old.client.start("Skip"), old.client.start("Quiet")
        clusterctl(old, "snapshot", "save", str(tmp_path / "backup.db"))
    restore = f'"{CLUSTERCTL}" snapshot restore "{tmp_path}/backup.db" --data-dir "$2"'
    (program := tmp_path / "restored").write_text(f'#!/bin/sh\n{restore} && exec "{CLUSTERD}" "$@"\n')
    program.chmod(0o755)
    with Node(program=str(program)) as new:
        client = new.client
        assert (client.start("Skip"), client.start("Quiet")) == (running, quiet)
        assert phases(client, pairs[2], hourly[2], client.start("Hourly")) == ["queued"] * 3
        assert client.emit("stock.out", 1, idempotency_key="once") == counts
        assert len(list(client.instances(workflow="Restock"))) == 1
        assert (client.emit("stock.low", 2), client.emit("tick", 2, key="saved")) == ((1, 1), (0, 0))
        new.serve(worker)
        assert (client.wait(waiter), take(client, keeper, 2)) == ([2], [0, 1, 2])
        end(client, pairs[0])
        until(lambda: phases(client, pairs[2]) == [None])
        fail(client, watched)
        assert len(handlers(client, watched)) == 1


def test_an_event_has_at_most_10000_receivers(client: Client) -> None:
    instances = client.start_many(listen, [{"name": "crowd", "count": 100}] * 100)
    until(lambda: client.sql("SELECT count(*) AS n FROM pi_call WHERE process LIKE '%:crowd'") == [{"n": 10_000}])
    with pytest.raises(clusterd.APIError, match="more than 64 MiB"):
        client.emit("crowd", "x" * 7000)
    extra = listening(client, "crowd")
    with pytest.raises(clusterd.APIError, match="more than 10000 receivers"):
        client.emit("crowd")
    assert client.sql("SELECT 1 FROM pi_history WHERE instance >= ?1 AND kind = 'signal'", instances[0]) == []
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
        with pytest.raises(clusterd.APIError, match="the name of a program"):
            work.transport.write("POST", "/v1/declarations", b'{"program": "bell"}')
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

"""Scenarios for the client and the test kit. `scenario_worker.py NAME` runs one, and prints its result as JSON."""

import tempfile
from pathlib import Path
from typing import Any, Callable

import clusterd
from clusterd.testing import Node, Simulation
from scenario_promises import cart
from support import until


def error_of(kind: Any, function: Callable[..., Any], *args: Any, **options: Any) -> Any:
    try:
        function(*args, **options)
    except kind as error:
        return error
    raise AssertionError(f"{function} did not raise {kind}")


def instances() -> Any:
    client = clusterd.Client()
    first, started = client.signal_with_start("Cart", key="cart", signal=clusterd.Signal("add", "tea"))
    again = client.signal_with_start("Cart", key="cart", signal=clusterd.Signal("add", "jam"))
    until(lambda: client.published(first).get("items") == ["tea", "jam"])
    reasons = sorted({each["reason"] for each in client.waiting(first)})
    client.signal(clusterd.Key("cart"), "checkout")
    result = client.wait(first)
    delayed = client.start("Cart", delay=3600)
    listed = [[row["id"] for row in client.instances(**only)] for only in ({"key": "cart"}, {"phase": "delayed"})]
    client.terminate(delayed)
    history = [event["seq"] for event in client.history(first)]
    return {
        "started": [started, tuple(again) == (first, False)], "waiting": reasons, "result": result,
        "listed": listed == [[first], [delayed]],
        "history": len(history) > 3 and history == [event["seq"] for event in client.events(first)],
        "calls": sorted({call["process"] for call in client.calls(first)}),
        "log": until(lambda: "".join(record["text"] for record in client.logs(first))),
        "workers": until(lambda: len(client.workers()) > 0), "run": client.run("Chain", {"n": 2}),
    }


def control() -> Any:
    client = clusterd.Client()
    instance = client.start("Cart")
    states = []
    for action in client.pause, client.resume:
        action(instance)
        states.append(client.instance(instance)["state"])
    timed_out = bool(error_of(TimeoutError, client.wait, instance, 0.01))
    client.cancel(instance)
    ended = error_of(clusterd.WorkflowError, client.wait, instance)
    conflict = error_of(clusterd.APIError, client.retry, instance)
    client.delete_instance(instance)
    missing = error_of(clusterd.Error, client.instance, instance)
    with Node() as node:
        gone = clusterd.Client(data_dir=node.directory, retry_for=0.05)
    return [
        states, timed_out, ended.state, ended.instance == instance, conflict.code, missing.status,
        missing.problem["code"], bool(error_of(clusterd.UnavailableError, gone.workers)),
    ]


def storage() -> Any:
    client = clusterd.Client()
    version = client.put("shop/a", "1", if_version=0)
    refusal = error_of(clusterd.APIError, client.put, "shop/a", "2", if_version=0).code
    client.put("shop/b", "3")
    client.delete("shop/b")
    with client.lock("shop") as lock:
        held = [lock.held, lock.token > 0]
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "text")
        path.write_text("quiet")
        loud = client.run("Shout", {"file": client.upload(path)})
        client.download(clusterd.File(**loud), path)
        text = path.read_text()
    result = [
        client.get("shop/a").version == version, refusal, [entry.key for entry in client.entries("shop/")],
        held, lock.held, text, client.sql("SELECT ?1 + 1 AS n", 1),
    ]
    client.close()
    return result


def jobs() -> Any:
    client = clusterd.Client()
    client.register('job say { parameters = {word: Text}  exec = ["echo", word] }')
    job = client.dispatch_job("say", {"word": "hi"})
    state = client.wait_job(job)["state"]
    source = 'job idle { type = service  exec = ["sleep", "60"] }'
    client.run_jobs(source, plan=True)
    planned = list(client.jobs(type="service"))
    client.run_jobs(source)
    client.scale_job("idle", 2)
    services = [[row["name"], row["count"]] for row in client.jobs(type="service")]
    client.stop_job("idle")
    client.wait_job("idle")
    output = [client.task_logs(each["id"]) for each in client.allocations(job)]
    return [state, output, planned, services, client.job("idle")["state"]]


def deployment() -> Any:
    async def wait(ctx: clusterd.Context) -> Any:
        ctx.publish("doubled", await ctx.call("Twice", {"n": 2}))
        await ctx.signal("go")

    async def changed(ctx: clusterd.Context) -> Any:
        await ctx.sleep(1)

    with Node() as node:
        old, new = clusterd.Worker(node.client), clusterd.Worker(node.client)
        old.workflow("Wait")(wait)
        old.process("Twice")(lambda n: 2 * n)
        new.workflow("Wait")(changed)
        node.client.register("process Twice(n: Number) -> Number")
        declared = [[each["name"] for each in declare()] for declare in (old.declare, old.register)]
        node.serve(old)
        instance = node.client.start("Wait")
        published = until(lambda: node.client.published(instance))
        return [declared, published, len(old.check()), [each.instance == instance for each in new.check()]]


def kit() -> Any:
    async def slow(ctx: clusterd.Context) -> Any:
        await ctx.sleep(60)
        return await ctx.run("ask", lambda: "real")

    async def erratic(ctx: clusterd.Context) -> Any:
        await ctx.run(f"step-{next(numbers)}", lambda: None)

    numbers = iter(range(100))
    test = Simulation()
    began = test.now
    test.replace("ask", lambda: "replaced")
    answer = test.run(slow)
    times = [test.elapsed.total_seconds(), (test.now - began).total_seconds()]
    order, dropped = test.start(cart), test.start(cart)
    test.advance()
    test.away(10)
    for item in "abc":
        order.signal("add", item)
    order.signal("checkout")
    dropped.signal("add", "d")
    dropped.cancel()
    result = order.result()
    test.advance(1)
    return [
        answer, times, test.attempts, result, order.log, order.id != dropped.id, dropped.state, dropped.published,
        bool(error_of(clusterd.NondeterminismError, Simulation().run, erratic)),
    ]


PROGRAMS = {each.__name__.title(): each for each in (instances, control, storage, jobs, deployment, kit)}

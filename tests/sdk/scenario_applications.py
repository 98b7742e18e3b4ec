"""The workflows and programs of test_applications.py. scenario_applications.js has the same ones."""

import asyncio
import contextlib
import json
import urllib.error
import urllib.request
from typing import Any, Iterator

import clusterd
from clusterd.testing import Node, Simulation
from scenario_programs import error_of
from scenario_steps import PERSISTENT, effect, step, worker
from support import until

TRACEPARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


@worker.workflow
async def basket(ctx: clusterd.Context, idle_ms: int = 600_000) -> list[str]:
    """Replies to "add" with the number of items, after a step. It ends when it is idle, or unanswered at "quit"."""
    items: list[str] = []
    while True:
        try:
            request = await ctx.request("add", str, timeout=idle_ms / 1000)
        except TimeoutError:
            return items
        if request.value == "quit":
            return items
        if request.value == "dodo":
            request.refuse("sold out", {"left": 0})
        else:
            items.append(await step(ctx, "check", request.value))
            request.reply(len(items))


@worker.workflow
async def concierge(ctx: clusterd.Context, key: str) -> Any:
    """Uses a basket that it does not own, and one that is its child."""
    other = clusterd.Key(key)
    seen = [await ctx.ask(other, "add", "tea", start=clusterd.Start(basket))]
    await ctx.send(other, "add", "jam")
    for item in "dodo", "quit":
        try:
            await ctx.ask(other, "add", item)
        except clusterd.RequestError as error:
            seen.append([error.reason, error.details])
    child = ctx.start(basket)
    return [*seen, await ctx.wait(other), await child.ask("add", "oil")]


@worker.step(**PERSISTENT)
def recite(words: list[str]) -> None:
    for word in words:
        clusterd.current_call().stream("words").write(word)


@worker.workflow
async def talk(ctx: clusterd.Context) -> None:
    """The function, a run whose first attempt fails, and a step write to one stream."""

    def stutter() -> None:
        call = clusterd.current_call()
        call.stream("words").write(f"try {call.attempt}")
        if call.attempt == 1:
            raise ValueError("again")

    ctx.stream("words").write("first")
    await ctx.run("stutter", stutter, **PERSISTENT)
    await ctx.call(recite, ["a", "b\n\ndata: é"])
    ctx.stream("words").write({"last": True})


@worker.workflow
async def counting(ctx: clusterd.Context, rounds: int) -> None:
    """In each round, the function writes the round's number, and a run writes 0 to 4."""

    def count() -> None:
        for n in range(5):
            clusterd.current_call().stream("numbers").write(effect("number", n))

    for number in range(rounds):
        ctx.stream("numbers").write(number)
        await ctx.run("count", count, **PERSISTENT)


@worker.workflow
async def generate(ctx: clusterd.Context) -> None:
    """Its run ends only when it is cancelled."""

    def endless() -> None:
        call = clusterd.current_call()
        call.stream("words").write("began")
        call.cancelled.wait()
        effect("stopped")

    await ctx.run("endless", endless, interruptible=True)


@worker.workflow
async def limited(ctx: clusterd.Context) -> None:
    def alone() -> None:
        effect("began")
        effect("ended")

    await asyncio.gather(*(ctx.run("alone", alone, concurrency=1, rate="100/s", limit_by="ann") for _ in range(3)))


@worker.workflow
async def pay(ctx: clusterd.Context) -> Any:
    ctx.publish("link", await ctx.link("paid", ttl=600))
    return await ctx.signal("paid")


@worker.workflow
async def hook(ctx: clusterd.Context, request: Any) -> Any:
    return request["body"]


@worker.workflow
async def fragile(ctx: clusterd.Context) -> Any:
    """Returns a value that each run of its first step makes anew, unless the signal "go" lists its id."""
    ctx.label("stage", "begun")
    made_by = await ctx.run("make", lambda: clusterd.current_call().instance)
    if ctx.instance in await ctx.signal("go"):
        raise clusterd.NonRetryableError("the printer is on fire")
    return made_by


@worker.workflow
async def impatient(ctx: clusterd.Context) -> Any:
    try:
        await ctx.start(basket, labels={"for": "impatient"}, deadline=0.05)
    except clusterd.StepError as error:
        return [error.reason, error.message]


@worker.workflow(schedule="0 3 29 2 *", pinned=True)
async def leap(ctx: clusterd.Context, note: str = "") -> None:
    pass


def requests() -> Any:
    client, cart = clusterd.Client(), clusterd.Key("basket")
    replies = [client.request(cart, "add", "tea", start=clusterd.Start(basket), idempotency_key="t") for _ in range(2)]
    first = client.instance(cart)["id"]
    client.pause(first)
    timed_out = bool(error_of(TimeoutError, client.request, first, "add", "jam", timeout=0.05))
    client.resume(first)
    errors = [error_of(clusterd.RequestError, client.request, cart, "add", item) for item in ("dodo", "quit")]
    again = client.request(cart, "add", "oil", start=clusterd.Start(basket))
    return [
        replies, timed_out, [errors[0].message, errors[0].details, errors[1].type],
        [[error.reason, error.instance == first] for error in errors], client.wait(first), again,
    ]


def streams() -> Any:
    client = clusterd.Client()
    instance = client.start(talk)
    client.wait(instance)  # A reader that is earlier may also get the replaced attempt.
    chunks = [list(chunk) for chunk in client.stream(instance, "words")]
    return [chunks, [chunk.position for chunk in client.stream(instance, "words", after=4)]]


def fetch(url: str, body: bytes | None = None) -> Any:
    """Returns the JSON of a response, or the status of a refusal."""
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, body, 60) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        return error.code


def links() -> Any:
    client = clusterd.Client()
    instance = client.start(pay)
    reading = client.link(instance, ttl=600)
    fetch(until(lambda: client.published(instance))["link"], b"42")
    paid = [client.wait(instance), fetch(reading)["state"]]
    client.revoke_links(link=reading)
    return [paid, fetch(reading), client.wait(fetch(client.start_link(hook), b"ping")["id"])]


def many() -> Any:
    client, labels = clusterd.Client(), {"batch": "7"}
    client.set_queue("printers/*", 3)
    queues = client.queues()
    old = [client.start(fragile, labels=labels, queue="printers/a") for _ in range(3)]
    until(lambda: client.count(labels={**labels, "stage": "begun"}, waiting="signal:go") == 3)
    signalled = client.bulk("signal", labels=labels, signal=clusterd.Signal("go", old)).done == old
    until(lambda: len(list(client.instances(workflow="Fragile", error="on fire"))) == 3)
    resumed = client.fork(old[0], from_ref=2, force=True)
    pages: list[Any] = []
    forks = client.bulk("fork", labels=labels, error="on fire", force=True, progress=pages.append).forks
    client.set_queue("printers/*", None)
    return [
        queues, client.queues(), signalled, client.wait(resumed) == old[0], list(forks) == old[1:], len(pages) > 0,
        [client.wait(new) == new for new in forks.values()],
        str(error_of(clusterd.WorkflowError, client.run, basket, deadline=0.05)).endswith("deadline exceeded"),
    ]


def schedules() -> Any:
    client = clusterd.Client()
    job = client.schedule("leap-ann", "0 4 29 2 *", leap, "ann", timezone="Europe/Vienna")
    names = sorted(row["name"] for row in client.jobs(type="periodic"))
    client.unschedule("leap-ann")
    client.run_jobs('job Nap { type = service  exec = ["sleep", "60"] }')
    refusal = str(error_of(clusterd.Error, client.unschedule, "Nap"))
    client.stop_job("Nap")
    return [names, client.wait_job(job)["state"], refusal.startswith("Nap is not a schedule")]


def middleware() -> Any:
    seen: list[Any] = []

    class Recorder(clusterd.Middleware):
        async def workflow(self, ctx: clusterd.Context, proceed: Any) -> Any:
            if not ctx.replaying:
                seen.append([ctx.workflow, ctx.traceparent == TRACEPARENT])
            return await proceed()

        @contextlib.contextmanager
        def step(self, call: clusterd.Call) -> Iterator[None]:
            seen.append([call.process, call.traceparent == TRACEPARENT])
            yield

        @contextlib.contextmanager
        def client(self, call: clusterd.ClientCall) -> Iterator[None]:
            seen.append([call.operation, call.name])
            call.headers["traceparent"] = TRACEPARENT
            yield

    async def echo(ctx: clusterd.Context) -> None:
        request = await ctx.request("say")
        await ctx.run("think", lambda: None)
        request.reply(request.traceparent == TRACEPARENT)

    with Node() as node:
        forgetful = clusterd.Worker(cache=0, middleware=[Recorder()])
        forgetful.workflow(echo)
        node.serve(forgetful)
        client = clusterd.Client(data_dir=node.directory, middleware=[Recorder()])
        return [client.request(clusterd.Key("echo"), "say", start=clusterd.Start(echo)), seen]


def application_kit() -> Any:
    test = Simulation(worker)
    test.replace("check", lambda: "checked")
    cart, speaker, labelled, payment = (test.start(each) for each in (basket, talk, fragile, pay))
    replies = [cart.request("add", "tea")]
    replies += [error_of(clusterd.RequestError, cart.request, "add", item).reason for item in ("dodo", "quit")]
    speaker.result()
    return [
        replies, [list(chunk) for chunk in speaker.stream("words")], labelled.labels, list(payment.published),
        test.run(concierge, "kit"), test.run(impatient),
    ]


PROGRAMS = {
    each.__name__.title().replace("_", ""): each
    for each in (requests, streams, links, many, schedules, middleware, application_kit)
}

"""Tracing with the real OpenTelemetry SDK, which Debian lacks. `tools/check tracing` installs it and runs this file.

Run as a program, it is the worker. Every process appends its spans to the file SPANS as soon as they end.
"""

import contextlib
import json
import os
import re
import subprocess
import sys
import types

import clusterd
import pytest
from clusterd.testing import Node
from clusterd.tracing import Tracing
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import ConsoleSpanExporter, SimpleSpanProcessor
from support import until

PROCESSES = int(os.environ.get("PROCESSES", 0)) or None
worker = clusterd.Worker(middleware=[Tracing()], cache=int(os.environ.get("CACHE", 1000)), processes=PROCESSES)


def provider_for(file):
    provider = TracerProvider()
    exporter = ConsoleSpanExporter(out=file, formatter=lambda span: span.to_json(indent=None) + "\n")
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    return provider


async def query():
    with trace.get_tracer("shop").start_as_current_span("query"):
        pass


@worker.task
async def mail():
    await query()


@worker.step(backoff=0.01)
def charge():
    if clusterd.current_call().attempt == 1:
        raise ValueError("declined")


@worker.workflow
async def ship(ctx):
    await ctx.run("pack", lambda: query())


@worker.workflow
async def order(ctx):
    request = await ctx.request("place")
    await ctx.call(charge)
    await ctx.start(ship)
    request.reply(ctx.instance)
    await ctx.signal("delivered")
    await ctx.run("thank", int)


@worker.workflow
async def flaky(ctx, again: bool = True):
    if again:
        await ctx.restart(False)
    await ctx.call(charge)
    await ctx.run("open", lambda: open(os.environ["SPANS"] + ".repaired").close(), retries=0)


@worker.workflow
async def counter(ctx):
    for count in 1, 2, 3:
        request = await ctx.request("add")
        trace.get_tracer("shop").start_span(f"own {count}").end()
        request.reply(count)


@worker.workflow
async def careless(ctx):
    await ctx.run("parse", parse, await ctx.link("paid"), retries=0)


def parse(link):
    raise ValueError(f"cannot parse {link}")


@contextlib.contextmanager
def running(node, path, **environment):
    environment.update(CLUSTERD_DATA_DIR=str(node.directory), PYTHONPATH=os.environ["PYTHONPATH"], SPANS=str(path))
    with subprocess.Popen([sys.executable, "-B", __file__], env=environment) as program:
        try:
            until(lambda: program.pid in [each.get("pid") for each in node.client.workers()])
            yield
        finally:
            program.kill()


@pytest.fixture
def node():
    with Node() as node:
        yield node


def spans_in(path):
    return [json.loads(line) for line in path.read_text().split("\n")[:-1]]


def tree(path):
    """Returns each span's name, its parent's name, and whether it failed."""
    spans = spans_in(path)
    names = {span["context"]["span_id"]: span["name"] for span in spans}
    assert len(names) == len(spans), "two spans have the same id"
    assert len({span["context"]["trace_id"] for span in spans}) == 1
    return sorted(
        (span["name"], names[span["parent_id"]] if span["parent_id"] else "", span["status"]["status_code"] == "ERROR")
        for span in spans
    )


def count(path, name):
    return [span["name"] for span in spans_in(path)].count(name)


def test_a_plain_task_in_a_child_process_is_below_its_start_or_has_no_parent(node, tmp_path):
    path = tmp_path / "spans"
    with open(path, "a") as file, running(node, path, PROCESSES="1"):
        node.client.run(mail)
        assert tree(path) == [("query", "step Mail", False), ("step Mail", "", False)]
        file.truncate(0)
        clusterd.Client(middleware=[Tracing(provider_for(file))]).run(mail)
    assert tree(path) == [("query", "step Mail", False), ("start Mail", "", False), ("step Mail", "start Mail", False)]


def test_one_trace_without_repeats_although_the_worker_is_killed(node, tmp_path):
    path = tmp_path / "spans"
    with open(path, "a") as file, running(node, path):
        client = clusterd.Client(data_dir=node.directory, middleware=[Tracing(provider_for(file))])
        instance = client.request(clusterd.Key("order"), "place", start=clusterd.Start(order), timeout=60)
        until(lambda: count(path, "workflow Ship"))
    with running(node, path):
        node.client.signal(instance, "delivered")
        until(lambda: count(path, "workflow Order"))
    assert tree(path) == [
        ("query", "step pack", False),
        ("request place", "", False),
        ("step Charge", "workflow Order", False),
        ("step Charge", "workflow Order", True),
        ("step pack", "workflow Ship", False),
        ("step thank", "workflow Order", False),
        ("workflow Order", "request place", False),
        ("workflow Ship", "workflow Order", False),
    ]
    began = {span["name"]: span["start_time"] for span in spans_in(path)}
    assert began["workflow Order"] < began["step Charge"]


def test_an_instance_without_a_trace_context_that_restarts_fails_and_is_retried(node, tmp_path):
    path = tmp_path / "spans"
    path.touch()
    with running(node, path):
        instance = node.client.start(flaky)
        until(lambda: count(path, "workflow Flaky"))
        (tmp_path / "spans.repaired").touch()
        node.client.retry(instance)
        until(lambda: count(path, "workflow Flaky") == 2)
    assert tree(path) == [
        *[(f"step {name}", "workflow Flaky", failed) for name in ("Charge", "open") for failed in (False, True)],
        ("workflow Flaky", "", True),
        ("workflow Flaky", "workflow Flaky", False),
    ]


def test_later_requests_lead_to_the_instance_and_replays_repeat_nothing(node, tmp_path):
    path = tmp_path / "spans"
    with open(path, "a") as file, running(node, path, CACHE="0"):
        client = clusterd.Client(data_dir=node.directory, middleware=[Tracing(provider_for(file))])
        for _ in range(3):
            client.request(clusterd.Key("counter"), "add", start=clusterd.Start(counter), timeout=60)
        until(lambda: count(path, "workflow Counter"))

    def named(prefix):
        return [span for span in spans_in(path) if span["name"].startswith(prefix)]

    instance = named("workflow")[0]["context"]["span_id"]
    assert [(span["name"], span["parent_id"]) for span in named("own")] == [(f"own {n}", instance) for n in (1, 2, 3)]
    assert [(span["parent_id"], span["links"][0]["context"]["span_id"]) for span in named("receive add")] == [
        (span["context"]["span_id"], instance) for span in named("request add")[1:]
    ]


def test_the_sampler_keeps_or_drops_an_instance_with_its_steps(node, tmp_path):
    path = tmp_path / "spans"
    path.touch()
    with running(node, path, OTEL_TRACES_SAMPLER="parentbased_traceidratio", OTEL_TRACES_SAMPLER_ARG="0.5"):
        for _ in range(30):
            node.client.run(ship)
        until(lambda: count(path, "workflow Ship") == count(path, "step pack"))
    assert 0 < count(path, "step pack") < 30


def test_a_span_has_no_usable_link(node, tmp_path):
    path = tmp_path / "spans"
    path.touch()
    with running(node, path):
        node.client.start(careless)
        until(lambda: count(path, "workflow Careless"))
    signatures = re.findall(r"cdl_[0-9a-f]{48}([0-9a-f*]+)", path.read_text())
    assert set("".join(signatures)) == {"*"}


if __name__ in ("__main__", "__mp_main__"):
    trace.set_tracer_provider(provider_for(open(os.environ["SPANS"], "a")))
    worker.run()


def test_a_tracer_that_chooses_its_own_ids_gives_a_warning(tmp_path, caplog):
    class Opaque(trace.TracerProvider):
        def get_tracer(self, *_, **__):
            return types.SimpleNamespace(start_span=tracer.start_span)

    own = clusterd.Worker(middleware=[Tracing(Opaque())])

    @own.workflow
    async def plain(ctx):
        return 1

    with open(tmp_path / "spans", "w") as file, Node() as node:
        tracer = provider_for(file).get_tracer("clusterd")
        node.serve(own)
        assert node.client.run(plain, timeout=60) == 1
        until(lambda: "gives a workflow's span another id" in caplog.text, 20)
        until(lambda: "workflow Plain" in (tmp_path / "spans").read_text())

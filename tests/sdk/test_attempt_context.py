"""What concurrent attempts share. `tools/check django` repeats this with several versions of asgiref."""

import asyncio
import contextvars
import decimal
import os
import subprocess
import sys
import threading

import clusterd
import pytest
from clusterd.testing import Node
from support import SLOWNESS, until

region = contextvars.ContextVar("region")


def decimals():
    decimal.getcontext().prec = 7
    region.set("north")
    return lambda: (decimal.getcontext(), (decimal.getcontext().prec, region.get()) == (7, "north"))


def django_cache():
    pytest.importorskip("django", reason="run tools/bootstrap --python")
    from django.conf import settings
    from django.core.cache import caches

    settings.configure()
    caches["default"].set("region", "north")
    return lambda: (caches["default"], caches["default"].get("region") == "north")


def sentry_scope():
    import sentry_sdk

    sentry_sdk.set_tag("region", "north")
    return lambda: (sentry_sdk.get_isolation_scope(), sentry_sdk.get_isolation_scope()._tags == {"region": "north"})


@pytest.mark.parametrize("prepare", [decimals, django_cache, sentry_scope])
def test_each_attempt_has_its_own_object_with_the_values_of_the_program(prepare):
    look, worker, together = prepare(), clusterd.Worker(), threading.Barrier(4)
    seen = [look()]

    def note():
        seen.append(look())
        together.wait(60 * SLOWNESS)

    worker.step(note)

    @worker.step
    async def note_async():
        seen.append(look())

    @worker.workflow
    async def all_kinds(ctx):
        with decimal.localcontext(decimal.Context(prec=7)):
            runs = [ctx.run("note", note) for _ in range(2)]
        await asyncio.gather(*runs, *[ctx.call(step) for step in (note, note_async) * 2])

    with Node() as node:
        node.serve(worker)
        node.client.run(all_kinds)
    assert len({id(own) for own, _ in seen}) == 7
    assert all(has_values for _, has_values in seen) and look()[0] is seen[0][0]


SHORTENING = """
import decimal, clusterd
worker = clusterd.Worker(**{options})

@worker.task
def divide() -> str:
    return str(decimal.Decimal(1) / 3)

@worker.task
def shorten() -> int:
    decimal.getcontext().prec -= 1
    return decimal.getcontext().prec

@worker.task
async def shorten_async() -> int:
    return shorten()

@worker.task
def replace() -> int:
    decimal.setcontext(decimal.Context(prec=6))
    return 6

if __name__ == "__main__":
    worker.run()
"""


@pytest.mark.parametrize("processes", [None, 1])
@pytest.mark.parametrize("shares", [False, True])
def test_a_change_of_the_decimal_context_lasts_or_is_reported_once(tmp_path, shares, processes):
    program = tmp_path / "shortening.py"
    options = {"share_decimal_context": True} if shares else {}
    program.write_text(SHORTENING.format(options={"processes": processes, **options}))
    with Node() as node:
        environment = {**os.environ, "CLUSTERD_DATA_DIR": str(node.directory)}
        worker = subprocess.Popen([sys.executable, program], env=environment, stderr=subprocess.PIPE, text=True)
        try:
            until(lambda: node.client.workers() or worker.poll() is not None)
            node.client.run("Divide")
            seen = [node.client.run(name) for name in ("Shorten", "ShortenAsync", "Shorten", "Replace", "Shorten")]
        finally:
            worker.terminate()
            printed = worker.communicate()[1]
    assert seen == ([27, 26, 25, 6, 5] if shares else [27, 27, 27, 6, 27])
    warned = [line.split()[0] for line in printed.splitlines() if "share_decimal_context=True" in line]
    assert warned == ([] if shares else ["Shorten", "ShortenAsync", "Replace"])


def test_a_run_gets_the_decimal_context_that_its_function_had_at_the_call():
    async def fees(ctx):
        runs = [ctx.run("fee", lambda: decimal.getcontext().rounding)]
        for rounding in decimal.ROUND_DOWN, decimal.ROUND_UP:
            decimal.getcontext().rounding = rounding
            runs.append(ctx.run("fee", lambda: decimal.getcontext().rounding))
        return await asyncio.gather(*runs)

    with Node() as node:
        worker = clusterd.Worker(node.client)
        worker.workflow(fees)
        node.serve(worker)
        assert node.client.run("Fees") == [decimal.ROUND_HALF_EVEN, decimal.ROUND_DOWN, decimal.ROUND_UP]


def test_a_thread_of_an_executor_keeps_no_decimal_context_for_a_later_attempt():
    def change():
        before, decimal.getcontext().prec = decimal.getcontext().prec, 3
        return before

    async def off_loop():
        return await asyncio.get_running_loop().run_in_executor(None, change)

    with Node() as node, decimal.localcontext(decimal.DefaultContext):
        worker = clusterd.Worker(node.client)
        worker.task(off_loop)
        node.serve(worker)
        assert [node.client.run("OffLoop") for _ in range(2)] == [28, 28]

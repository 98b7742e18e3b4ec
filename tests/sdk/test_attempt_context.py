"""What concurrent attempts share. `tools/check django` repeats this with Sentry and several versions of asgiref."""

import asyncio
import contextvars
import decimal
import importlib.util
import threading

import clusterd
import pytest
from clusterd.testing import Node
from support import SLOWNESS

region = contextvars.ContextVar("region")


def decimals():
    decimal.getcontext().prec = 7
    region.set("north")
    return lambda: (decimal.getcontext(), (decimal.getcontext().prec, region.get()) == (7, "north"))


def django_cache():
    pytest.importorskip("django", reason="install python3-django")
    from django.conf import settings
    from django.core.cache import caches

    settings.configure()
    caches["default"].set("region", "north")
    return lambda: (caches["default"], caches["default"].get("region") == "north")


def sentry_scope():
    import sentry_sdk

    sentry_sdk.set_tag("region", "north")
    return lambda: (sentry_sdk.get_isolation_scope(), sentry_sdk.get_isolation_scope()._tags == {"region": "north"})


HAS_SENTRY = importlib.util.find_spec("sentry_sdk") and hasattr(__import__("sentry_sdk"), "get_isolation_scope")


@pytest.mark.parametrize("prepare", [decimals, django_cache, *[sentry_scope] * bool(HAS_SENTRY)])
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

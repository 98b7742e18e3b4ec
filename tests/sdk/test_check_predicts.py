"""Edits the models of unfinished instances at random. `check` must predict what the worker then does."""

import contextlib
import dataclasses
import os
import random
import sys
import threading

import clusterd
import pydantic
import pytest
from clusterd.testing import Node
from support import until

OLD = {"cents": ..., "discount": 0}
EDITS = {
    "same": OLD, "added": {**OLD, "tax": 0}, "dropped": {"cents": ...}, "renamed": {"cents": ..., "rebate": 0},
    "required": {**OLD, "tax": ...},
}
PLACES = ["argument", "delayed", "signal", "run", "task"]


def model(name, fields, is_dataclass):
    if is_dataclass:
        ordered = sorted(fields.items(), key=lambda field: field[1] is not ...)
        kind = dataclasses.make_dataclass(name, [(key, int, *[0] * (default == 0)) for key, default in ordered])
    else:
        kind = pydantic.create_model(name, **{key: (int, default) for key, default in fields.items()})
    kind.__module__ = __name__
    setattr(sys.modules[__name__], name, kind)
    return kind


def define(worker, name, place, kind):
    """The result says whether the code has used a default in place of the discount."""
    async def given(ctx, order):
        ctx.publish("waits", True)
        await ctx.signal("go")
        return hasattr(order, "rebate")

    async def received(ctx):
        made = ctx.run("make", lambda: kind(cents=900, discount=500)) if place == "run" else ctx.signal("order", kind)
        return await given(ctx, await made)

    def task(order):
        return hasattr(order, "rebate")

    given.__annotations__ = task.__annotations__ = {"order": kind}
    if place == "task":
        return worker.task(name, retries=0)(task)
    return worker.workflow(name)(received if place in ("signal", "run") else given)


@contextlib.contextmanager
def serving(worker):
    thread = threading.Thread(target=worker.run)
    thread.start()
    try:
        yield
    finally:
        worker.stop()
        thread.join()


def test_check_predicts_the_worker():
    first, last = map(int, os.environ.get("SEEDS", "1-1").split("-"))
    for seed in range(first, last + 1):
        chance = random.Random(seed)
        # The cluster itself checks the fields of a dataclass in a signature.
        cases = {
            f"Case{edit.title()}{place.title()}": (edit, place, place in ("signal", "run") and chance.random() < 0.5)
            for edit in EDITS for place in PLACES
        }
        with Node() as node:
            compare(node, cases)


@pytest.mark.parametrize("place", ["argument", "task"])
def test_check_fails_if_the_cluster_would_give_the_worker_no_calls(place):
    with Node() as node:
        old = clusterd.Worker(node.client)
        define(old, "Case", place, model("Order", OLD, True))
        old.register()
        instance = node.client.start("Case", {"order": {"cents": 900}})
        for edit, fits in ("added", True), ("dropped", False):
            new = clusterd.Worker(node.client)
            define(new, "Case", place, model("Order", EDITS[edit], True))
            assert [each.instance for each in new.check()] == ([] if fits else [instance])
        with serving(new):
            until(lambda: "not the newest" in str(node.client.waiting(instance)))


@pytest.mark.parametrize("place", ["argument", "delayed", "task"])
def test_unchanged_code_passes_with_an_unknown_member_beside_a_default(place, caplog):
    with Node() as node:
        worker = clusterd.Worker(node.client)
        define(worker, "Case", place, model("Order", OLD, False))
        worker.register()
        delay = {"delay": 3600} if place == "delayed" else {}
        instance = node.client.start("Case", {"order": {"cents": 900, "note": "thanks"}}, **delay)
        assert worker.check() == []
        assert f"Case {instance}: Order would lose the recorded field note" in caplog.text
        assert [each.instance for each in worker.check(strict=True)] == [instance]


def compare(node, cases):
    client, order, ids = node.client, {"cents": 900, "discount": 500}, {}
    old, new = clusterd.Worker(client), clusterd.Worker(client)
    for name, (edit, place, is_dataclass) in cases.items():
        define(old, name, place, model(f"{name}Order", OLD, is_dataclass))
    old.register()
    for name, (_, place, _) in cases.items():
        arguments = {} if place in ("signal", "run") else {"order": order}
        ids[name] = client.start(name, arguments, **({"delay": 3600} if place in ("delayed", "task") else {}))
        if place == "signal":
            client.signal(ids[name], "order", order)
    with serving(old):
        for name in [name for name, (_, place, _) in cases.items() if place not in ("delayed", "task")]:
            until(lambda: client.published(ids[name]))
    for name, (edit, place, is_dataclass) in cases.items():
        define(new, name, place, model(f"{name}Order", EDITS[edit], is_dataclass))
    predicted = {mismatch.workflow for mismatch in new.check(strict=True)}
    assert predicted == {name for name, (edit, _, _) in cases.items() if edit in ("renamed", "required")}
    assert predicted - {mismatch.workflow for mismatch in new.check()} == {"CaseRenamedDelayed", "CaseRenamedTask"}
    with serving(new):
        for name, (_, place, _) in cases.items():
            if place in ("delayed", "task"):  # The same arguments, without the wait
                client.terminate(ids[name])
                ids[name] = client.start(name, {"order": order})
            if place != "task":
                send_go(client, ids[name])
        assert {name for name in cases if not is_unharmed(client, ids[name])} == predicted


def send_go(client, instance):
    try:
        client.signal(instance, "go")
    except clusterd.APIError:  # Its arguments have failed it.
        pass


def is_unharmed(client, instance):
    def outcome():
        row = client.instance(instance)
        waiting = str(client.transport.request("GET", f"/v1/instances/{instance}/waiting"))
        return row if row["state"] != "running" or "cannot convert" in waiting or "operation" in waiting else None

    row = until(outcome)
    if row["state"] == "completed" and row["result"]:
        until(lambda: "would lose the recorded field discount" in str(list(client.logs(instance))))
    return row["state"] == "completed" and not row["result"]

"""Edits the models of unfinished instances at random. `check` must predict what the worker then does."""

import contextlib
import dataclasses
import datetime
import decimal
import enum
import importlib.util
import itertools
import os
import random
import re
import sys
import threading
import time
import uuid
from typing import Dict, List, Optional, Union

import clusterd
import pydantic
import pytest
from clusterd.activations import read_journal
from clusterd.testing import Node
from support import Journal, until
from test_builds import trial

FIRST, LAST = map(int, os.environ.get("SEEDS", "1-1").split("-"))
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
    for seed in range(FIRST, LAST + 1):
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
            assert [each.instance for each in new.check(strict=False)] == ([] if fits else [instance])
        with serving(new):
            until(lambda: "not the newest" in str(node.client.waiting(instance)))


@pytest.mark.parametrize("place", ["argument", "delayed", "task"])
def test_an_unknown_member_beside_a_default_passes_only_a_check_that_is_not_strict(place, caplog):
    with Node() as node:
        worker = clusterd.Worker(node.client)
        define(worker, "Case", place, model("Order", OLD, False))
        worker.register()
        delay = {"delay": 3600} if place == "delayed" else {}
        instance = node.client.start("Case", {"order": {"cents": 900, "note": "thanks"}}, **delay)
        assert worker.check(strict=False) == []
        assert f"Case {instance}: Order would lose the recorded field note" in caplog.text
        assert [each.instance for each in worker.check()] == [instance]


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
    predicted = {mismatch.workflow for mismatch in new.check()}
    assert predicted == {name for name, (edit, _, _) in cases.items() if edit in ("renamed", "required")}
    certain = {mismatch.workflow for mismatch in new.check(strict=False)}
    assert predicted - certain == {"CaseRenamedDelayed", "CaseRenamedTask"}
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
    return row["state"] == "completed" and not row["result"]


TICKS = itertools.count()
DAYS = []  # This clock does not advance between two readings of a value.


def before(function):
    return pydantic.model_validator(mode="before")(classmethod(lambda _, data: function(data)))


def listed(data):
    return {**data, "to": [data["to"]] if isinstance(data["to"], str) else data["to"]}


def after(name, function):
    return pydantic.field_validator(name)(classmethod(lambda _, value: function(value)))


def migrated(data):
    return {"rebate" if name == "off" else name: value for name, value in data.items()}


def alias(name, default=0):
    return int, pydantic.Field(default, alias=name)


class State(enum.Enum):
    OPEN = "open"


class Box(pydantic.BaseModel):
    pass


TaxedBox = pydantic.create_model("TaxedBox", __module__="boxes", tax=(int, 0))


class Open(pydantic.BaseModel, extra="allow"):
    pass


class Charge(pydantic.BaseModel):
    cents: int


def payment(**fields):
    refund = pydantic.create_model("Refund", cents=(int, ...), why=(str, ...), **fields)
    return {"paid": (Union[refund, Charge], ...)}


TO, TOS, CUT, ACCEPT = (str, ...), (List[str], ...), (int, 0), before(dict)
DRAWN = {
    "to": TO, "at": (float, pydantic.Field(default_factory=time.time)), "tick": (int, 0), "none": (int, None),
    "id": (uuid.UUID, pydantic.Field(default_factory=uuid.uuid4)), "off": alias("rebate"),
    "before": before(lambda data: {**data, "tick": next(TICKS)}),
}
SENT = {"to": "ann", "off": 500, "cc": ["bo"], "box": {}, "paid": {"cents": 5, "why": "broken"}}
PLAIN = {"to": TO, "off": CUT}
FEE, MONEY, UPPER = (int, 450), (decimal.Decimal, ...), after("to", str.upper)
CLOCKED = {**PLAIN, "tax": CUT, "before": after("off", lambda off: off + len(DAYS))}
WHOLE = {name: (type(value), ...) for name, value in SENT.items()}
# Each row has the old and the new fields, and the fields that the function gets, or the one that the refusal names.
CHANGES = {
    "Unchanged": (DRAWN, DRAWN, {"to": "ann"}),
    "Alias": (PLAIN, {"to": TO, "off": alias("Off")}, {"off": 500}),
    "Widened": (PLAIN, {"to": TO, "off": (Union[int, str], 0)}, {"off": 500}),
    "Narrowed": ({"to": (Union[str, List[str]], ...)}, {"to": TOS}, "to"),
    "Retyped": (PLAIN, {"to": TOS, "off": CUT}, "to"),
    "Preprocessed": (PLAIN, {"to": TOS, "off": CUT, "before": before(listed)}, "to"),
    "Refused": ({"to": TO, "cc": TOS, "before": ACCEPT}, {"to": TOS, "cc": TOS, "before": ACCEPT}, "to"),
    "Default": ({"bcc": (str, "cy")}, {"bcc": (List[str], ["cy"])}, "bcc"),
    "Dated": ({"on": (str, "2020-01-02")}, {"on": (datetime.date, datetime.date(2020, 1, 2))}, "on"),
    "Nested": ({**PLAIN, "box": (Box, ...)}, {"to": TO, "box": (TaxedBox, ...)}, "off"),
    "Required": (PLAIN, {**PLAIN, "tax": (int, ...)}, "tax"),
    "Switched": (payment(), payment(by=(str, ...)), "by"),
    "Dropped": (PLAIN, {"to": TO}, {"to": "ann"}),
    "Random": (WHOLE, {**WHOLE, "id": DRAWN["id"]}, "id"),
    "Tightened": (PLAIN, {"to": TO, "off": (int, pydantic.Field(0, le=10))}, {"off": 500}),
    "Loosened": ({"to": TO, "off": (int, pydantic.Field(0, le=10))}, PLAIN, {}),
    "Clocked": (CLOCKED, CLOCKED, {"to": "ann"}),
    "RenamedDefault": ({**WHOLE, "fee": FEE}, {**WHOLE, "cost": CUT}, "fee"),
    "DroppedDefault": ({"fee": FEE, "tax": CUT}, {"tax": CUT}, {"tax": 0}),
    "ChangedDefault": ({"fee": FEE}, {"fee": CUT}, {"fee": 450}),
    "Migrated": ({**PLAIN, "tax": CUT, "before": ACCEPT},
                 {"to": TO, "rebate": CUT, "tax": CUT, "before": before(migrated)}, "off"),
    "RenamedWithAlias": (PLAIN, {"to": TO, "rebate": alias("off")}, {"rebate": 500}),
    "Extra": ({**PLAIN, "__base__": Open}, {"to": TO, "rebate": CUT, "__base__": Open}, "off"),
    "Upper": (PLAIN, {**PLAIN, "before": UPPER}, {"to": "ann"}),
    "Scaled": ({"off": MONEY}, {"off": MONEY, "before": after("off", lambda off: off / 100)}, {"off": 500}),
    "UpperToo": ({**WHOLE, "before": ACCEPT}, {**WHOLE, "tax": CUT, "before": UPPER}, {"to": "ann"}),
}
CHOICES = int, pydantic.Field(validation_alias=pydantic.AliasChoices("rebate", "off"))
CHANGES["RenamedWithChoices"] = PLAIN, {"to": TO, "rebate": CHOICES}, {"rebate": 500}
IN_RUN = ("Unchanged", "Alias", "Widened", "Retyped", "Nested", "Required", "Random", "Dropped", "Upper")
ONLY_IN = {"Tightened": ["Loop"], "Loosened": ["Loop"]}
WRAPPERS = [
    (lambda kind: kind, lambda data: data, lambda value: value),
    (lambda kind: List[kind], lambda data: [data], lambda value: value[0]),
    (lambda kind: Dict[str, kind], lambda data: {"key": data}, lambda value: value["key"]),
]


def define_change(worker, name, place, fields, wanted, wrapper):
    """The result says whether the function has got the wanted fields."""
    fields = dict(fields)
    validators = {"before": fields.pop("before")} if "before" in fields else {}
    kind = pydantic.create_model(f"{name}Mail", __module__=__name__, __validators__=validators, **fields)
    setattr(sys.modules[__name__], kind.__name__, kind)
    hint = wrapper[0](kind)

    async def given(ctx, mail):
        ctx.publish("waits", True)
        await ctx.signal("go")
        return all(getattr(wrapper[2](mail), field, None) == value for field, value in wanted.items())

    async def received(ctx):
        if place == "Signal":
            return await given(ctx, await ctx.signal("mail", hint))
        if place == "Loop":
            mails = []
            ctx.publish("waits", True)
            while (mail := await ctx.signal("go", Union[hint, None, bool])) is not None:
                mails.append(mail)
            return len(mails) == len(wanted)
        if place == "Run":
            return await given(ctx, await ctx.run("make", lambda: wrapper[1](kind(**SENT))))
        return await given(ctx, await ctx.run("make", lambda: wrapper[1](SENT), type=hint))

    given.__annotations__ = {"mail": hint}
    worker.workflow(name)(given if place == "Argument" else received)


@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
def test_an_edit_gives_the_recorded_data_in_its_new_type_or_is_refused(seed, caplog):
    chance = random.Random(seed)
    cases = {
        change + place: (change, place, chance.choice(WRAPPERS)) for change in CHANGES
        for place in ONLY_IN.get(change, ["Argument", "Signal", "Result", *["Run"] * (change in IN_RUN)])
    }
    with Node() as node:
        client, ids = node.client, {}
        old, new = clusterd.Worker(client), clusterd.Worker(client)
        for name, (change, place, wrapper) in cases.items():
            define_change(old, name, place, CHANGES[change][0], {}, wrapper)
        old.register()
        for name, (_, place, wrapper) in cases.items():
            ids[name] = client.start(name, {"mail": wrapper[1](SENT)} if place == "Argument" else {})
            if place in ("Signal", "Loop"):
                client.signal(ids[name], "mail" if place == "Signal" else "go", wrapper[1](SENT))
        with serving(old):
            for instance in ids.values():
                until(lambda: client.published(instance))
            for name in [name for name in cases if name.endswith("Loop")]:
                until(lambda: [call["kind"] for call in client.calls(ids[name])].count("signal") == 2)
        DAYS.append(seed)
        logged = {name: list(client.logs(instance)) for name, instance in ids.items()}
        caplog.clear()
        assert (old.check(), caplog.text) == ([], "")
        for name, (change, place, wrapper) in cases.items():
            define_change(new, name, place, *CHANGES[change][1:], wrapper)
        failed = {each.workflow: each.message for each in new.check(strict=False)}
        assert failed.keys() == {name for name, (change, _, _) in cases.items() if type(CHANGES[change][2]) is str}
        assert ({each.workflow for each in new.check()}, caplog.text) == (failed.keys(), "")
        for name in cases:
            journal = Journal()
            journal.entries, answered = read_journal(client, f"/v1/instances/{ids[name]}/journal", 0)
            assert (trial(new.definitions[name].function, journal, answered) is not None) == (name in failed), name
        with serving(new):
            for name, (change, _, _) in cases.items():
                client.signal(ids[name], "go")
                if name in failed:
                    assert re.search(rf"\b{CHANGES[change][2]}\b", failed[name]), name
                    until(lambda: "cannot convert" in str(client.waiting(ids[name])))
                else:
                    assert client.wait(ids[name], 20) and list(client.logs(ids[name])) == logged[name], name


@pytest.mark.parametrize("place", ["argument", "signal", "typed run", "run"])
def test_the_default_of_a_new_field_is_the_same_in_every_replay(place):
    def define(today):
        fields = [("cents", int)] + [("day", int, dataclasses.field(default_factory=lambda: today))] * bool(today)
        kind = sys.modules[__name__].Bill = dataclasses.make_dataclass("Bill", fields)
        kind.__module__, worker = __name__, clusterd.Worker(client)

        async def pay(ctx, given):
            if place == "signal":
                given = await ctx.signal("bill", List[kind])
            elif place != "argument":
                given = await ctx.run("bill", lambda: [kind(5)], **({"type": List[kind]} if place != "run" else {}))
            seen = []
            for turn in range(3):
                ctx.publish("turn", turn)
                await ctx.signal("go")
                seen.append(getattr(given[0], "day", None))
            return seen

        pay.__annotations__ = {"given": List[kind] if place == "argument" else list}
        worker.workflow(pay)
        return worker, kind

    with Node() as node:
        client = node.client
        worker, kind = define(0)
        worker.register()
        instance = client.start("Pay", {"given": [kind(5)] if place == "argument" else []})
        if place == "signal":
            client.signal(instance, "bill", [kind(5)])
        for today in range(3):
            with serving(define(today)[0]):
                if today:
                    client.signal(instance, "go")
                until(lambda: client.published(instance) == {"turn": today})
        with serving(define(3)[0]):
            client.signal(instance, "go")
            assert client.wait(instance, 20) == [1, 1, 1]


def test_unchanged_code_passes_although_it_has_ignored_a_signal(caplog, monkeypatch):
    with Node() as node:
        client, worker = node.client, clusterd.Worker(node.client)
        define_change(worker, "Case", "Signal", payment(by=(str, ...)), {}, WRAPPERS[0])
        worker.register()
        with serving(worker):
            instance = client.start("Case")
            for mail in {}, SENT, {"paid": {"cents": 5}}:
                client.signal(instance, "mail", mail)
            until(lambda: "which Refund declares" in str(list(client.logs(instance))))
            until(lambda: client.published(instance))
        monkeypatch.setattr(clusterd.Client, "logs", lambda *_: [])  # The log has been lost.
        caplog.clear()
        assert (worker.check(), caplog.text) == ([], "")


@dataclasses.dataclass
class Stamp:
    cents: int = 1

    def __post_init__(self):
        self.tick, self._seen = next(TICKS), True


class Label(pydantic.BaseModel):
    text: str = "fragile"
    _tick: int = pydantic.PrivateAttr(default_factory=lambda: next(TICKS))


@dataclasses.dataclass
class Parcel:
    stamp: Stamp = dataclasses.field(default_factory=Stamp)
    label: Label = dataclasses.field(default_factory=Label)


def test_unchanged_code_passes_although_its_records_have_other_attributes_than_fields(caplog):
    async def post(ctx, parcel: Parcel):
        await ctx.run("pack", Parcel)
        ctx.publish("waits", True)
        await ctx.signal("go")

    with Node() as node:
        worker = clusterd.Worker(node.client)
        worker.workflow(post)
        worker.register()
        with serving(worker):
            for instance in [node.client.start("Post", {"parcel": data}) for data in ({}, {"stamp": {}, "label": {}})]:
                until(lambda: node.client.published(instance))
        assert (worker.check(), caplog.text) == ([], "")


# Debian has no SQLModel. `tools/check values` installs it, and runs this file.
if importlib.util.find_spec("sqlmodel"):
    import sqlmodel

    @pytest.mark.parametrize("is_typed", [True, False])
    def test_check_fails_for_a_new_required_column(is_typed, caplog):
        def worker_with(*columns):
            class Table(sqlmodel.SQLModel, registry=sqlmodel.main.registry()):
                pass

            members = {"__annotations__": dict.fromkeys(["id", *columns], int), "id": sqlmodel.Field(primary_key=True)}
            row = globals()["Row"] = type(Table)("Row", (Table,), {**members, "__module__": __name__}, table=True)

            async def load(ctx):
                await ctx.run("load", lambda: row(id=1), **({"type": row} if is_typed else {}))
                ctx.publish("waits", True)
                await ctx.signal("go")

            worker = clusterd.Worker(node.client)
            worker.workflow("Load")(load)
            return worker

        with Node() as node:
            old = worker_with("unset")
            old.register()
            instance = node.client.start("Load")
            with serving(old):
                until(lambda: node.client.published(instance))
            caplog.clear()
            assert (old.check(), caplog.text) == ([], "")
            assert "lacks the field tenant" in worker_with("unset", "tenant").check()[0].message


@pytest.mark.parametrize("old, sent, new, is_reported", [
    (str, "ab", List[str], True), (str, "no", bool, True), (str, "2030-01-01", datetime.date, True),
    (datetime.date, datetime.date(2030, 1, 1), str, True), (str, "ab", Union[str, int], False),
    (int, 1, float, False), (str, None, str, False), (List[int], (1,), List[int], False),
])
def test_check_fails_if_a_run_has_recorded_another_type_in_a_dataclass(old, sent, new, is_reported):
    def worker_with(hint):
        kind = globals()["Note"] = dataclasses.make_dataclass("Note", [("text", hint)])
        kind.__module__ = __name__

        async def load(ctx):
            await ctx.run("load", lambda: kind(sent))
            ctx.publish("waits", True)
            await ctx.signal("go")

        worker = clusterd.Worker(node.client)
        worker.workflow(load)
        return worker

    with Node() as node:
        node.serve(worker_with(old))
        instance = node.client.start("Load")
        until(lambda: node.client.published(instance))
        assert [".text must be" in each.message for each in worker_with(new).check()] == [True] * is_reported


def test_check_looks_inside_a_root_model(caplog):
    line = pydantic.create_model("Line", off=alias("Off"))
    lines = Dict[str, line]
    with Node() as node:
        worker = clusterd.Worker(node.client)
        kind = pydantic.RootModel[lines]
        define(worker, "Case", "task", kind)
        worker.register()
        node.client.start("Case", {"order": {"tea": {"off": 500}}})
        assert worker.check() == [] and "Line would ignore the recorded member off" in caplog.text


def test_unchanged_code_passes_although_its_validator_refuses_the_value_by_now(caplog):
    class Offer(pydantic.BaseModel, use_enum_values=True):
        state: State
        cents: pydantic.conint(gt=0)
        note: Optional[str]
        check = before(lambda data: data if is_open else int("late"))

    is_open, Offer.__qualname__, globals()["Offer"] = True, "Offer", Offer
    with Node() as node:
        worker = clusterd.Worker(node.client)
        define(worker, "Case", "argument", Offer)
        worker.register()
        instance = node.client.start("Case", {"order": {"state": "open", "cents": 1, "note": None}})
        with serving(worker):
            until(lambda: node.client.published(instance))
        is_open = False
        assert (worker.check(), caplog.text) == ([], "")


@pytest.mark.parametrize("place", ["delayed", "task"])
def test_check_only_warns_of_an_alias_in_arguments_that_no_worker_has_read(place, caplog):
    with Node() as node:
        worker = clusterd.Worker(node.client)
        define(worker, "Case", place, pydantic.create_model("Order", off=alias("Off")))
        worker.register()
        instance = node.client.start("Case", {"order": {"off": 500}})
        text = "Order would ignore the recorded member off, and use a default for off"
        assert worker.check() == [] and text in caplog.text
        with serving(worker):
            if place == "delayed":
                send_go(node.client, instance)
            assert node.client.wait(instance, 60) is False and "warning" not in str(list(node.client.logs(instance)))

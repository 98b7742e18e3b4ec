"""Generates types and values, and edits the types of unfinished instances. typed_values.sh runs this. SEEDS=FIRST-LAST.

There is no third outcome: the function gets the recorded data in its new type, or is refused with the name of the
field. `check` says which. Some values have passed through a TypeScript step first.
"""

import copy
import dataclasses
import datetime
import decimal
import enum
import os
import random
import re
import uuid
from typing import Dict, List, Optional, Union

import clusterd
import pydantic
import pytest
from clusterd.testing import Node
from support import until
from test_check_predicts import serving
from test_typed_values import PATIENCE, typescript_worker

FIRST, LAST = map(int, os.environ.get("SEEDS", "1-1").split("-"))
CASES = 120
LEAVES = {
    int: 7, float: 2.5, str: "2030-01-01", bool: True, bytes: b"abcd", datetime.timedelta: datetime.timedelta(hours=1),
    datetime.date: datetime.date(2030, 1, 1), decimal.Decimal: decimal.Decimal("1.25"), uuid.UUID: uuid.UUID(int=7),
}
PLACES = ["argument", "signal", "call", "typed run", "run", "typescript"]


@dataclasses.dataclass
class Spec:
    """A type together with the one value of it that is sent."""

    kind: object  # A leaf, "enum", "list", "dict", "optional", "union", "dataclass" or "model".
    name: str = ""
    parts: dict = dataclasses.field(default_factory=dict)  # The fields, the alternatives, or the item.
    members: list = dataclasses.field(default_factory=list)
    value: object = None
    has_default: bool = False


def generate(chance, depth, names, kinds=("dataclass", "model", "list", "dict", "optional", "enum", "union")):
    if depth == 0 or (len(kinds) > 2 and chance.random() < 0.5):
        return Spec(kind := chance.choice(list(LEAVES)), value=LEAVES[kind])
    kind = chance.choice(kinds)
    if kind == "enum":
        return Spec(kind, next(names), members=["CHARGE", "REFUND", "VOID"], value="REFUND")
    if kind == "union":  # Both classes have the same fields, and the second is sent.
        sent = generate(chance, 1, names, ["dataclass"])
        return Spec(kind, parts={"other": dataclasses.replace(copy.deepcopy(sent), name=next(names)), "sent": sent})
    if kind in ("list", "dict", "optional"):
        return Spec(kind, parts={"item": generate(chance, depth - 1, names)})
    fields = {next(names).lower(): generate(chance, depth - 1, names) for _ in range(chance.randint(2, 3))}
    return Spec(kind, next(names), fields)


def build(spec):
    """Returns the annotation and the value."""
    if spec.kind in LEAVES:
        return spec.kind, spec.kind(spec.value) if spec.kind is float else spec.value
    parts = {name: build(part) for name, part in spec.parts.items()}
    if spec.kind == "union":
        (other, _), (hint, value) = parts.values()
        return Union[other, hint], value
    if "item" in parts:
        hint, value = parts["item"]
        containers = {"list": (List[hint], [value]), "dict": (Dict[str, hint], {"key": value})}
        return containers.get(spec.kind, (Optional[hint], value))
    defaults = {name: parts[name][1] for name, part in spec.parts.items() if part.has_default}
    if spec.kind == "enum":
        kind = enum.Enum(spec.name, spec.members)
    elif spec.kind == "model":
        fields = {name: (hint, defaults.get(name, ...)) for name, (hint, _) in parts.items()}
        kind = pydantic.create_model(spec.name, **fields)
    else:
        fields = [(key, hint, defaults[key]) if key in defaults else (key, hint) for key, (hint, _) in parts.items()]
        kind = dataclasses.make_dataclass(spec.name, sorted(fields, key=len))
    kind.__module__, globals()[spec.name] = __name__, kind
    if spec.kind == "enum":
        return kind, kind.__members__.get(spec.value)
    fields = {name: value for name, (_, value) in parts.items()}
    return kind, getattr(kind, "model_construct", getattr(kind, "construct", kind))(**fields)


def records_in(spec):
    """The records of which a value was sent."""
    found = [spec] if spec.kind in ("dataclass", "model") else []
    return found + [each for name, part in spec.parts.items() if name != "other" for each in records_in(part)]


def edit(chance, root):
    """Changes the spec. Returns the field that a refusal must name, or None if the data must arrive."""
    record = chance.choice(records_in(root))
    name, field = chance.choice(list(record.parts.items()))
    edits = ["add", "require", "drop", "rename", "optional", "form", "retype", "reorder"]
    edits += {int: ["widen"] * 3, "enum": ["renumber", "rename member"] * 4}.get(field.kind, [])
    chosen = chance.choice(edits)
    if chosen in ("add", "require", "rename"):
        record.parts["added"] = Spec(int, value=3, has_default=chosen != "require")
    if chosen in ("drop", "rename"):
        del record.parts[name]
    elif chosen == "optional":
        record.parts[name] = Spec("optional", parts={"item": field})
    elif chosen == "form":
        record.kind = "model" if record.kind == "dataclass" else "dataclass"
    elif chosen == "reorder":
        record.parts = dict(reversed(record.parts.items()))
    elif chosen == "widen":
        field.kind = float
    elif chosen == "retype":
        while field.kind == "optional":
            field = field.parts["item"]
        kind = chance.choice([each for each in LEAVES if each is not field.kind and (field.kind, each) != (int, float)])
        record.parts[name] = Spec(kind, value=LEAVES[kind])
    elif chosen in ("renumber", "rename member"):
        field.members = ["HOLD", "CHARGE", "REFUND" if chosen == "renumber" else "REPAY", "VOID"]
    return "added" if chosen == "require" else name if chosen in ("rename", "retype", "rename member") else None


def described(value):
    """It shows the class of each part."""
    if isinstance(value, pydantic.BaseModel) or dataclasses.is_dataclass(value):
        return [type(value).__name__, described(clusterd.records.field_values(value))]
    if isinstance(value, dict):
        return {key: described(part) for key, part in value.items()}
    return list(map(described, value)) if isinstance(value, list) else repr(value)


def define(worker, name, place, hint, value):
    async def given(ctx, got):
        ctx.publish("waits", True)
        await ctx.signal("go")
        return described(got)

    def make():
        return value

    async def received(ctx):
        if place == "signal":
            return await given(ctx, await ctx.signal("value", hint))
        if place == "call":
            return await given(ctx, await ctx.call(make))
        if place == "typescript":
            echo = ctx.start("JsEcho", await ctx.signal("value"))
            return await given(ctx, await ctx.wait(await echo.id(), type=hint))
        options = {"type": hint} if place == "typed run" else {}
        return await given(ctx, await ctx.run("make", lambda: value, **options))

    given.__annotations__, make.__annotations__ = {"got": hint}, {"return": hint}
    if place == "call":
        worker.step(f"{name}Make")(make)
    worker.workflow(name)(given if place == "argument" else received)


def has_union(spec):
    return spec.kind == "union" or any(map(has_union, spec.parts.values()))


@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
def test_the_function_gets_the_recorded_data_in_its_new_type_or_is_refused(seed):
    chance, names = random.Random(seed), map("Name{}x".format, range(1 << 20))
    specs = {f"Case{number}": generate(chance, 3, names, ["dataclass", "model"]) for number in range(CASES)}
    # TypeScript passes on bare JSON, which does not tell the classes of a union apart.
    places = {name: chance.choice(PLACES[:-1] if has_union(spec) else PLACES) for name, spec in specs.items()}
    with Node() as node, typescript_worker(node):
        client, ids, sent = node.client, {}, {name: build(spec) for name, spec in specs.items()}
        old, new = clusterd.Worker(client), clusterd.Worker(client)
        for name, place in places.items():
            define(old, name, place, *sent[name])
        old.register()
        for name, place in places.items():
            ids[name] = client.start(name, {"got": sent[name][1]} if place == "argument" else {})
            if place in ("signal", "typescript"):
                client.signal(ids[name], "value", sent[name][1] if place == "signal" else {"value": sent[name][1]})
        with serving(old):
            for name, instance in ids.items():
                until(lambda: client.published(instance) or client.instance(instance)["error"])
                assert client.published(instance), (name, places[name], client.instance(instance)["error"])
        assert old.check() == []

        refused = {name: edit(chance, spec) for name, spec in specs.items()}
        wanted = {name: build(spec) for name, spec in specs.items()}
        for name, place in places.items():
            define(new, name, place, *wanted[name])
        predicted = {each.workflow: each.message for each in new.check()}
        with serving(new):
            for name, instance in ids.items():
                case = name, places[name], predicted.get(name), specs[name]
                if refused[name]:
                    assert re.search(rf"\b{refused[name]}\b", predicted.get(name, "")), case
                client.signal(instance, "go")
                if places[name] == "argument" and name in predicted:  # The cluster also compares the signatures.
                    until(lambda: re.search(f"in version|{refused[name]}", str(client.waiting(instance))))
                elif name in predicted:
                    assert refused[name], case
                    until(lambda: refused[name] in str(client.waiting(instance)))
                else:
                    assert client.wait(instance, PATIENCE) == described(wanted[name][1]), case

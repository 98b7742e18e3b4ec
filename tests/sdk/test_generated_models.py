"""Generated models and dataclasses arrive equal or are refused, and those that release 0.10 has stored read as then.

SEEDS=FIRST-LAST chooses them. It uses the pydantic that is installed, and `tools/check values` runs it with the newest.
"""

import collections
import dataclasses
import datetime
import decimal
import enum
import functools
import gc
import itertools
import os
import random
import uuid
import zoneinfo
from typing import Any, Dict, List, Optional, Set, Tuple, Union

import clusterd
import pydantic
import pytest
from clusterd.json_text import parse_json
from clusterd.legacy import tags
from clusterd.sending import pack_result, unpack_exact
from clusterd.testing import Node
from released_sdk import fate, record, released  # noqa: F401
from support import received

NOON = datetime.datetime(2030, 1, 1, 12)


class Color(enum.Enum):
    RED = "red"
    PAIR = 2


class Size(str, enum.Enum):
    SMALL = "s"


class Corner(enum.Enum):
    TOP = (0, 1)


class Name(str):
    pass


# For each annotation: its ordinary values, and those that may not survive a round trip.
TYPES = [
    (int, [0, -7, 2 ** 62], [2 ** 70, True, 1.0, "1"]),
    (float, [1.5, -0.0, 1e-7, 1e16, 1e300], [3, float("nan"), float("inf")]),
    (str, ["", "é😀", 'a"\\\n\x7f\x1f'], ["\0", "\ud800", " a ", Name("a"), "$unreadable"]),
    (bool, [True, False], [1]),
    (bytes, [b"a"], [b"\xff"]),
    (Optional[str], [None, "a"], [1]),
    (uuid.UUID, [uuid.UUID(int=7)], [str(uuid.UUID(int=7))]),
    (decimal.Decimal, [decimal.Decimal("1.50"), decimal.Decimal("2")],
     [decimal.Decimal("0.12345678901234567890123"), decimal.Decimal("NaN"), decimal.Decimal("sNaN"), 1.5]),
    (datetime.datetime, [NOON, NOON.replace(microsecond=5, tzinfo=datetime.timezone(datetime.timedelta(hours=2)))],
     [NOON.replace(tzinfo=zoneinfo.ZoneInfo("Europe/Vienna")), NOON.replace(fold=1), NOON.date()]),
    (datetime.date, [NOON.date()], [NOON]),
    (datetime.time, [NOON.time()], [NOON.time().replace(tzinfo=zoneinfo.ZoneInfo("Europe/Vienna"))]),
    (datetime.timedelta, [datetime.timedelta(seconds=90)], [datetime.timedelta(days=10 ** 6, microseconds=1)]),
    (Color, list(Color), ["blue"]),
    (Size, [Size.SMALL], ["s"]),
    (pydantic.conint(gt=0), [1], [-1]),
    (Union[int, str], [1, "a"], ["1"]),
    (Any, [None, 1, {"a": [1.5]}], [
        NOON, (1,), {1: 2}, {"$python": 1}, {"$unreadable": ["a"]}, Corner.TOP, Color.RED, object(), float("inf"),
        collections.OrderedDict(a=1), pydantic.SecretStr("a"), [NOON],
    ]),
]
CONFIGS = [
    {"extra": "forbid"}, {"extra": "allow"}, {"use_enum_values": True}, {"alias_generator": str.upper},
    {"str_strip_whitespace": True}, {"ser_json_inf_nan": "strings"}, {"ser_json_timedelta": "float"}, {"strict": True},
]


def validator(function):
    return pydantic.field_validator("a")(function)


def count_text(cls, value):
    return f"{value}!" if isinstance(value, str) else value


def unusual_members(chance):
    members = [
        {"check": validator(lambda cls, value: value)}, {"check": validator(count_text)},
        {"_cache": pydantic.PrivateAttr(0)}, {"get_secret_value": lambda self: id(self)},
    ]
    members.append({"ratio": pydantic.computed_field(property(lambda self: float("inf")), return_type=float)})
    members.append({"write": pydantic.field_serializer("a")(lambda self, value: str(value))})
    return chance.choice(members)


class Generator:
    def __init__(self, seed):
        self.chance, self.seed, self.classes = random.Random(seed), seed, 0
        self.oddness = self.chance.choice([0, 0.03, 0.15])

    def is_odd(self):
        return self.chance.random() < self.oddness

    def type(self, depth):
        """Returns an annotation, and a function that makes a value for it."""
        chance = self.chance
        if depth == 0 or chance.random() < 0.5:
            hint, ordinary, odd = chance.choice(TYPES)
            return hint, lambda: chance.choice(odd if self.is_odd() else ordinary)
        return chance.choice([self.container, self.model, self.model, self.dataclass])(depth - 1)

    def container(self, depth):
        hint, make = self.type(depth)
        if self.is_odd():
            return Set[int], lambda: {1, 2}
        return self.chance.choice([
            (List[hint], lambda: [make() for _ in range(self.chance.randrange(3))]),
            (List[hint], lambda: [make()] * 2),
            (Tuple[hint, ...], lambda: (make(), make())),
            (Dict[str, hint], lambda: {key: make() for key in self.chance.sample("abc", 2)}),
            (Optional[hint], lambda: self.chance.choice([None, make()])),
        ])

    def declare(self, bases, members, **config):
        self.classes += 1
        name = f"Class{self.seed}_{self.classes}"
        metaclass = type(bases[0]) if bases else type
        globals()[name] = metaclass(name, bases, {"__module__": __name__, **members}, **config)
        return globals()[name]

    def fields(self, depth):
        types = {name: self.type(depth) for name in "abc"[:self.chance.randint(1, 3)]}
        return {"__annotations__": {name: hint for name, (hint, _) in types.items()}}, types

    def model(self, depth):
        chance, (members, types) = self.chance, self.fields(depth)
        optional = [name for name in types if chance.random() < 0.4]
        for name in optional:
            factory = functools.partial(next, itertools.repeat(types[name][1]()))
            members[name] = pydantic.Field(default_factory=factory, exclude=self.is_odd() or None)
        members.update(unusual_members(chance) if chance.random() < 0.15 else {})
        kind = self.declare((pydantic.BaseModel,), members, **chance.choice(CONFIGS) if chance.random() < 0.3 else {})
        child = self.declare((kind,), {})

        def make():
            fields = {name: each() for name, (_, each) in types.items()}
            given = {name for name in fields if name not in optional or chance.random() < 0.5}
            model = (child if self.is_odd() else kind).model_construct(given)
            vars(model).clear()
            vars(model).update(reversed(fields.items()) if self.is_odd() else fields)
            if "_cache" in members:
                model._cache = 1
            if self.is_odd():
                chance.choice([vars(model), getattr(model, "model_extra", None) or {}]).update(other=1)
            return model

        return kind, make

    def dataclass(self, depth):
        members, types = self.fields(depth)
        if self.is_odd():
            members["__post_init__"] = lambda self: setattr(self, "a", count_text(None, self.a))
        if self.chance.random() < 0.2:
            members["__slots__"] = tuple(types)
        kind = dataclasses.dataclass(self.declare((), members))

        def make():
            value = kind(**{name: each() for name, (_, each) in types.items()})
            if self.is_odd() and hasattr(value, "__dict__"):
                value.other = 1
            return value

        return kind, make


def generated():
    first, last = map(int, os.environ.get("SEEDS", "1-600").split("-"))
    for seed in range(first, last + 1):
        generator = Generator(seed)
        hint, make = generator.chance.choice([generator.container, generator.model, generator.dataclass])(2)
        yield seed, make(), hint


def describe(value):
    """Like `repr`, but with the class of each part, and with the fields of each model that are set."""
    if isinstance(value, pydantic.BaseModel):
        parts = vars(value), getattr(value, "model_extra", None), sorted(clusterd.records.given_fields(value))
    elif dataclasses.is_dataclass(value):
        parts = getattr(value, "__dict__", None) or [getattr(value, name) for name in value.__slots__],
    elif isinstance(value, (list, tuple, dict)):
        parts = [part for item in value.items() for part in item] if isinstance(value, dict) else value
    else:
        parts = None
    return type(value), ascii(value) if parts is None else list(map(describe, parts))


def plain(value):
    """What must be equal: the classes of records and their fields, and the items of containers."""
    if isinstance(value, pydantic.BaseModel) or dataclasses.is_dataclass(value):
        return type(value), plain(clusterd.records.field_values(value))
    if isinstance(value, dict):
        return {key: plain(part) for key, part in value.items()}
    if isinstance(value, decimal.Decimal) and not value.is_finite():
        return str(value)
    return list(map(plain, value)) if isinstance(value, (list, tuple)) else value


def test_a_value_arrives_equal_or_is_refused(monkeypatch):
    """A model that pydantic has checked must also have the same fate if the SDK walks it instead."""
    arrived, is_restored, verdicts = collections.Counter(), clusterd.writing._is_restored, []

    def noting(model, text):
        verdicts.append(is_restored(model, text))
        return verdicts[-1]

    for seed, value, hint in generated():
        fates = []
        for check in lambda model, text: False, noting:
            monkeypatch.setattr(clusterd.writing, "_is_restored", check)
            fates.append(repr(fate(lambda: pack_result(value, hint))))
        assert fates[0] == fates[1], seed
        exact = fate(lambda: unpack_exact(parse_json(record(clusterd, value)[0]), {}))
        typed = fate(lambda: received(value, hint, hint))
        for way, got in ("exact", exact), ("typed", typed):
            arrived[way, type(got) is not type] += 1
            assert type(got) is type or plain(got) == plain(value), (seed, way)
    assert min(arrived["exact", True], arrived["typed", True]) > arrived.total() // 4
    assert min(verdicts.count(True), verdicts.count(False)) > len(verdicts) // 10


def test_what_the_release_has_stored_is_read_as_before(released):  # noqa: F811
    for seed, value, hint in generated():
        text = fate(lambda: record(released, value)[0])
        if isinstance(text, bytes):
            before = describe(released.values.from_tagged(released.json_text.parse_json(text), {}))
            assert describe(unpack_exact(parse_json(text), {})) == before, seed
        text = fate(lambda: record(released, value, hint)[0])
        if isinstance(text, bytes):
            before = fate(lambda: describe(released.values.from_json(released.json_text.parse_json(text), hint)))
            assert fate(lambda: describe(tags.from_json(parse_json(text), hint))) == before, seed


class Price(pydantic.BaseModel):
    cents: int
    note: Optional[str] = None


@dataclasses.dataclass
class Weight:
    grams: int


@dataclasses.dataclass
class Counted:
    built = 0

    def __post_init__(self):
        Counted.built += 1


@dataclasses.dataclass
class Box[T]:
    content: T


def test_a_sender_reads_a_dataclass_once_unless_its_receiver_may_lack_a_class():
    value, before = Counted(), Counted.built
    pack_result(value, Counted)
    assert Counted.built == before + 1
    with pytest.raises(TypeError, match="content is a Weight; name that class"):
        pack_result(Box(Weight(5)), Box)


def test_a_later_converter_applies(own_converters):
    assert received([Weight(5)]) == [{"grams": 5}] and received({"grams": 5}, Weight) == Weight(5)
    clusterd.register_converter(Weight, lambda weight: weight.grams, Weight)
    assert received([Weight(5)]) == [5] and received(5, Weight) == Weight(5)


@pytest.mark.parametrize("cache", [0, 100])
def test_a_function_gets_its_own_copy_of_a_model_and_a_replay_gets_the_same(cache):
    shared = Price(cents=5)

    async def main(ctx):
        prices = await ctx.run("read", lambda: [shared, shared])
        prices[0].cents += 1
        await ctx.run("later", int)
        return [[each.cents, sorted(clusterd.records.given_fields(each))] for each in prices]

    with Node() as node:
        worker = clusterd.Worker(node.client, cache=cache)
        worker.workflow(main)
        node.serve(worker)
        assert node.client.run("Main", timeout=60) == [[6, ["cents"]], [5, ["cents"]]]
    assert shared.cents == 5


@pytest.mark.parametrize("before, asked, after", [
    (700, ..., 50_000), (700, None, 700), (700, 9000, 9000), (9000, 700, 9000), (0, 9000, 0),
])
def test_a_worker_only_raises_the_threshold_of_the_collector(before, asked, after):
    original = gc.get_threshold()
    gc.set_threshold(before)
    try:
        with Node() as node:
            worker = clusterd.Worker(node.client, **{} if asked is ... else {"gc_threshold": asked})
            worker.task("Threshold")(lambda: gc.get_threshold())
            node.serve(worker)
            assert node.client.run("Threshold", timeout=60) == [after, *original[1:]]
    finally:
        gc.set_threshold(*original)

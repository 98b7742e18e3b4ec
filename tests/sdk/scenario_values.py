"""The workflow Value, which generates a type and a value of it from a seed, and sends that along one route.

It returns descriptions of what was `sent` and what it `got`, or why it was `refused`. A value is `ordinary` if the
manual promises that it arrives, and `tolerable` if it may arrive as the built-in class of the same data.
SCENARIO_VALUES=FIRST-LAST declares the annotated functions that these seeds need.
"""

import collections
import dataclasses
import datetime
import decimal
import enum
import itertools
import os
import pathlib
import random
import uuid
import zoneinfo
from typing import Any, Callable, Generic, NamedTuple, Optional, TypeVar, Union

import clusterd
import pydantic
from scenario_steps import effect, worker

T = TypeVar("T")
ROUTES = ["run", "run", "typed run", "result", "argument", "child"]
NOON = datetime.datetime(2030, 3, 30, 12, 0, 0, 123456)


class Color(enum.Enum):
    RED = "red"
    PAIR = (1, 2)


class Tag(str):
    pass


class Rows(list):
    def __init__(self, items: list[Any], cursor: str) -> None:
        super().__init__(items)
        self.cursor = cursor


@dataclasses.dataclass
class Box(Generic[T]):
    content: T


@dataclasses.dataclass
class Taxed:
    cents: int

    def __post_init__(self) -> None:
        self.cents += self.cents // 5


class Money:
    def __init__(self, cents: int) -> None:
        self.cents = cents


class Login(pydantic.BaseModel):
    password: pydantic.SecretStr


class Aliased(pydantic.BaseModel):
    user_id: int = pydantic.Field(alias="userId")


class Hidden(pydantic.BaseModel):
    note: str = pydantic.Field("", exclude=True)
    _session: int = pydantic.PrivateAttr(0)


def with_session(model: Hidden) -> Hidden:
    model._session = 7
    return model


clusterd.register_converter(Money, lambda money: money.cents, Money)

ORDINARY: list[tuple[Any, list[Any]]] = [
    (int, [0, -7, 2 ** 53 + 1]), (float, [0.1, 2.0, 1e300]), (bool, [True, False]), (str, ["", "é\n😀", "1"]),
    (bytes, [b"", b"\0\xff"]), (decimal.Decimal, [decimal.Decimal("1.10")]), (uuid.UUID, [uuid.UUID(int=5)]),
    (datetime.datetime, [NOON, NOON.replace(tzinfo=datetime.timezone.utc)]), (datetime.date, [NOON.date()]),
    (datetime.timedelta, [datetime.timedelta(days=1, microseconds=1)]), (pathlib.Path, [pathlib.Path("a/b")]),
    (Color, list(Color)), (Aliased, [Aliased(userId=3)]), (Money, [Money(450)]), (set[int], [{3, 1}]),
    (dict[str, int], [{"$python": 1}, {}]), (dict[int, str], [{1: "a"}]),
]
AWKWARD: list[tuple[Any, list[Any]]] = [
    (float, [float("nan"), -0.0]), (int, [True, 10 ** 400]), (str, ["\0", "\ud800"]), (datetime.date, [NOON]),
    (datetime.timedelta, [datetime.timedelta(days=999999, microseconds=1)]), (Taxed, [Taxed(100)]),
    (Login, [Login(password="sesame")]), (Hidden, [Hidden(note="n"), with_session(Hidden())]),
    (list[int], [Rows([1], "next")]),
    (Union[str, datetime.date], [NOON.date()]), (Union[list[int], tuple[int, int]], [(1, 2)]),
]
# These arrive as something that compares equal, which is right for most programs.
TOLERABLE: list[tuple[Any, list[Any]]] = [
    (str, [Tag("a")]), (datetime.datetime, [NOON.replace(tzinfo=zoneinfo.ZoneInfo("Europe/Paris"))]),
    (dict[str, int], [collections.defaultdict(int, a=1), collections.Counter("aab")]),
]


def show(value: Any) -> str:
    """Describes everything about a value that a program can see, without the help of the SDK."""
    members = dict(getattr(value, "__dict__", {}))
    members.update({name: getattr(value, name) for name in getattr(value, "__private_attributes__", ())})
    if isinstance(value, (enum.Enum, uuid.UUID, pathlib.Path)):
        return ascii(value)
    if isinstance(value, dict):
        content = sorted(f"{show(key)}: {show(item)}" for key, item in value.items())
    elif isinstance(value, (list, tuple, set)):
        content = [show(item) for item in (sorted(value) if isinstance(value, set) else value)]
    else:
        content = [] if members else [ascii(value)]
    content += [f"{name}={show(item)}" for name, item in sorted(members.items()) if name != "__orig_class__"]
    return f"{type(value).__name__}({', '.join(content)})"


class Sample:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.names = (f"Type{seed}x{n}" for n in itertools.count())
        self.route = ROUTES[seed % len(ROUTES)]
        self.ordinary, self.tolerable = True, False
        self.hint, self.value = self.generate(self.random.randrange(4))

    def publish(self, kind: Any) -> Any:
        """Makes a class look as if it were defined at the top level of this module."""
        kind.__module__ = __name__
        globals()[kind.__name__] = kind
        return kind

    def generate(self, depth: int) -> tuple[Any, Any]:
        choose = self.random.choice
        if depth == 0:
            [group] = self.random.choices([ORDINARY, AWKWARD, TOLERABLE], [14, 4, 1])
            self.ordinary &= group is ORDINARY
            self.tolerable |= group is TOLERABLE
            hint, values = choose(group)
            return hint, choose(values)
        hint, value = self.generate(depth - 1)
        shape = choose(["list", "dict", "optional", "generic", "tuple", "named", "dataclass", "model", "subclass"])
        if shape in ("list", "dict", "optional", "generic"):
            return {
                "list": (list[hint], [value, value]), "dict": (dict[str, hint], {"key": value}),
                "optional": (Optional[hint], choose([value, value, None])), "generic": (Box[hint], Box(value)),
            }[shape]
        other_hint, other = self.generate(self.random.randrange(depth))
        if shape == "tuple":
            return tuple[hint, other_hint], (value, other)
        if shape == "model":
            return self.model(hint, value)
        fields = [("first", hint), ("second", other_hint)]
        if shape == "subclass":
            self.ordinary = False
            base = self.publish(dataclasses.make_dataclass(next(self.names), fields[:1]))
            derived = self.publish(dataclasses.make_dataclass(next(self.names), fields[1:], bases=(base,)))
            return base, derived(value, other)
        make: Callable[..., Any] = NamedTuple if shape == "named" else dataclasses.make_dataclass
        kind = self.publish(make(next(self.names), fields))
        return kind, kind(value, other)

    def model(self, hint: Any, value: Any) -> tuple[Any, Any]:
        if hint not in (int, str, bool, datetime.date, uuid.UUID, Aliased, Login, Hidden):
            if self.route != "run":  # Elsewhere, Any stands for plain JSON.
                return hint, value
            hint, self.ordinary = Any, False
        kind = self.publish(pydantic.create_model(next(self.names), field=(hint, ...)))
        try:
            return kind, kind(field=value)
        except pydantic.ValidationError:  # Pydantic 2 refuses some values that 1 converts, but a field can hold them.
            assert not self.ordinary
            return kind, kind.model_construct(field=value)


def declare(seed: int) -> Any:
    sample = samples[seed] = Sample(seed)

    def result() -> Any:
        return effect("make", sample.value)

    def argument(value: Any) -> str:
        return effect("receive", show(value))

    async def child(ctx: clusterd.Context) -> Any:
        return sample.value

    result.__annotations__["return"] = child.__annotations__["return"] = sample.hint
    argument.__annotations__["value"] = sample.hint
    if sample.route == "child":
        return worker.workflow(f"Value{seed}")(child)
    if sample.route in ("result", "argument"):
        return worker.step(f"Value{seed}", retries=1, backoff=0.01)(result if sample.route == "result" else argument)
    return result


samples: dict[int, Sample] = {}
FIRST, LAST = map(int, os.environ.get("SCENARIO_VALUES", "1-0").split("-"))
functions = {seed: declare(seed) for seed in range(FIRST, LAST + 1)}


@worker.workflow
async def value(ctx: clusterd.Context, seed: int) -> Any:
    sample, function = samples[seed], functions[seed]
    report = {
        "route": f"{sample.route} of {sample.hint}", "sent": show(sample.value),
        "ordinary": sample.ordinary, "tolerable": sample.tolerable,
    }
    try:
        if sample.route == "argument":
            return {**report, "got": await ctx.call(function, sample.value)}
        if sample.route.endswith("run"):
            got = await ctx.run("make", function, backoff=0.01, type=Any if sample.route == "run" else sample.hint)
        else:
            got = await (ctx.start if sample.route == "child" else ctx.call)(function)
        return {**report, "got": show(got)}
    except (clusterd.StepError, TypeError, ValueError) as error:
        return {**report, "refused": ascii(error)}

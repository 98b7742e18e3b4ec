"""Limits in annotations are enforced, and an annotation is evaluated only when it is needed."""

import dataclasses
import datetime
import enum
import importlib
import inspect
import ipaddress
import subprocess
import sys
import typing
import uuid
from decimal import Decimal
from typing import Annotated, Any, Dict, List, Literal, Optional, TypedDict, Union

import annotated_types
import clusterd
import msgspec
import pydantic
import pydantic.v1
import pytest
from clusterd import limits
from clusterd.definitions import definition_of
from clusterd.json_text import parse_json
from clusterd.sending import unpack
from clusterd.testing import Node, Simulation

Cents = Annotated[int, pydantic.Field(gt=0)]
LIMITED = [
    (Cents, 5, -5), (Optional[Cents], None, 0), (Annotated[Optional[int], pydantic.Field(gt=0)], None, 0),
    (Dict[str, List[Cents]], {"a": [1]}, {"a": [1, -1]}), (Union[Cents, str], "a", -1),
    (Annotated[str, "a note", pydantic.Field(max_length=2, alias="other")], "ab", "abc"),
    (Annotated[List[int], annotated_types.MinLen(1)], [1], []),
    (pydantic.UUID4, str(uuid.uuid4()), str(uuid.UUID(int=7))),
    (pydantic.PositiveInt, 1, 0), (Annotated[str, pydantic.AfterValidator(str.lower)], "a", "A"),
    (Annotated[Optional[int], pydantic.v1.Field(gt=0)], None, 1),  # A limit of pydantic 1 is refused, and not ignored.
    (Annotated[float, msgspec.Meta(le=1)], 1.0, 1.5), (pydantic.DirectoryPath, "/", "/dev/null"),
    (pydantic.StrictBool, True, 1), (pydantic.condecimal(decimal_places=1), "0.1", "0.11"),
]


@dataclasses.dataclass
class Order:
    cents: Cents


class Line(TypedDict):
    cents: Cents


LIMITED += [(Order, {"cents": 1}, {"cents": -5}), (Line, {"cents": 1}, {"cents": -5})]


def as_argument(hint, value):
    async def workflow(ctx, given):
        return "taken"

    workflow.__annotations__ = {"given": hint}
    return Simulation().start(workflow, value).result()


def as_result(hint, value):
    async def workflow(ctx):
        return value

    workflow.__annotations__ = {"return": hint}
    Simulation().start(workflow).result()
    return "taken"


def as_run(hint, value):
    async def workflow(ctx):
        await ctx.run("make", lambda: value, type=hint, retries=0)
        return "taken"

    return Simulation().start(workflow).result()


def as_signal(hint, value):
    async def workflow(ctx):
        await ctx.signal("value", hint, timeout=1)
        return "taken"

    simulation = Simulation()
    simulation.signal("value", value)
    return simulation.start(workflow).result()


@pytest.mark.parametrize("way", [as_argument, as_result, as_run, as_signal])
@pytest.mark.parametrize("hint, good, bad", LIMITED)
def test_no_function_gets_a_value_beyond_a_limit(way, hint, good, bad):
    assert way(hint, good) == "taken"
    with pytest.raises(clusterd.WorkflowError):
        way(hint, bad)


class Card(pydantic.BaseModel):
    kind: Literal["card"] = "card"


class Invoice(pydantic.BaseModel):
    kind: Literal["invoice"] = "invoice"


class Page[T](pydantic.BaseModel):
    items: list[T]


class Shut(TypedDict, closed=True):
    cents: int


class AlsoShut(Shut):
    pass


class Rates[T](TypedDict, extra_items=T):
    name: str


class Prices(Rates[Decimal]):
    pass


@dataclasses.dataclass
class Approval:
    by: str
    cents: int | None = None


class Color(enum.Enum):
    RED = "red"


class Level(enum.IntEnum):
    ADMIN = 1


class Nested(pydantic.BaseModel):
    first: int = pydantic.Field(validation_alias=pydantic.AliasPath("all", 0))


class Embedded(pydantic.BaseModel):
    numbers: pydantic.Json[list[int]]


Payment = Annotated[Card | Invoice, pydantic.Field(discriminator="kind")]
type Paid = Payment
type Batch[T = Decimal] = list[T]
type Swapped[K, V] = dict[V, K]
type Tree[T] = T | list[Tree[T]]
type Pages[T] = list[Page[T]]
type Limited[T] = Annotated[list[T], annotated_types.MaxLen(1)]
type Either[A, B] = A | B
type Row[*Ts] = tuple[*Ts]
Tagged = Annotated[Card, pydantic.Tag("c")] | Annotated[Invoice, pydantic.Tag("i")]
BY_SIZE = pydantic.Discriminator(lambda data: ["c", "i", "neither"][len(data)])
DAY, ONE = datetime.date(2030, 1, 1), Decimal("1.0")
# Each row has an annotation, JSON without types, the value that it stands for, and JSON that is refused.
UNDERSTOOD = [
    (Batch[Decimal], ["1.0"], [ONE], ["a"]), (Batch, ["1.0"], [ONE], ["a"]),
    (Swapped[Decimal, datetime.date], {"2030-01-01": "1.0"}, {DAY: ONE}, {"1.0": "2030-01-01"}),
    (Tree[Decimal], ["1.0", [["1.0"]]], [ONE, [[ONE]]], [["a"]]),
    (Pages[Decimal], [{"items": ["1.0"]}], [Page[Decimal](items=[ONE])], [{"items": ["a"]}]),
    (Limited[Batch[int]], [[1, 2]], [[1, 2]], [[1], [2]]),
    (Either[Card, Invoice] | None, {"kind": "invoice"}, Invoice(), {}),
    (Annotated[Card | Invoice, pydantic.Discriminator("kind")], {"kind": "invoice"}, Invoice(), {"kind": "cash"}),
    (Annotated[Tagged, BY_SIZE], {"other": 1}, Invoice(), {"kind": "card", "other": 1}),
    (Annotated[Tagged, pydantic.Field(discriminator=BY_SIZE)], {}, Card(), {"kind": "card"}),
    (Annotated[Color, pydantic.Field(strict=True), object()], "red", Color.RED, "blue"),
    (frozendict[str, Decimal], {"a": "1.0"}, frozendict(a=ONE), {"a": "b"}),
    (frozendict, {"a": 1}, frozendict(a=1), []),
    (AlsoShut, {"cents": 1}, {"cents": 1}, {"cents": 1, "other": 1}),
    (Prices, {"name": "a", "tea": "1.0"}, {"name": "a", "tea": ONE}, {"name": "a", "tea": "b"}),
    (Approval, {"by": "a", "cents": 1, "other": 1}, Approval("a", 1), {"by": "a", "cent": 1}),
    (list[Approval], [{"by": "a"}], [Approval("a")], [{"by": "a", "cent": 1}]),
    (Level, 1, Level.ADMIN, True), (Literal[1, 2], 1, 1, True), (Literal[True], True, True, 1),
    (Literal[1, True], True, True, False),
    (Nested, {"all": [1]}, Nested(all=[1]), {"all": []}),
    (Embedded, {"numbers": "[1]"}, Embedded(numbers="[1]"), {"numbers": "["}),
]


@pytest.mark.parametrize("hint, data, value, bad", UNDERSTOOD)
def test_an_annotation_is_understood_wholly_also_in_a_replay(hint, data, value, bad):
    async def workflow(ctx, given):
        signal = await ctx.signal("value", hint)
        await ctx.sleep(1)
        typed = await ctx.run("typed", lambda: value, type=hint)
        return repr([given, signal, typed, await ctx.run("exact", lambda: value)])

    workflow.__annotations__ = {"given": hint}
    for sent in data, value:
        simulation = Simulation()
        simulation.signal("value", sent)
        assert simulation.start(workflow, sent).result() == repr([value] * 4)
    for way in as_argument, as_run, as_signal:
        with pytest.raises(clusterd.WorkflowError):
            way(hint, bad)


@pytest.mark.parametrize("hint, data, bad", [
    (pydantic.AwareDatetime, "2030-01-01T00:00:00Z", datetime.datetime(2030, 1, 1)),
    (pydantic.HttpUrl, "https://example.com/", "a"), (list[pydantic.HttpUrl | None], ["https://example.com/"], [1]),
    (ipaddress.IPv4Address, "192.0.2.1", "192.0.2"), (pydantic.JsonValue, {"a": [1, None]}, ONE),
])
def test_pydantic_converts_the_other_types_that_it_knows(hint, data, bad):
    async def workflow(ctx, given):
        signal = await ctx.signal("value", hint)
        await ctx.sleep(1)
        return [given, signal, await ctx.run("typed", lambda: value, type=hint)] == [value] * 3

    workflow.__annotations__, value = {"given": hint}, pydantic.TypeAdapter(hint).validate_python(data)
    for sent in data, value:
        simulation = Simulation()
        simulation.signal("value", sent)
        assert simulation.start(workflow, sent).result()
    with pytest.raises((TypeError, clusterd.WorkflowError), match="the argument given"):
        as_argument(hint, bad)


@pytest.mark.parametrize("item", [
    Card | Invoice, Card | None, Payment, Paid, Either[Card, List[int]], Card | Literal["a", 1] | tuple[int, ...],
])
def test_a_run_keeps_the_type_arguments_of_a_model(item):
    async def workflow(ctx):
        page = await ctx.run("make", lambda: Page[item](items=[Card()]), retries=0)
        await ctx.sleep(1)
        return type(page) is Page[item]

    assert Simulation().start(workflow).result()


@pytest.mark.parametrize("item", [Annotated[int, "nameless"], Annotated[int, "nameless"] | None])
def test_a_run_refuses_a_type_argument_that_a_replay_cannot_find(item):
    async def workflow(ctx):
        await ctx.run("make", lambda: Page[item](items=[]))

    with pytest.raises(clusterd.WorkflowError, match="a replay cannot find the type arguments of Page"):
        Simulation().start(workflow).result()


@pytest.mark.parametrize("data", [{}, {"kind": "cash"}])
def test_a_refusal_names_the_field_that_is_the_discriminator(data):
    with pytest.raises(clusterd.WorkflowError, match="the argument given.* tag.* using.* 'kind'"):
        as_argument(Paid, data)


@pytest.mark.parametrize("number", ["1e400", "-1e400", "1e" + "9" * 30])
def test_a_float_refuses_a_number_beyond_its_range(number):
    with pytest.raises(TypeError, match=r"it\[1\] must be float"):
        unpack(parse_json(f"[0.5, {number}]"), None, list[float], "it")


def test_a_parameter_of_the_type_any_keeps_the_built_in_types():
    def describe(kept: Any, bare) -> str:
        return repr([kept, bare])

    async def workflow(ctx, kept: Any, bare):
        return [await ctx.call(describe, ONE, ONE), describe(kept, bare)]

    assert Simulation().start(workflow, ONE, ONE).result() == [repr([ONE, "1.0"])] * 2


def test_a_replay_gets_what_a_first_delivery_without_a_record_has_given(monkeypatch):
    async def workflow(ctx, amount: Any, level: Literal[1]):
        await ctx.signal("go")
        return repr([amount, level])

    with Simulation() as simulation:
        with monkeypatch.context() as earlier:
            earlier.setattr(limits, "are_enforced", lambda: False)
            instance = simulation.start(workflow, ONE, True)
            simulation.advance(1)
        instance.signal("go")
        assert instance.result() == repr(["1.0", 1])


@pytest.mark.parametrize("extra", ["ignore", "forbid"])
def test_a_dataclass_inside_a_model_follows_the_rule_of_the_model(extra):
    class Order(pydantic.BaseModel, extra=extra):
        approval: Approval

    async def workflow(ctx, order: Order):
        return [order.approval.cents, (await ctx.signal("order", Order)).approval.cents]

    simulation, data = Simulation(), {"approval": {"by": "a", "cent": 1}}
    simulation.signal("order", data)
    instance = simulation.start(workflow, data)
    if extra == "forbid":
        with pytest.raises(clusterd.WorkflowError, match=r"approval\.cent\b"):
            instance.result()
    else:
        assert instance.result() == [None, None] and "warning" not in instance.log


@pytest.mark.parametrize("hint", [
    Row[int], Batch[range], Rates[range], Annotated[int | str, pydantic.Field(union_mode="left_to_right")],
])
def test_an_annotation_that_no_value_could_pass_is_refused_when_it_is_declared(hint):
    def task(given):
        pass

    task.__annotations__ = {"given": hint}
    with pytest.raises(TypeError, match="cannot declare the parameter given"):
        definition_of(task, "step").declaration()


def test_a_node_leaves_the_other_members_of_a_value_to_the_worker():
    with Node() as node:
        worker = clusterd.Worker(node.client)

        @worker.workflow
        async def refund(ctx, prices: Prices) -> str:
            return repr([prices["tea"], await ctx.signal("approve", Approval)])

        node.serve(worker)
        instance = node.client.start("Refund", {"prices": {"name": "a", "tea": "1.0"}})
        for name in "cent", "cents":
            node.client.signal(instance, "approve", {"by": "a", name: 500})
        assert node.client.wait(instance, 60) == repr([ONE, Approval("a", 500)])


LAZY = """
import clusterd
from clusterd.sending import unpack_exact
from clusterd.testing import Simulation
lazy from decimal import Decimal
lazy from graph import Edge
lazy import shapes

async def main(ctx: OnlyForTypeCheckers, amounts: list[Decimal]) -> str:
    return repr(amounts)

for name in "graph:Edge", "shapes:Edge", "moved:Edge":
    types = [{"is": "record", "class": name, "members": {}}]
    print(type(unpack_exact({"$python": "clusterd:Typed", "value": {}, "types": types}, globals())).__module__)
print(Simulation().start(main, ["1.0"]).result())
"""


def test_a_class_that_is_imported_lazily_is_found(tmp_path):
    for name in "graph", "shapes":
        (tmp_path / f"{name}.py").write_text("import dataclasses\n@dataclasses.dataclass\nclass Edge: pass")
    printed = subprocess.check_output([sys.executable, "-Bc", LAZY], text=True, cwd=tmp_path)
    assert printed.split() == ["graph", "shapes", "graph", "[Decimal('1.0')]"]


def test_a_task_fails_without_a_retry_and_names_the_limit():
    with Node() as node:
        worker, taken = clusterd.Worker(node.client), []

        @worker.task
        def pay(cents: Cents) -> Cents:
            taken.append(cents)
            return cents - 10

        node.serve(worker)
        assert node.client.run(pay, 15) == 5
        for cents, where in (-5, "the argument cents"), (5, "the result"):
            with pytest.raises(clusterd.WorkflowError, match=f"{where} does not pass the limit .* greater than 0"):
                node.client.run(pay, cents)
        assert taken == [15, 5]


def test_a_function_that_has_received_such_a_value_replays(monkeypatch):
    async def workflow(ctx, order: Order) -> int:
        tip = await ctx.signal("tip", Cents)
        return order.cents + tip + await ctx.signal("more", Cents)

    with Simulation() as simulation:
        with monkeypatch.context() as earlier:
            earlier.setattr(limits, "check", lambda *_: None)
            instance = simulation.start(workflow, Order(-5))
            instance.signal("tip", -1)
            simulation.advance(1)
        instance.signal("more", -100)
        instance.signal("more", 10)
        assert instance.result() == 4


def test_the_annotation_of_the_context_is_never_evaluated():
    async def workflow(ctx: "Missing", order: "Order") -> int:  # noqa: F821
        return order.cents

    assert definition_of(workflow, "workflow").hints == {"order": Order, "return": int}


LATER = """
import dataclasses
from clusterd import Worker
from clusterd.testing import Simulation

worker = Worker()

@worker.step
def count(order: Order) -> int:
    return order.cents

@worker.workflow
async def main(ctx: OnlyForTypeCheckers, order: Order) -> int:
    def double() -> AlsoMissing:
        return 2 * order.cents
    return await ctx.call(count, order) + await ctx.run("double", double)

@dataclasses.dataclass
class Order:
    cents: int

print(Simulation().start(main, Order(5)).result())
"""


@pytest.mark.parametrize("first_line", ["", "from __future__ import annotations"])
def test_an_annotation_may_name_a_class_further_down(first_line):
    assert subprocess.check_output([sys.executable, "-c", first_line + LATER], text=True) == "15\n"


def test_the_public_annotations_of_the_sdk_can_be_evaluated():
    """inspect.signature evaluates them, and frameworks call it on the classes and methods that a program gives them."""
    for module in clusterd, *map(importlib.import_module, ["clusterd.postgres", "clusterd.testing"]):
        for value in [getattr(module, name) for name in module.__all__]:
            for function in filter(inspect.isfunction, [value, *dict(inspect.getmembers(value)).values()]):
                for each in function, *typing.get_overloads(function):
                    inspect.signature(each)
            for kind in getattr(value, "__mro__", ()):
                inspect.get_annotations(kind)

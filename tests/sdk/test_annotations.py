"""Limits in annotations are enforced, and an annotation is evaluated only when it is needed."""

import dataclasses
import datetime
import enum
import importlib
import inspect
import subprocess
import sys
import typing
import uuid
from decimal import Decimal
from typing import Annotated, Dict, List, Literal, Optional, TypedDict, Union

import annotated_types
import clusterd
import msgspec
import pydantic
import pydantic.v1
import pytest
from clusterd import limits
from clusterd.definitions import definition_of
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
    Row[int], Batch[complex], Rates[complex], Annotated[int | str, pydantic.Field(union_mode="left_to_right")],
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

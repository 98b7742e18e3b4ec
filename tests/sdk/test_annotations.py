"""Limits in annotations are enforced, and an annotation is evaluated only when it is needed."""

import dataclasses
import importlib
import importlib.util
import inspect
import subprocess
import sys
import typing
import uuid
from typing import Annotated, Dict, List, Optional, TypedDict, Union

import annotated_types
import clusterd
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
]
if importlib.util.find_spec("msgspec"):
    LIMITED.append((Annotated[float, importlib.import_module("msgspec").Meta(le=1)], 1.0, 1.5))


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

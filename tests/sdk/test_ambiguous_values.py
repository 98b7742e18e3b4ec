"""A signal or a request that fits several classes of a union equally is refused."""

import dataclasses
import enum
from typing import Dict, List, Literal, Optional, Union

import pydantic
import pytest
from clusterd import differences
from clusterd.testing import Simulation


@dataclasses.dataclass
class Deposit:
    cents: int


@dataclasses.dataclass
class Withdraw:
    cents: int


@dataclasses.dataclass
class Transfer:
    cents: int
    to: str = "savings"


class Credit(pydantic.BaseModel):
    cents: int


class Debit(pydantic.BaseModel):
    cents: int


class Batch(pydantic.BaseModel):
    changes: List[Union[Credit, Debit]]


class Opened(pydantic.BaseModel):
    kind: Literal["opened"] = "opened"


class Closed(pydantic.BaseModel):
    kind: Literal["closed"] = "closed"


Size, Rank = enum.Enum("Size", "SMALL"), enum.Enum("Rank", "FIRST")


def outcome_of(hint, value, wait="signal"):
    async def account(ctx):
        try:
            await getattr(ctx, wait)("change", hint, timeout=1)
        except TimeoutError:
            return "skipped"
        return "received"

    test = Simulation()
    test.signal("change", value)
    instance = test.start(account)
    return instance.result(), instance.log


@pytest.mark.parametrize("wait", ["signal", "request"])
@pytest.mark.parametrize("hint, value, text", [
    (Union[Deposit, Withdraw], Withdraw(30), "change fits Deposit and Withdraw equally"),
    (Dict[str, Union[Deposit, Withdraw, None]], {"a": Withdraw(30)}, "change['a'] fits Deposit and Withdraw"),
    (Optional[Batch], {"changes": [{"cents": 30}]}, "change.changes[0] fits Credit and Debit"),
    (Union[Opened, Closed], {}, "fits Opened and Closed"),
    (Union[Size, Rank], Rank.FIRST, "fits Size and Rank"),
])
def test_the_refusal_names_the_alternatives_and_the_remedy(hint, value, text, wait):
    result, log = outcome_of(hint, value, wait)
    assert result == "skipped" and text in log and "give each class a Literal field" in log


@pytest.mark.parametrize("hint, value", [
    (Union[Deposit, Transfer], Transfer(30)), (Union[Transfer, Deposit], Deposit(30)),
    (Union[Opened, Closed], Closed()), (Optional[Deposit], Deposit(30)), (Union[Deposit, dict], Deposit(30)),
    (Union[int, float], 1), (Union[List[Deposit], List[Withdraw]], []),
])
def test_a_value_that_fits_one_class_best_is_received(hint, value):
    assert outcome_of(hint, value) == ("received", "")


def test_a_function_that_has_received_the_first_class_replays(monkeypatch):
    async def account(ctx):
        change = await ctx.signal("change", Union[Deposit, Withdraw])
        await ctx.signal("close")
        return type(change).__name__

    with Simulation() as simulation:
        with monkeypatch.context() as earlier:
            earlier.setattr(differences, "ambiguity", lambda *_: "")
            instance = simulation.start(account)
            instance.signal("change", Deposit(30))
            simulation.advance(1)
        instance.signal("close")
        assert instance.result() == "Deposit"

"""A union gets the class that was sent, and JSON that fits several of its classes equally is refused."""

import dataclasses
import enum
from typing import Dict, List, Literal, Optional, Union

import pydantic
import pytest
from clusterd.testing import Simulation
from support import Journal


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
            got = await getattr(ctx, wait)("change", hint, timeout=1)
        except TimeoutError:
            return "skipped"
        return repr(got)

    test = Simulation()
    test.signal("change", value)
    instance = test.start(account)
    return instance.result(), instance.log


@pytest.mark.parametrize("wait", ["signal", "request"])
@pytest.mark.parametrize("hint, value, text", [
    (Union[Deposit, Withdraw], {"cents": 30}, "change fits Deposit and Withdraw equally"),
    (Dict[str, Union[Deposit, Withdraw, None]], {"a": {"cents": 30}}, "change['a'] fits Deposit and Withdraw"),
    (Optional[Batch], {"changes": [{"cents": 30}]}, "change.changes[0] fits Credit and Debit"),
    (Union[Opened, Closed], {}, "fits Opened and Closed"),
    (Union[Size, Rank], 1, "fits Size and Rank"),
])
def test_the_refusal_names_the_alternatives_and_the_remedy(hint, value, text, wait):
    result, log = outcome_of(hint, value, wait)
    assert result == "skipped" and text in log and "give each class a Literal field" in log


@pytest.mark.parametrize("hint, value", [
    (Union[Deposit, Withdraw], Withdraw(30)), (Dict[str, Union[Deposit, Withdraw, None]], {"a": Withdraw(30)}),
    (Union[Size, Rank], Rank.FIRST), (List[Union[Credit, Debit]], [Debit(cents=30), Credit(cents=1)]),
    (Union[Deposit, Transfer], Transfer(30)), (Union[Transfer, Deposit], Deposit(30)),
    (Union[Opened, Closed], Closed()), (Optional[Deposit], Deposit(30)), (Union[Deposit, dict], Deposit(30)),
    (Union[int, float], 1), (Union[List[Deposit], List[Withdraw]], []),
])
def test_a_value_arrives_as_its_class(hint, value):
    assert outcome_of(hint, value) == (repr(value), "")


def test_json_arrives_as_the_only_class_that_it_fits():
    assert outcome_of(Union[Deposit, Transfer], {"cents": 30, "to": "bank"}) == (repr(Transfer(30, "bank")), "")
    assert outcome_of(Union[Opened, Closed], {"kind": "closed"}) == (repr(Closed()), "")


def test_another_class_with_the_same_fields_is_not_taken_for_an_alternative():
    result, log = outcome_of(Union[Deposit, Transfer], Withdraw(30))
    assert result == "skipped" and "but is the Withdraw" in log


def test_a_function_that_has_received_the_first_class_replays():
    async def account(ctx):
        change = await ctx.signal("change", Union[Deposit, Withdraw])
        await ctx.signal("close")
        return type(change).__name__

    journal = Journal().operation("signal", "change").result(1, {"cents": 30}).operation("signal", "close").result(2)
    assert journal.replay(account)[0]["value"] == "Deposit"

"""A signal or a request that fits several classes of a union equally gets a warning."""

import dataclasses
import enum
from typing import Dict, List, Literal, Optional, Union

import pydantic
import pytest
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


def log_of(hint, value, wait="signal"):
    async def account(ctx):
        await getattr(ctx, wait)("change", hint)

    test = Simulation()
    test.signal("change", value)
    instance = test.start(account)
    instance.result()
    return instance.log


@pytest.mark.parametrize("wait", ["signal", "request"])
@pytest.mark.parametrize("hint, value, text", [
    (Union[Deposit, Withdraw], Withdraw(30), "change fits Deposit and Withdraw equally, and was read as Deposit"),
    (Dict[str, Union[Deposit, Withdraw, None]], {"a": Withdraw(30)}, "change['a'] fits Deposit and Withdraw"),
    (Optional[Batch], {"changes": [{"cents": 30}]}, "change.changes[0] fits Credit and Debit"),
    (Union[Opened, Closed], {}, "fits Opened and Closed"),
    (Union[Size, Rank], Rank.FIRST, "fits Size and Rank"),
])
def test_the_warning_names_the_alternatives_and_the_remedy(hint, value, text, wait):
    log = log_of(hint, value, wait)
    assert text in log and "give each class a Literal field" in log


@pytest.mark.parametrize("hint, value", [
    (Union[Deposit, Transfer], Transfer(30)), (Union[Transfer, Deposit], Deposit(30)),
    (Union[Opened, Closed], Closed()), (Optional[Deposit], Deposit(30)), (Union[Deposit, dict], Deposit(30)),
    (Union[int, float], 1), (Union[List[Deposit], List[Withdraw]], []),
])
def test_a_value_that_fits_one_class_best_gets_no_warning(hint, value):
    assert log_of(hint, value) == ""

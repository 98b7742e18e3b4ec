"""A function catches the error of a step by its class."""

import pickle
import sys
from typing import Any

import clusterd
import pytest
from clusterd.failures import step_error
from clusterd.testing import Simulation


class BookingError(clusterd.NonRetryableError):
    pass


class SoldOut(BookingError):
    def __init__(self, hotel: str, rooms: int) -> None:
        super().__init__(details={"hotel": hotel})
        self.rooms = rooms

    def __str__(self) -> str:
        return f"{self.rooms} rooms"


class Declined(ValueError):
    def __init__(self, card: str, code: int) -> None:
        super().__init__(f"{card}: {code}")


class Expired(Declined, clusterd.RetryableError):
    pass


class SlowBank(TimeoutError):
    pass


KINDS = [
    SoldOut, BookingError, clusterd.NonRetryableError, Expired, Declined, SlowBank, clusterd.StepError, TimeoutError,
    ValueError, clusterd.RetryableError,
]


def matches(error: BaseException) -> list[str]:
    return [kind.__name__ for kind in KINDS if isinstance(error, kind)]


@pytest.mark.parametrize("raised, expected", [
    (SoldOut("Ritz", 0), ["SoldOut", "BookingError", "NonRetryableError", "StepError"]),
    (BookingError(), ["BookingError", "NonRetryableError", "StepError"]),
    (TimeoutError(), ["StepError"]),
    (Declined("visa", 5), ["Declined", "StepError"]),
    (Expired("visa", 5), ["Expired", "Declined", "StepError"]),
    (SlowBank(110, "timed out"), ["SlowBank", "StepError"]),
    (type("SoldOut", (Exception,), {})(), ["StepError"]),
    (type("SoldOut", (clusterd.NonRetryableError,), {"__module__": "other"})(), ["NonRetryableError", "StepError"]),
])
def test_the_classes_that_match(raised: Exception, expected: list[str]) -> None:
    def book() -> None:
        raise raised

    async def workflow(ctx: Any) -> Any:
        try:
            await ctx.run("book", book, retries=0)
        except Exception as error:
            return matches(error)

    assert Simulation().run(workflow) == expected


def test_the_error_stays_a_step_error() -> None:
    def book() -> None:
        raise SoldOut("Ritz", 0)

    async def workflow(ctx: Any) -> Any:
        try:
            await ctx.run("book", book)
        except SoldOut as error:
            assert isinstance(error, clusterd.StepError) and error.traceback.endswith("0 rooms\n")
            return str(pickle.loads(pickle.dumps(error))), str(error), error.details

    assert Simulation().run(workflow) == [*["book failed: SoldOut: 0 rooms"] * 2, {"hotel": "Ritz"}]


def test_what_other_programs_and_releases_have_recorded() -> None:
    def recorded(traceback: str) -> list[str]:
        return matches(step_error("book", {"type": "BookingError", "message": "", "traceback": traceback}, None))

    line = "at book\nNot retried, as an instance of: "
    assert recorded("at book") == ["StepError"]
    assert recorded(line + "BookingError NonRetryableError") == ["BookingError", "NonRetryableError", "StepError"]
    assert recorded(line + "this.Unknown NonRetryableError") == ["NonRetryableError", "StepError"]
    assert recorded("at book\nRaised as an instance of: Declined TimeoutError") == ["Declined", "StepError"]
    assert "this" not in sys.modules

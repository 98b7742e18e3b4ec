"""Tells the cluster what a retry of a failed function must repeat, and whether operations have handled the failure.

An operation handles an error if an `except` or `finally` block issues it for that error, or if it cleans up a task that
the failure has cancelled. Other operations after the failure are parallel to it, and a retry keeps them.
"""

from __future__ import annotations

import dis
from typing import Any, Iterator

from .closing import source_of
from .errors import leaves
from .loop import HANDLED

FAILED_AT = "_clusterd_failed_at"
RAISE = dis.opmap["RAISE_VARARGS"]


def _endings(error: BaseException | None, seen: set[int]) -> Iterator[BaseException]:
    """The error and those that it stands for. One that was merely being handled at the time is not among them."""
    if error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        if not hasattr(error, FAILED_AT):
            for each in error.__cause__, *leaves(error):
                yield from _endings(each, seen)


def _was_raised_again(error: BaseException) -> bool:
    """Code that has held the error of an operation as a value may have handled it outside any `except` block."""
    entry = error.__traceback__
    while entry and entry.tb_frame.f_code.co_code[entry.tb_lasti] != RAISE:
        entry = entry.tb_next
    return entry is not None


class Aftermath:
    """What a function has done since its first failed operation, as pairs of an outcome's position and a ref."""

    def __init__(self) -> None:
        self.cancels: list[tuple[int, int]] = []
        self.clean_ups: list[tuple[int, int]] = []


def members(error: BaseException, aftermath: Aftermath | None, settled: int) -> dict[str, Any]:
    """Returns `compensated`, `failures` and `handlers` for the command `fail`."""
    failures: set[int] = set()
    handlers: set[int] = set()
    compensated = False
    for each in _endings(error, set()):
        handlers.update(getattr(each, HANDLED, ()))
        if aftermath and (failed_at := getattr(each, FAILED_AT, 0)):
            cancelled = [ref for seq, ref in aftermath.cancels if seq == failed_at]
            failures.update([source_of(each)[1], *cancelled])
            handlers.update(ref for seq, ref in aftermath.clean_ups if cancelled and seq >= failed_at)
            compensated = compensated or (failed_at <= settled and _was_raised_again(each))
    return {"compensated": compensated or bool(handlers), "failures": sorted(failures), "handlers": sorted(handlers)}

"""Tells the cluster what a retry of a failed function must repeat, and whether operations have handled the failure.

An operation handles an error if an `except` or `finally` block issues it for that error, or if it cleans up a task that
the failure has cancelled. Other operations after the failure are parallel to it, and a retry keeps them.
"""

import dis
from typing import Any, Iterator

from .errors import leaves
from .loop import HANDLED
lazy from .operations import Operation

FAILED_AT = "_clusterd_failed_at"
IN_CLEAN_UP = "_clusterd_in_clean_up"
SOURCE = "_clusterd_source"
RAISE = dis.opmap["RAISE_VARARGS"]


def source_of(error: BaseException) -> tuple[str, int]:
    """The kind and the ref of the operation that has failed with this error, also after a task has passed it on."""
    return getattr(error, SOURCE, ("", 0))


def _endings(error: BaseException | None, seen: set[int]) -> Iterator[BaseException]:
    """The error and those that it stands for. One that was merely being handled at the time is not among them."""
    if error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        if not hasattr(error, FAILED_AT):
            for each in error.__cause__, *leaves(error):
                yield from _endings(each, seen)


def _raises(error: BaseException) -> list[bool]:
    """For each entry of the traceback, the innermost last, whether it is at a `raise` statement."""
    found, entry = [], error.__traceback__
    while entry:
        found.append(entry.tb_frame.f_code.co_code[entry.tb_lasti] == RAISE)
        entry = entry.tb_next
    return found


class Aftermath:
    """What a function has done since its first failed operation, as pairs of an outcome's position and a ref."""

    def __init__(self) -> None:
        self.cancels: list[tuple[int, int]] = []
        self.clean_ups: list[tuple[int, int]] = []
        self.last_failure = 0, 0  # Only the failure of a step or a child counts.

    def note_failure(self, error: BaseException, operation: Operation[Any], seq: int) -> None:
        kind = "detached" if operation.op == "start" and not operation.works else operation.op
        vars(error).update({SOURCE: (kind, operation.ref), FAILED_AT: seq, IN_CLEAN_UP: operation.cleans_up})
        if operation.works:
            self.last_failure = seq, operation.ref


def members(error: BaseException, aftermath: Aftermath | None, settled: int) -> dict[str, Any]:
    """Returns `compensated`, `failures`, `handlers` and `caught` for the command `fail`."""
    failures: set[int] = set()
    handlers: set[int] = set()
    compensated = False
    for each in _endings(error, set()):
        handlers.update(getattr(each, HANDLED, ()))
        if aftermath and (failed_at := getattr(each, FAILED_AT, 0)):
            cancelled = [ref for seq, ref in aftermath.cancels if seq == failed_at]
            failures.update([source_of(each)[1], *cancelled])
            handlers.update(ref for seq, ref in aftermath.clean_ups if cancelled and seq >= failed_at)
            # Code that has held the error as a value may have handled it outside any `except` block.
            compensated = compensated or (failed_at <= settled and any(_raises(each)))
    found = {"compensated": compensated or bool(handlers), "failures": sorted(failures), "handlers": sorted(handlers)}
    if aftermath and not failures and 0 < aftermath.last_failure[0] <= settled and any(_raises(error)[-1:]):
        found["caught"] = aftermath.last_failure[1]
    return found

"""Warns in an instance's log about mistakes of its function that would otherwise go unnoticed."""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING, Any

from .asyncio_private import may_be_awaited
from .loop import is_unnoticed
from .operations import Operation

if TYPE_CHECKING:
    from .execution import Execution

FAILURES_KEPT = 100


class Mistakes:
    def __init__(self, execution: Execution) -> None:
        self.outlasting: list[Operation[Any]] = []  # The work that was open at the cancellation.
        self._execution: Execution = weakref.proxy(execution)
        self._open = execution.open
        self._failed: list[Operation[Any]] = []

    def _warn(self, text: str) -> None:
        self._execution.warn(text)

    def note_failure(self, operation: Operation[Any]) -> None:
        self._failed = [each for each in self._failed[-FAILURES_KEPT:] if is_unnoticed(each)] + [operation]

    def report_assignments(self, run: Operation[Any]) -> None:
        for name, _ in run.capture.assigned.values():
            self._warn(f"the step {run.name} assigns the variable {name}, so it shares it with the function, and a "
                       "replay, which skips the step, loses the assignment; return the value instead")

    def report_outlasting(self, first_ref: int) -> None:
        """As in any asyncio program, a cancellation reaches only what is awaited. The function may need the rest."""
        self.outlasting = [each for each in self.outlasting if not each.done()]
        for ref in range(first_ref, self._execution.next_ref) if self.outlasting else ():
            if ref in self._open and self._open[ref].works:
                self._warn(f"{self._open[ref].name} began while {self.outlasting[0].name} is still open, because a "
                           "cancellation stops only what the function awaits directly; cancel or await that operation "
                           "or its task before the clean-up, or use gather or TaskGroup")

    def warn_of_signal(self, name: str) -> None:
        self._warn(f"the signal {name} was taken by a wait or task that was then cancelled or lost a race, so it is no "
                   "longer queued; keep the wait and read its result, or give ctx.race the wait itself")

    def report_operations(self, returns: bool) -> None:
        for operation in self._failed:
            if is_unnoticed(operation):
                self._warn(f"nothing awaited {operation.name}, and {operation.exception()}")
        for operation in self._open.values():
            if operation.cleans_up:
                self._warn(f"the end of the function cut off the clean-up at {operation.name}; await a cancelled task "
                           "before the end, as TaskGroup, wait_for and gather(..., return_exceptions=True) do")
            elif returns and operation.op in ("run", "call") and not may_be_awaited(operation):
                self._warn(f"the function ended without awaiting the step {operation.name}, which is cancelled")

"""Warns in an instance's log about mistakes of its function that would otherwise go unnoticed."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .execution import Execution


def warn_of_signal(execution: Execution, name: str) -> None:
    execution.warn(f"the signal {name} was taken by a wait or task that was then cancelled or lost a race, so it is no "
                   "longer queued; keep the wait and read its result, or give ctx.race the wait itself")


def report_clean_ups(execution: Execution) -> None:
    for operation in execution.open.values():
        if operation.cleans_up:
            execution.warn(f"the end of the function cut off the clean-up at {operation.name}; await a cancelled task "
                           "before the end, as TaskGroup, wait_for and gather(..., return_exceptions=True) do")

"""Holds back the end of a function until the work that it has begun has ended.

After a return, the function's other tasks go on until none has a step open, but no signal or timer wakes them. A
cancellation waits in the same way for the clean-up, and a failure for the open steps of handlers. A restart has fixed
its arguments, so a task that begins further work fails the instance. So does a failure that no code has seen.
"""

import asyncio
from typing import Any, Mapping

from . import failures, retrying
from .asyncio_private import peek_exception
from .errors import SignalTimeout, describe
from .loop import is_in_loser, note_handling
lazy from .execution import Execution
lazy from .operations import Operation

EFFECTS = ("run", "call", "start", "send", "ask")
AWAITED = ("run", "call", "send", "identify")
WAITS = ("signal", "sleep")
TOO_LATE = "a task reached {} after ctx.restart, so that did not run; await or cancel the task before the restart"


class Closing:
    """`op`, `members` and `text` are the final command, as for `Execution.end`. A failure has an `error` instead."""

    def __init__(
        self, execution: Execution, op: str, members: Mapping[str, Any], text: bytes = b"",
        error: BaseException | None = None,
    ) -> None:
        self.op, self._members, self._text, self._error = op, members, text, error
        self._next_ref = 0  # It has looked at the operations before this one.
        self._awaited: list[int] = []
        self._checks: dict[int, Operation[Any]] = {}

    def admits(self, execution: Execution, operation: Operation[Any]) -> bool:
        """Whether an operation may still begin."""
        if operation.op in ("changed", "identify"):
            return True
        if self.op == "fail" or operation.op in WAITS:
            return False
        if operation.cleans_up:
            return True
        if self.op == "cancelled" or is_in_loser(asyncio.current_task()):
            return False
        if self.op == "restart" and operation.op in EFFECTS:
            self._error = self._error or RuntimeError(TOO_LATE.format(operation.name))
        return self.op == "return"

    def _waits_for(self, operation: Operation[Any]) -> bool:
        # The journal of a fork has the steps that its origin's end has cancelled.
        if operation.recorded.get("cancelled"):
            return False
        is_wanted = {"fail": operation.handles, "cancelled": operation.cleans_up}.get(self.op, True)
        return is_wanted and operation.op in AWAITED

    def _check_detached(self, execution: Execution, refs: set[int]) -> None:
        """The outcome of a start is that of its child. Only `identify` tells whether the cluster has made one."""
        for ref in sorted(refs - self._checks.keys()) if self.op != "fail" else ():
            self._checks[ref] = check = execution.issue("identify", "identify", {"child": ref})
            check.dismissed = True
            self._awaited.append(check.ref)

    def end_if_due(self, execution: Execution) -> None:
        """Call it whenever the function is idle."""
        refs = range(self._next_ref, execution.next_ref) if self._next_ref else list(execution.open)
        new = [execution.open[ref] for ref in refs if ref in execution.open]
        detached = {each.ref for each in new if each.op == "start" and not each.works}
        if not self._next_ref:
            sources = map(retrying.source_of, execution.loop.unseen_errors())
            detached.update(ref for kind, ref in sources if kind == "detached")
        self._awaited += [each.ref for each in new if self._waits_for(each)]
        self._check_detached(execution, detached)
        self._next_ref = execution.next_ref
        while self._awaited and self._awaited[-1] not in execution.open:
            self._awaited.pop()
        if not self._awaited:
            self._end(execution)

    def interrupt(self, execution: Execution) -> Closing:
        """Returns what replaces it when the instance is cancelled after the function has ended."""
        if self.op == "fail":
            self._end(execution)
        return Closing(execution, "cancelled", {})

    def _end(self, execution: Execution) -> None:
        if self._error:
            return execution.fail(self._error)
        refused_sends = set()
        for error in execution.loop.unseen_errors():
            kind, ref = retrying.source_of(error)
            if kind == "send":
                refused_sends.add(ref)
            elif kind == "detached":
                if ref in self._checks and peek_exception(self._checks[ref]):
                    return execution.fail(error)
            elif self.op == "cancelled" and not getattr(error, retrying.IN_CLEAN_UP, False):
                continue  # The cancellation may have kept the function from awaiting it.
            elif ref not in execution.stopped and not isinstance(error, SignalTimeout):
                return execution.fail(error)
        for ref in sorted(refused_sends):  # The cluster reports their signals as unhandled.
            execution.tell("cancel", {"ref": ref})
        for each in execution.open.values():
            if each.op == "start" and each.works and self._abandons(execution, each):
                execution.tell("cancel", {"ref": each.ref, "dropped": True})
        execution.end(self.op, self._members, self._text)

    def _abandons(self, execution: Execution, child: Operation[Any]) -> bool:
        """Whether the end cancels a child that the function has not given up."""
        is_given_up = child.dismissed or child.ref in execution.stopped or is_in_loser(child.task)
        return child.cleans_up or not (is_given_up or self.op == "cancelled")


async def close_generators(execution: Execution) -> None:
    for generator in () if execution.ended else execution.loop.abandoned_generators():
        before = execution.next_ref
        await generator.aclose()
        if execution.next_ref != before:
            for ref in range(before, execution.next_ref):
                note_handling(execution.loop, ref)
            execution.warn(f"the generator {generator.__name__} was left unfinished, so its clean-up waited for the "
                           "end of the function; call its aclose(), or use contextlib.aclosing")


def failure_members(execution: Execution, error: BaseException) -> dict[str, Any]:
    """Returns the members of the command `fail`."""
    more = retrying.members(error, execution.aftermath, execution.settled)
    unread = [ref for ref, wait in execution.taken.items() if wait.request is None]
    if unread := unread + execution.withheld:
        more = {**more, "unread": unread}
    return {**describe(error), "settled": execution.settled, **more, **failures.members_of(error)}


def withholds(execution: Execution, outcome: Mapping[str, Any]) -> bool:
    """Whether a function that has ended must not get this outcome. A fork needs to know of a signal that it takes."""
    op = execution.open[outcome["ref"]].op
    if op == "signal" and outcome["type"] == "result" and "request" not in outcome:
        execution.withheld.append(outcome["ref"])
    return op in WAITS


def cancel_waits(execution: Execution, ops: tuple[str, ...] = WAITS) -> None:
    for operation in [each for each in execution.open.values() if each.op in ops]:
        operation.cancel()
    for wait in reversed([each for each in execution.taken.values() if not each.observed]):
        wait.give_back()
    execution.withheld.clear()


def release_signals(execution: Execution, op: str) -> None:
    """Tells the cluster which signals the function has not read. It keeps those of a failed instance by itself."""
    for wait in [each for each in execution.taken.values() if each.observed]:
        wait.leave_unread()
    for task, (ref, _) in execution.loop.carriers.items():
        if task.has_value():
            execution.tell("unread", {"ref": ref, "dropped": True})
    if op == "restart":
        return cancel_waits(execution, ("signal",))
    waits = [each for each in execution.open.values() if each.op == "signal" and each.issued_seq < execution.seq]
    for each in [*waits, *reversed(execution.taken.values())]:
        execution.send_cancel(each.ref)

"""Holds back a function's return or restart until the work that it has begun has ended.

Meanwhile the function's remaining tasks get the outcomes of their operations, so that they can handle a failure, but
they can begin no operation and receive no signal. A failure that no code has seen then fails the instance.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Mapping

from .asyncio_private import peek_exception
from .errors import SignalTimeout

if TYPE_CHECKING:
    from .execution import Execution
    from .operations import Operation

AWAITED = ("run", "call", "send", "identify")
SOURCE = "_clusterd_source"


def note_source(error: BaseException, operation: Operation[Any]) -> None:
    """Lets the error tell its operation, also after a task has passed it on."""
    is_detached = operation.op == "start" and not operation.works
    vars(error)[SOURCE] = "detached" if is_detached else operation.op, operation.ref


def source_of(error: BaseException) -> tuple[str, int]:
    return getattr(error, SOURCE, ("", 0))


class Closing:
    """`op`, `members` and `text` are the final command, as for `Execution.end`."""

    def __init__(self, execution: Execution, op: str, members: Mapping[str, Any], text: bytes) -> None:
        self.op, self._members, self._text = op, members, text
        # The outcome of a start is that of its child. Only `identify` tells whether the cluster has made that child.
        detached = {ref for ref, each in execution.open.items() if each.op == "start" and not each.works}
        detached.update(ref for kind, ref in map(source_of, execution.loop.unseen_errors()) if kind == "detached")
        self._checks = {ref: execution.issue("identify", "identify", {"child": ref}) for ref in sorted(detached)}
        for check in self._checks.values():
            check.dismissed = True
        # The journal of a fork has the steps that its origin's end has cancelled.
        self._awaited = [
            ref for ref, each in execution.open.items() if each.op in AWAITED and not each.recorded.get("cancelled")
        ]

    def is_due(self, execution: Execution) -> bool:
        while self._awaited and self._awaited[-1] not in execution.open:
            self._awaited.pop()
        return not self._awaited

    def end(self, execution: Execution) -> None:
        refused_sends = set()
        for error in execution.loop.unseen_errors():
            kind, ref = source_of(error)
            if kind == "send":
                refused_sends.add(ref)
            elif kind == "detached":
                if ref in self._checks and peek_exception(self._checks[ref]):
                    return execution.fail(error)
            elif ref not in execution.stopped and not isinstance(error, SignalTimeout):
                return execution.fail(error)
        for ref in sorted(refused_sends):  # The cluster reports their signals as unhandled.
            execution.tell("cancel", {"ref": ref})
        execution.end(self.op, self._members, self._text)

"""Decides where a function gets its cancellation, among the outcomes that came while the cancellation waited.

Such an outcome may begin a `finally` block, whose step a cancellation right behind it would cancel. The decision uses
only the journal up to the cancellation, so it is the same in every replay.
"""

from typing import Any, Callable, ContextManager, Mapping, Sequence

lazy from .execution import Execution
lazy from .operations import Operation

type Entry = Mapping[str, Any]
type Rehearse = Callable[[Sequence[Entry]], ContextManager[Execution]]

REHEARSALS = 8


def is_delayed(entries: Sequence[Entry], after: int) -> bool:
    """Whether these outcomes have a new cancellation that others have overtaken. Placing it needs the journal."""
    return len(entries) > 1 and any(
        each["type"] == "cancel" and each["seq"] > after and before["seq"] > each.get("since", before["seq"])
        for before, each in zip(entries, entries[1:])
    )


class Cancellation:
    """`journal` ends before the outcome `cancel`. `overtaking` are the outcomes that came while it waited."""

    def __init__(self, journal: Sequence[Entry], cancel: Entry, ignored: set[int]) -> None:
        self._journal = journal
        self._cancel = cancel
        outcomes = [each for each in journal if each["type"] != "operation"]
        self.overtaking = [
            each for each in outcomes if each["seq"] > cancel["since"] and "ref" in each and each["ref"] not in ignored
        ]
        self._earlier = outcomes[:outcomes.index(self.overtaking[0])] if self.overtaking else outcomes

    def place(self, rehearse: Rehearse) -> Entry | None:
        """Returns the cancellation with the position of the outcome that it must precede, or None if it stays last."""
        failures = [each for each in self.overtaking if each["type"] == "failure"]
        if failures:
            return self._before(failures[0], failures)
        stopped, cleans_up = self._try_last(rehearse)
        for position, operations in list(stopped.items())[:REHEARSALS]:
            dropped = self.overtaking[position:]
            early = self._before(dropped[0], dropped)
            with rehearse(self._journal) as execution:
                execution.deliver(*self._earlier, *self.overtaking[:position])
                first = execution.next_ref
                execution.receive(early)
                execution.deliver(*dropped)
                issued = {(each.op, each.name) for each in _open_since(execution, first)}
                if issued and (not cleans_up or issued & {(each.op, each.name) for each in operations}):
                    return early
        return None

    def _try_last(self, rehearse: Rehearse) -> tuple[dict[int, list[Operation[Any]]], bool]:
        """Returns the operations that each outcome begins and the cancellation stops, and whether any follow that."""
        with rehearse(self._journal) as execution:
            execution.deliver(*self._earlier)
            begun = []
            for outcome in self.overtaking:
                first = execution.next_ref
                execution.deliver(outcome)
                begun.append(_open_since(execution, first))
            first = execution.next_ref
            if not execution.ended:
                execution.deliver(self._cancel)
                left = {each.ref for each in _open_since(execution, 0)}
                stopped = [[each for each in group if each.ref not in left] for group in begun]
                return {n: group for n, group in enumerate(stopped) if group}, bool(_open_since(execution, first))
        return {}, False

    def _before(self, outcome: Entry, dropped: Sequence[Entry]) -> Entry:
        refs = {each["ref"] for each in dropped}
        names = [each["name"] for each in self._journal if each.get("op") in ("run", "call") and each["ref"] in refs]
        interrupted = [*self._cancel.get("interrupted", []), *names]
        return {**self._cancel, "seq": outcome["seq"], "time_ms": outcome["time_ms"], "interrupted": interrupted}


def _open_since(execution: Execution, ref: int) -> list[Operation[Any]]:
    return [] if execution.ended else [each for each in execution.open.values() if each.ref >= ref]

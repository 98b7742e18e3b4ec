"""Turns the data of an outcome into the value that a workflow function receives.

A first delivery records the defaults that were filled in, and the verdict of validators. A replay gives the function
the same, and reports what its present types would lose.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Callable, Sequence

from . import defaults, differences, verdicts
from .comparison import Entry, records_with_data, renamed_field
from .errors import Blocked, storable
from .records import is_plain
from .watchdog import with_own_limit

if TYPE_CHECKING:
    from .execution import Execution
    from .operations import Operation


@with_own_limit
def convert(
    execution: Execution, data: Any, decode: Callable[[Any], Any], hints: Sequence[Any] | None,
    source: Operation[Any] | None, is_json: bool,
) -> Any:
    """`hints` is None for data without an annotation, and `source` for the arguments. See is_json_type."""
    record = execution.first_deliveries.get(execution.source)
    value = decode(data) if hints is None or (is_json and not record) else _decode(execution, data, decode, hints)
    if is_json or (hints is None and not execution.has_journal) or is_plain(value):  # It has no fields, or is new.
        return value
    matches = records_with_data(data, value)
    if hints is not None and (misread := differences.lost_in_union(matches, [source.hint] if source else hints)):
        misfit(execution, misread, misread, f"in a replay, {misread}")
    if renamed := renamed_field(matches, [each[1] for each in record["filled"]] if record else ()):
        if execution.doubts is not None and hints is not None and execution.seq > execution.after:
            execution.doubts.append(renamed)
        elif execution.refuses_losses:
            what = "the recorded arguments" if source is None else f"the result of {source.name}"
            raise Blocked("error", f"cannot convert {what}: {renamed}")
        elif execution.is_new_warning(renamed):  # Also in a replay, because new code may be the cause.
            execution.log.write(f"warning: {renamed}")
    elif hints is None or execution.seq <= execution.after:
        scope = execution.definition.scope
        for found in differences.find(data, value, matches, decode, record, scope, hints is None):
            _note(execution, *found)
    elif ignored := differences.ignored_member(matches):  # The sender may have used a wrong name.
        _note(execution, ignored, fails=False)
    return value


def misfit(execution: Execution, mark: str, first: str, again: str) -> None:
    """Logs `first` in a first delivery, and `again` in a replay. `mark` is how `first` begins."""
    if execution.seq > execution.after:
        return execution.write(first)
    execution.misfits.append(differences.Misfit(mark, again))
    if again and execution.is_new_warning(again):
        execution.log.write(again)


def _note(execution: Execution, text: str, fails: bool) -> None:
    if execution.notes is not None and fails:
        raise Blocked("error", text)
    if execution.notes is not None:
        execution.notes.append(text)
    elif execution.is_new_warning(text):
        execution.log.write(f"warning: {text}")


def _decode(execution: Execution, data: Any, decode: Callable[[Any], Any], hints: Sequence[Any]) -> Any:
    """Decodes the current outcome with the defaults, and the verdict of `hints`, of its first delivery."""
    if execution.source in execution.first_deliveries:
        return _decode_again(execution, data, decode, hints, execution.first_deliveries.pop(execution.source))
    if not execution.may_record_defaults():
        return decode(data)
    scope, validates = execution.definition.scope, verdicts.has_validators(hints)
    try:
        value = decode(data)
        filled = [] if is_plain(value) else defaults.filled_in(value, data, decode, scope, execution.warn)
    except Exception as error:
        if validates and execution.source != "start":  # Refused arguments end the instance.
            execution.record_defaults([], refused=storable(str(error), 1000))
        raise
    if validates:
        execution.record_defaults(filled, accepted=verdicts.keep(value, hints, scope))
    elif filled:
        execution.record_defaults(filled)
    return value


def _decode_again(
    execution: Execution, data: Any, decode: Callable[[Any], Any], hints: Sequence[Any], record: Entry
) -> Any:
    if "refused" in record:
        raise TypeError(record["refused"])
    try:
        value = defaults.decode_again(data, decode, record["filled"])
    except Exception as error:
        try:
            return verdicts.rebuild(record.get("accepted", {}), hints, execution.definition.scope)
        except Exception as reason:
            raise Blocked("error", (
                f"a value that was accepted is now refused: {error}; it cannot be rebuilt ({reason}), so deploy "
                "types that accept it; validators must not read the clock, so compare with ctx.now() instead"
            )) from error
    defaults.restore(value, record["filled"], execution.definition.scope)
    return verdicts.with_same_classes(value, record.get("accepted", {}), hints, execution.definition.scope)

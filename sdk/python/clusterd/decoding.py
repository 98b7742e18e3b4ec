"""Turns the data of an outcome into the value that a workflow function receives.

A first delivery records the defaults that were filled in, and the verdict of validators. A replay gives the function
the same, and reports what its present types would lose.
"""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any, Callable, Sequence

from . import defaults, differences, limits, verdicts
from .comparison import Entry, records_with_data, renamed_field
from .errors import Blocked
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
    record = None if hints is None else execution.first_deliveries.pop(execution.source, None)
    if not is_json and hints is not None:
        decode = functools.partial(_with_limits, decode, execution.seq <= execution.after)
    value = _decode_again(execution, data, decode, hints or (), record) if record else decode(data)
    if is_json or (hints is None and not execution.has_journal):  # It has no fields, or is new.
        return value
    if source and source.op == "signal" and not record and execution.may_record_defaults():
        if unclear := differences.ambiguity(data, value, source.hint, f"the signal {source.name}".rstrip()):
            raise TypeError(unclear)
    matches, declared = records_with_data(data, value), [source.hint] if source else hints or ()
    misread = "" if hints is None else differences.lost_in_union(matches, declared)
    if hints is not None and not record and execution.may_record_defaults():
        _record(execution, data, value, decode, hints, bool(misread))
    if misread and execution.seq > execution.after:
        execution.write(misread)
    elif misread and differences.was_read_whole(value, record or {}, hints or ()):
        note_misfit(execution, f"in a replay, {misread}")
    if not matches:
        return value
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
        for found in differences.find(data, value, matches, decode, record or {}, scope, hints):
            _note(execution, *found)
    elif ignored := differences.ignored_member(matches):  # The sender may have used a wrong name.
        _note(execution, ignored, fails=False)
    return value


def _with_limits(decode: Callable[[Any], Any], was_accepted: bool, data: Any) -> Any:
    """Limits may choose the alternative of a union, but refuse nothing that the function has already received."""
    try:
        return limits.enforcing(decode, data)
    except TypeError:
        if not was_accepted:
            raise
    return decode(data)


def note_misfit(execution: Execution, text: str) -> None:
    """Reports a value that a replay has ignored or misread, although its first delivery has not recorded that."""
    execution.misfit = text
    _note(execution, text, fails=False)


def _note(execution: Execution, text: str, fails: bool) -> None:
    if fails and execution.refuses_losses:
        raise Blocked("error", text)
    if execution.notes is not None:
        execution.notes.append(text)
    elif execution.is_new_warning(text):
        execution.log.write(f"warning: {text}")


def _record(
    execution: Execution, data: Any, value: Any, decode: Callable[[Any], Any], hints: Sequence[Any], is_misread: bool
) -> None:
    """Records the defaults of a first delivery, and the value that the validators of `hints` have accepted."""
    scope = execution.definition.scope
    filled = [] if is_plain(value) else defaults.filled_in(value, data, decode, scope, execution.warn)
    if verdicts.has_validators(hints):
        execution.record_defaults(filled, accepted=verdicts.keep(value, hints, scope))
    elif is_misread:
        execution.record_defaults(filled, accepted={})
    elif filled:
        execution.record_defaults(filled)


def _decode_again(
    execution: Execution, data: Any, decode: Callable[[Any], Any], hints: Sequence[Any], record: Entry
) -> Any:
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

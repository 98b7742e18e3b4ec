"""Replays a value whose first delivery had no types, and reports what the function's present types would lose."""

import functools
from typing import Any, Callable, Mapping, Sequence

from .. import limits
from ..comparison import records_with_data, renamed_field
from ..decoding import Delivery, note
from ..errors import Blocked
from . import defaults, differences, tags, verdicts
lazy from ..execution import Execution
lazy from ..operations import Operation

type Decode = Callable[[Any], Any]


def decoder(delivery: Delivery) -> Decode:
    hints = delivery.execution.definition.hints
    if source := delivery.source:
        return functools.partial(tags.from_json, hint=source.hint, where=source.where)
    return lambda data: {key: tags.from_json(data[key], hints.get(key, Any), f"the argument {key}") for key in data}


def convert(delivery: Delivery, record: Mapping[str, Any] | None) -> Any:
    execution, data, source = delivery.execution, delivery.data, delivery.source
    hints = delivery.hints if source is None or source.op == "signal" else []  # Other values have no verdict.
    decode = functools.partial(_with_limits, decoder(delivery), execution.seq <= execution.after or bool(record))
    value = _decode_again(execution, data, decode, hints, record) if record else decode(data)
    misread = differences.lost_in_union(records_with_data(data, value), delivery.hints)
    if misread and differences.was_read_whole(value, record or {}, hints):
        execution.misfit = f"in a replay, {misread}"
        note(execution, execution.misfit)
    _compare(execution, data, value, decode, record or {}, hints, delivery.what)
    return value


def convert_tagged(execution: Execution, data: Any, run: Operation[Any]) -> Any:
    decode = functools.partial(tags.from_tagged, scope=execution.definition.scope)
    _compare(execution, data, value := decode(data), decode, {}, None, f"the result of {run.name}")
    return value


def _compare(
    execution: Execution, data: Any, value: Any, decode: Decode, record: Mapping[str, Any], hints: Sequence[Any] | None,
    what: str,
) -> None:
    if not (matches := records_with_data(data, value)):
        return
    if not (renamed := renamed_field(matches, [each[1] for each in record.get("filled", ())])):
        for found in differences.find(data, value, matches, decode, record, execution.definition.scope, hints):
            note(execution, *found)
    elif execution.refuses_losses:
        raise Blocked("error", f"cannot convert {what}: {renamed}")
    elif execution.is_new_warning(renamed):
        execution.log.write(f"warning: {renamed}")


def _with_limits(decode: Decode, was_accepted: bool, data: Any) -> Any:
    """Limits may choose the alternative of a union, but refuse nothing that the function has already received."""
    try:
        return limits.enforcing(decode, data)
    except TypeError:
        if not was_accepted:
            raise
    return decode(data)


def _decode_again(
    execution: Execution, data: Any, decode: Decode, hints: Sequence[Any], record: Mapping[str, Any]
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

"""The value that validators had accepted at a first delivery. They may refuse it by now, for example by the clock."""

import hashlib
from typing import Any, Iterable, Mapping, Sequence

from .. import records
from ..values import all_hints, field_hints
from . import tags


def has_validators(hints: Sequence[Any]) -> bool:
    for hint in hints:
        if type(hint) is not type or hint not in records.ATOMS:
            return any(records.validates(each if isinstance(each, type) else type(each)) for each in all_hints(hints))
    return False


def _shape(hints: Iterable[Any]) -> str:
    """Changes when the code gets other classes or fields, which a kept value would not fit."""
    kinds = [kind for kind in all_hints(hints) if isinstance(kind, type)]
    names = {" ".join([kind.__name__, *sorted(field_hints(kind))]) for kind in kinds}
    return hashlib.sha256(repr(sorted(names)).encode()).hexdigest()[:12]


def under_other_types(kept: Mapping[str, Any], hints: Iterable[Any]) -> Any:
    """Returns the data of a kept value if the classes or their fields have changed since, and otherwise None."""
    return kept["value"] if kept and kept["shape"] != _shape(hints) else None


def rebuild(kept: Mapping[str, Any], hints: Iterable[Any], scope: Mapping[str, Any]) -> Any:
    """Builds the value whatever its validators say, or raises TypeError."""
    if kept.get("shape") != _shape(hints):
        raise TypeError("its types have changed" if kept else "it could not be recorded")
    return tags.from_tagged(kept["value"], scope)


def with_same_classes(value: Any, kept: Mapping[str, Any], hints: Iterable[Any], scope: Mapping[str, Any]) -> Any:
    """Returns `value`, or the kept one if a refusal has made a union take another alternative."""
    try:
        first = rebuild(kept, hints, scope) if kept else value
    except Exception:
        return value
    now, then = ([type(part) for _, part in records.walk(each)] for each in (value, first))
    return value if now == then else first

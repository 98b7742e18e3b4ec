"""Keeps a value that validators have accepted, because in a replay they may refuse it, for example by the clock."""

from __future__ import annotations

import hashlib
import typing
from typing import Any, Iterable, Mapping, Sequence

from . import records, values
from .defaults import RECORD_BYTES
from .json_text import encode_value
from .roundtrip import try_tags


def field_hints(kind: Any) -> dict[str, list[Any]]:
    if not records.is_model(kind):
        try:
            return {name: [hint] for name, (hint, _) in (values.fields(kind) or {}).items()}
        except (TypeError, NameError):  # Decoding reports an annotation that cannot be evaluated.
            return {}
    return {
        name: [records.field_hint(field), *getattr(field, "metadata", ())]
        for name, field in records.model_fields(kind).items()
    }


def all_hints(hints: Iterable[Any]) -> list[Any]:
    """The annotations, and all the types and metadata inside them."""
    found: dict[int, Any] = {}
    pending = list(hints)
    while pending:
        hint = pending.pop()
        if id(hint) not in found:
            found[id(hint)] = hint
            pending += [typing.get_origin(hint), *typing.get_args(hint)]
            pending += [getattr(hint, "__supertype__", None), getattr(hint, "__value__", None)]
            pending += [part for parts in field_hints(hint).values() for part in parts]
    return list(found.values())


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


def keep(value: Any, hints: Iterable[Any], scope: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the argument for `rebuild`. It is empty for a value that is too large or has no exact form."""
    try:
        data, difference = try_tags(value, scope, values.EXACT)
        kept = {"value": data, "shape": _shape(hints)}
        return kept if not difference and len(encode_value(kept)) <= RECORD_BYTES else {}
    except (TypeError, ValueError, RecursionError):
        return {}


def under_other_types(kept: Mapping[str, Any], hints: Iterable[Any]) -> Any:
    """Returns the data of a kept value if the classes or their fields have changed since, and otherwise None."""
    return kept["value"] if kept and kept["shape"] != _shape(hints) else None


def rebuild(kept: Mapping[str, Any], hints: Iterable[Any], scope: Mapping[str, Any]) -> Any:
    """Builds the value whatever its validators say, or raises TypeError."""
    if kept.get("shape") != _shape(hints):
        raise TypeError("its types have changed" if kept else "it could not be recorded")
    return values.from_tagged(kept["value"], scope)


def with_same_classes(value: Any, kept: Mapping[str, Any], hints: Iterable[Any], scope: Mapping[str, Any]) -> Any:
    """Returns `value`, or the kept one if a refusal has made a union take another alternative."""
    try:
        first = rebuild(kept, hints, scope) if kept else value
    except Exception:
        return value
    now, then = ([type(part) for _, part in records.walk(each)] for each in (value, first))
    return value if now == then else first

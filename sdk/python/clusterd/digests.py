"""Digests of annotations, by which the cluster tells whether a result has the same type in two builds.

The declared types are too coarse for that: every model and every dictionary is "json" there.
"""

import enum
import hashlib
import typing
from typing import Any

from . import values
from .files import is_file_mode


def digest(hint: Any) -> str:
    """It is the same in every process, and does not change when a record's class is renamed."""
    return hashlib.sha256(repr(_outline(hint, [])).encode()).hexdigest()[:16]


def _outline(hint: Any, seen: list[Any]) -> Any:
    if isinstance(hint, (str, int, bool, type(None))):  # A choice of a Literal.
        return hint
    kind = typing.get_origin(hint) or hint
    parts = [_outline(part, seen) for part in typing.get_args(hint)]
    if kind is typing.Union or kind is typing.Literal:
        return sorted(map(repr, parts))
    if isinstance(kind, enum.EnumMeta):
        return sorted(repr(member.value) for member in typing.cast(Any, kind))
    alias = getattr(kind, "__supertype__", None) or getattr(kind, "__value__", None)
    fields = {"": [alias]} if alias else values.field_hints(kind)
    fields = {name: hints for name, hints in fields.items() if not is_file_mode(kind, name)}
    if not fields:
        return getattr(kind, "__name__", type(kind).__name__), parts
    if kind in seen:
        return "seen", seen.index(kind), parts
    seen.append(kind)
    return {name: [_outline(part, seen) for part in hints] for name, hints in fields.items()}, parts

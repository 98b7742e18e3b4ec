"""Finds what a model or dataclass has filled in while it was decoded, so that a replay can be given the same.

The record is a list of [path, attribute, value], with each value in the form of a `ctx.run`'s result.
"""

from __future__ import annotations

import contextlib
from typing import Any, Callable, Iterator, Mapping

from . import records
from .json_text import encode_value
from .records import ATOMS, Path
from .roundtrip import is_same, to_checked_tags
from .marks import all_set
from .values import from_tagged, to_json

RUN_NAME = "clusterd:defaults"
RECORD_BYTES = 1 << 18


def filled_in(
    value: Any, data: Any, decode: Callable[[Any], Any], scope: Mapping[str, Any], warn: Callable[[str], None]
) -> list[Any]:
    """`value` is `decode(data)`. Decoding again also reveals what a validator or `__post_init__` makes up."""
    if type(value) in ATOMS or not any(records.is_record(part) or _is_set(part) for _, part in records.walk(value)):
        return []
    found, again = [], decode(all_set(data))
    if _has_varying_set(value, again):
        warn("the defaults inside a set differ in each replay; use a list, or make the set a field of a class")
    for path, name, part, varies in _search(value, again, data, ()):
        try:
            entry = [list(path), name, to_checked_tags(part, scope, name, lambda _: None)]
            found.append((entry, len(encode_value(entry)), varies))
        except (TypeError, ValueError, RecursionError) as error:
            if varies and not name.startswith("_"):
                warn(f"a default differs in each replay, because it cannot be recorded: {error}")
    if sum(size for _, size, _ in found) > RECORD_BYTES:
        found = [each for each in found if each[2]]
        if sum(size for _, size, _ in found) > RECORD_BYTES:
            warn(f"defaults differ in each replay, because they exceed {RECORD_BYTES} bytes; send these values")
            return []
    return [entry for entry, _, _ in found]


def _is_set(value: Any) -> bool:
    return isinstance(value, (set, frozenset)) and not ATOMS.issuperset(map(type, value))


def _has_varying_set(value: Any, again: Any) -> bool:
    """The items of a set have no path, so their defaults can be recorded only as part of a record's field."""
    if _is_set(value):
        with contextlib.suppress(TypeError, ValueError):
            return bool(to_json(value) != to_json(again))
    parts = () if records.is_record(value) else zip(records.parts_of(value).values(), records.parts_of(again).values())
    return any(_has_varying_set(*pair) for pair in parts if type(pair[0]) not in ATOMS)


def _search(value: Any, again: Any, data: Any, path: Path) -> Iterator[tuple[Path, str, Any, bool]]:
    parts, others = records.parts_of(value), records.parts_of(again)
    if not records.is_record(value):
        given = records.parts_of(data)
        for key, part in parts.items():
            if not records.is_plain(part):
                yield from _search(part, others.get(key), given.get(key), (*path, key))
        return
    data = data if isinstance(data, dict) else parts
    sent = again if type(again) is type(value) else value  # It counts all fields of the JSON as set.
    present = records.given_fields(sent) if records.is_model(type(value)) else data
    absent = [name for name in parts if name not in present]
    for name, part in parts.items():
        is_leaf = name in absent or records.is_plain(part)
        inner = [] if is_leaf else list(_search(part, others.get(name), data.get(name), (*path, name)))
        yield from inner
        varies = not inner and not is_same(part, others.get(name))
        if varies or name in absent:
            yield path, name, part, varies
    for name, part in records.other_attributes(value, parts).items():  # They may be derived from a default.
        varies = not is_same(part, getattr(again, name, None))
        if varies or absent:
            yield path, name, part, varies


def decode_again(data: Any, decode: Callable[[Any], Any], recorded: list[Any]) -> Any:
    token = records.recorded_defaults.set({name for _, name, _ in recorded})
    try:
        return decode(data)
    finally:
        records.recorded_defaults.reset(token)


def restore(value: Any, recorded: list[Any], scope: Mapping[str, Any]) -> None:
    for path, name, part in recorded:
        record = records.find(value, tuple(path))
        if records.is_record(record) and hasattr(record, name):
            with contextlib.suppress(AttributeError):  # The field has become a property.
                records.assign(record, name, from_tagged(part, scope))

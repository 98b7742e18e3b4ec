"""The defaults that a model or dataclass had filled in at its first delivery.

The record is a list of [path, attribute, value], with each value in the form of a `ctx.run`'s result.
"""

import contextlib
from typing import Any, Callable, Iterator, Mapping

from .. import records
from ..equality import is_same
from ..json_text import encode_value
from ..records import ATOMS, Path
from . import partial
from .marks import all_set
from .tags import EXACT, from_tagged, to_json

RECORD_BYTES = 1 << 18


def recordable(value: Any, data: Any, decode: Callable[[Any], Any]) -> set[tuple[Path, str]]:
    """Returns the places of the defaults that release 0.10 would have recorded for `value`, which is `decode(data)`."""
    found = []
    for path, name, part, varies in _search(value, decode(all_set(data)), data, ()) if type(value) not in ATOMS else ():
        with contextlib.suppress(TypeError, ValueError, RecursionError):
            if is_same(part, from_tagged(tagged := to_json(part, EXACT), {})):
                found.append(((path, name), len(encode_value([list(path), name, tagged])), varies))
    if sum(size for _, size, _ in found) > RECORD_BYTES:
        found = [each for each in found if each[2]]
    return {place for place, _, _ in found} if sum(size for _, size, _ in found) <= RECORD_BYTES else set()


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
    token = partial.recorded_defaults.set({name for _, name, _ in recorded})
    try:
        return decode(data)
    finally:
        partial.recorded_defaults.reset(token)


def restore(value: Any, recorded: list[Any], scope: Mapping[str, Any]) -> None:
    for path, name, part in recorded:
        record = records.find(value, tuple(path))
        if records.is_record(record) and hasattr(record, name):
            with contextlib.suppress(AttributeError):  # The field has become a property.
                records.assign(record, name, from_tagged(part, scope))

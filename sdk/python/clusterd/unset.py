"""Tells the receiver of a pydantic model which of its fields were not set, without changing the model's JSON.

The JSON has all fields. The name of one that was not set is followed by a space, a tab and a space, which no
encoder writes and no alignment of columns produces. The cluster passes a value on as it was written, and other readers
ignore white space. In memory, such a name is an Unset.
"""

from __future__ import annotations

import json
import re
from typing import Any, Callable

from . import records
from .converters import converter_for
from .records import ATOMS

MARK = '" \t :'
_STRING = re.compile(r'("[^"\\]*(?:\\.[^"\\]*)*)(?:(" \t :)|"?)')


class Unset(str):
    exists = False  # Until the first one is made, no data needs to be searched.

    def __init__(self, _: str) -> None:
        Unset.exists = True


def has_marks(data: Any) -> bool:
    if not Unset.exists or type(data) not in (list, dict):
        return False
    items = data if type(data) is list else data.values()
    return Unset in map(type, data) or (not ATOMS.issuperset(map(type, items)) and any(map(has_marks, items)))


def without_marks(data: Any) -> Any:
    """The program must get ordinary strings."""
    if not has_marks(data):
        return data
    return [*map(without_marks, data)] if type(data) is list else {str(k): without_marks(v) for k, v in data.items()}


def write(data: Any, encode: Callable[[Any], str]) -> str:
    if not has_marks(data):
        return encode(data)
    if type(data) is list:
        return "[" + ",".join(write(item, encode) for item in data) + "]"
    members = (encode(k) + (MARK[1:] if type(k) is Unset else ":") + write(v, encode) for k, v in data.items())
    return "{" + ",".join(members) + "}"


def read(text: str, **options: Any) -> Any:
    """On the way, a marked name ends in NUL, which no text in a cluster has."""
    text = _STRING.sub(lambda found: found[1] + '\\u0000":' if found[2] else found[0], text)
    return json.loads(text, **options, object_pairs_hook=lambda pairs: {
        Unset(key[:-1]) if key.endswith("\0") else key: item for key, item in pairs
    })


def _parts(value: Any, data: Any) -> tuple[Any, dict[Any, tuple[Any, str]]]:
    """Returns what `data` stands for, and for each of its names or positions that part and the name of its field."""
    if not records.is_record(value):
        parts, keys = records.parts_of(value).values(), data if type(data) is dict else range(len(data))
        return value, {key: (part, "") for key, part in zip(keys, parts)} if len(parts) == len(data) else {}
    known = records.names_in_json(value.__class__)
    if [] in known.values():  # A root model.
        return _parts(getattr(value, *known), data)
    names = {**dict(zip(known, known)), **{alias: name for name, keys in known.items() for alias in keys[1:]}}
    fields = vars(value) if records.is_model(type(value)) else records.field_values(value)
    return value, {key: (fields.get(names[key]), names[key]) for key in data if type(data) is dict and key in names}


def mark(value: Any, data: Any) -> Any:
    """Returns `data`, which is the JSON of `value`, with marks for the models in it."""
    if type(data) not in (list, dict) or converter_for(type(value)):
        return data
    value, parts = _parts(value, data)
    if type(data) is list:
        return [mark(part, data[index]) for index, (part, _) in parts.items()] or data
    given = records.given_fields(value) if records.is_model(type(value)) else None
    unset = {key for key, (_, name) in parts.items() if given is not None and name not in given}
    return {Unset(k) if k in unset else k: mark(parts[k][0], v) if k in parts else v for k, v in data.items()}


def restore(value: Any, data: Any) -> None:
    """Changes the models in `value`, which was decoded from `data`, as the marks say."""
    value, parts = _parts(value, data) if has_marks(data) else (value, {})
    for key, (part, name) in parts.items():
        if type(key) is Unset and records.is_model(type(value)):
            records.given_fields(value).discard(name)
        restore(part, data[key])

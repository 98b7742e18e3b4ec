"""Tells the receiver of a pydantic model what the model's JSON does not, without changing that JSON.

The marks are white space which no encoder writes and no alignment of columns produces: a space, a tab and a space. The
cluster passes a value on as it was written, and other readers ignore white space. In memory, the name of a marked
member is a subclass of str.

- Before the colon, the mark says that the field was not set. The JSON has it all the same.
- After the colon, it says that the sender had the field in its declared type, which a model that skips validation would
  not restore. It also marks the member UNREADABLE, so that this is never confused with the program's data.

A program that receives a record as a dictionary does not see the member UNREADABLE. The keys of that dictionary carry
the list instead, so that it survives a copy such as `{**row}`, and is sent again with the dictionary.
"""

from __future__ import annotations

import contextlib
import functools
import json
import re
from typing import Any, Callable, Mapping

from . import records
from .converters import converter_for
from .records import ATOMS, UNREADABLE, is_plain

MARK = " \t "
_STRING = re.compile(r'("[^"\\]*(?:\\.[^"\\]*)*)(?:"( \t )?(:)( \t )?|"?)')


class Marked(str):
    exists = False  # Until the first one is made, no data needs to be searched.

    def __new__(cls, name: str) -> Marked:  # Unpickling, as in a child process, does not call __init__.
        Marked.exists = True
        return super().__new__(cls, name)


class Unset(Marked):
    """The name of a field that was not set."""


class Typed(Marked):
    """The name of a field that was sent in its declared type."""


class UnsetTyped(Unset, Typed):
    """Both."""


class PartialKey(str):
    """A key of a dictionary that lacks the fields which its first sender could not read."""

    _unreadable: list[str]


KINDS: list[type[str]] = [str, Unset, Typed, UnsetTyped]  # A mark before the colon counts 1, and one after it 2.
_MARKED = frozenset(KINDS[1:])


def has_marks(data: Any) -> bool:
    if not Marked.exists or type(data) not in (list, dict):
        return False
    items = data if type(data) is list else data.values()
    if not _MARKED.isdisjoint(map(type, data)):
        return True
    return not ATOMS.issuperset(map(type, items)) and any(map(has_marks, items))


def _rename(data: Any, rename: Callable[[str], str | None]) -> Any:
    """A member whose new name is None is left out."""
    if not has_marks(data):
        return data
    if type(data) is list:
        return [_rename(item, rename) for item in data]
    return {name: _rename(item, rename) for key, item in data.items() if (name := rename(key)) is not None}


def _is_unreadable(key: str) -> bool:
    return isinstance(key, Typed) and key == UNREADABLE


def with_unreadable(members: dict[Any, Any], names: list[str]) -> dict[Any, Any]:
    """Changes the keys of `members` so that they carry `names`, and returns `members`."""
    for key in list(members) if names else ():
        item = members.pop(key)
        if isinstance(key, str):
            key = PartialKey(key)
            key._unreadable = names
        members[key] = item
    return members


def unreadable_members(value: Any) -> list[str]:
    """Returns the names that the keys of a dictionary carry, except for those that the program has added since."""
    keys = [key for key in value if type(key) is PartialKey] if isinstance(value, Mapping) else []
    return list(dict.fromkeys(name for key in keys for name in key._unreadable if name not in value))


def split_list(data: dict[str, Any]) -> tuple[dict[str, Any], list[str]]:
    """Separates the members of an object from its marked list of unreadable fields."""
    members = {key: item for key, item in data.items() if not _is_unreadable(key)}
    names = data[UNREADABLE] if len(members) < len(data) else None
    return members, [name for name in names if type(name) is str] if type(names) is list else []


def without_marks(data: Any) -> Any:
    """Returns data for the program, which must get only the members that are data."""
    if not has_marks(data):
        return data
    if type(data) is list:
        return [without_marks(item) for item in data]
    members, names = split_list(data)
    return with_unreadable({str(key): without_marks(item) for key, item in members.items()}, names)


def all_set(data: Any) -> Any:
    return _rename(data, lambda key: Typed(key) if isinstance(key, Typed) else str(key))


def only_fields(data: Any) -> Any:
    return _rename(data, lambda key: None if _is_unreadable(key) else key)


def write(data: Any, encode: Callable[[Any], str]) -> str:
    if not has_marks(data):
        return encode(data)
    if type(data) is list:
        return "[" + ",".join(write(item, encode) for item in data) + "]"
    return "{" + ",".join(
        f"{encode(key)}{MARK * isinstance(key, Unset)}:{MARK * isinstance(key, Typed)}{write(item, encode)}"
        for key, item in data.items()
    ) + "}"


def read(text: str, **options: Any) -> Any:
    """On the way, a marked name ends in NUL, which no text in a cluster has, and the number of its kind."""
    def note(found: re.Match[str]) -> str:
        kind = bool(found[2]) + 2 * bool(found[4])
        return f'{found[1]}\\u0000{kind}":' if kind else found[0]

    return json.loads(_STRING.sub(note, text), **options, object_pairs_hook=lambda pairs: {
        KINDS[int(key[-1])](key[:-2]) if key[-2:-1] == "\0" else key: item for key, item in pairs
    })


@functools.lru_cache(maxsize=1024)
def _fields_by_member(kind: Any) -> dict[str, str] | None:
    """Returns the field that each member of a record's JSON stands for, or None for a root model."""
    known = records.names_in_json(kind)
    if [] in known.values():
        return None
    return {**dict(zip(known, known)), **{alias: name for name, keys in known.items() for alias in keys[1:]}}


def parts_with_data(value: Any, data: Any) -> tuple[Any, dict[Any, tuple[Any, str]]]:
    """Returns what `data` stands for, and for each of its names or positions that part and the name of its field."""
    if not records.is_record(value):
        parts, keys = records.parts_of(value).values(), data if type(data) is dict else range(len(data))
        return value, {key: (part, "") for key, part in zip(keys, parts)} if len(parts) == len(data) else {}
    if (names := _fields_by_member(value.__class__)) is None:
        return parts_with_data(getattr(value, *records.names_in_json(value.__class__)), data)
    fields = vars(value) if records.is_model(type(value)) else records.field_values(value)
    return value, {key: (fields.get(names[key]), names[key]) for key in data if type(data) is dict and key in names}


def _has_declared_type(model: Any, name: str, part: Any, data: Any) -> bool:
    with contextlib.suppress(Exception):
        declared = None if is_plain(part) else records.as_declared(type(model), name, data)
        return declared is not None and type(declared) is type(part) and bool(declared == part)
    return False


def _needs_none(value: Any) -> bool:
    """Whether it is a model whose fields are all set, readable and plain."""
    if not records.is_model(type(value)):
        return False
    names = records.model_fields(type(value)).keys()
    return names == vars(value).keys() and names <= records.given_fields(value) and is_plain(vars(value))


def mark(value: Any, data: Any, marks_unset: bool = True) -> Any:
    """Returns `data`, which is the JSON of `value`, with marks for the models in it."""
    if type(data) not in (list, dict) or converter_for(type(value)) or is_plain(value) or _needs_none(value):
        return data
    value, parts = parts_with_data(value, data)
    if type(data) is list:
        return [mark(part, data[index], marks_unset) for index, (part, _) in parts.items()] or data
    kind: type = type(value)
    is_model = records.is_model(kind)
    given = records.given_fields(value) if is_model and marks_unset else None
    skips = is_model and records.may_skip_validation(kind)
    marked = {}
    for key, item in data.items():
        if key in parts:
            part, name = parts[key]
            is_unset = given is not None and name not in given
            is_typed = skips and _has_declared_type(value, name, part, item)
            key = KINDS[is_unset + 2 * is_typed](key)
            item = item if type(item) in ATOMS else mark(part, item, marks_unset)
        marked[key] = item
    if is_model and not records.model_fields(type(value)).keys() <= vars(value).keys():
        if names := records.unreadable_fields(value):
            # The cluster knows a field by its name in the JSON, which may be an alias.
            aliases = [alias for name in names for alias in records.names_in_json(kind)[name][1:]]
            marked[Typed(UNREADABLE)] = list(dict.fromkeys([*names, *aliases]))
    elif names := unreadable_members(value):
        marked[Typed(UNREADABLE)] = names
    return marked


def restore(value: Any, data: Any, has_list: bool) -> None:
    """Changes the models in `value`, which was decoded from `only_fields(data)`, as the marks say.

    With `has_list`, it also looks for UNREADABLE without a mark, as a program in another language passes it on.
    """
    if not (type(data) in (list, dict) if has_list else has_marks(data)):
        return
    fields, listed = split_list(data) if type(data) is dict else (data, [])
    value, parts = parts_with_data(value, fields)
    is_model = records.is_model(type(value))
    for key, (part, name) in parts.items():
        if is_model and isinstance(key, Unset):
            records.given_fields(value).discard(name)
        if is_model and isinstance(key, Typed) and is_plain(part):
            part = vars(value)[name] = records.as_declared(type(value), name, only_fields(data[key]))
        if type(data[key]) not in ATOMS:
            restore(part, data[key], has_list)
    if is_model and type(data) is dict and UNREADABLE in data:
        replayed = () if listed else records.recorded_defaults.get()
        names = records.listed_fields(type(value), data)
        records.make_unreadable(value, [name for name in names if name not in replayed])
    elif type(value) is dict:
        with_unreadable(value, listed)
    elif type(data) is dict:
        records.require_readable(type(value), data, "a part of it")

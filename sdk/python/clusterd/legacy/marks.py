"""The marks with which release 0.10 told the receiver of a pydantic model what the model's JSON does not.

They are white space: a space, a tab and a space. In memory, the name of a marked member is a subclass of str.

- Before the colon, the mark says that the field was not set. The JSON has it all the same.
- After the colon, it says that the sender had the field in its declared type, which a model that skips validation would
  not restore. It also marks the member UNREADABLE, so that this is never confused with the program's data.

A program that receives a record as a dictionary does not see the member UNREADABLE. The keys of that dictionary carry
the list instead, so that the dictionary and a copy such as `{**row}` are refused when they are sent on.
"""

import json
import re
from typing import Any, Callable

from .. import records
from ..records import ATOMS, UNREADABLE, is_plain
from . import partial

MARK = " \t "
_STRING = re.compile(r'("[^"\\]*(?:\\.[^"\\]*)*)(?:"( \t )?(:)( \t )?|"?)')


class Marked(str):
    """The name of a member with a mark."""


class Unset(Marked):
    """The name of a field that was not set."""


class Typed(Marked):
    """The name of a field that was sent in its declared type."""


class UnsetTyped(Unset, Typed):
    """The name of a field that was not set, and was sent in its declared type."""


class PartialKey(str):
    """A key of a dictionary that lacks the fields which its first sender could not read."""

    _lacking: list[str]


KINDS: list[type[str]] = [str, Unset, Typed, UnsetTyped]  # A mark before the colon counts 1, and one after it 2.
_MARKED = frozenset(KINDS[1:])


def has_marks(data: Any) -> bool:
    if type(data) not in (list, dict):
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
            key._lacking = names
        members[key] = item
    return members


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


def restore(value: Any, data: Any, has_list: bool) -> None:
    """Changes the models in `value`, which was decoded from `only_fields(data)`, as the marks say.

    With `has_list`, it also looks for UNREADABLE without a mark, as a program in another language passes it on.
    """
    if not (type(data) in (list, dict) if has_list else has_marks(data)):
        return
    fields, listed = split_list(data) if type(data) is dict else (data, [])
    value, parts = records.parts_with_data(value, fields)
    is_model = records.is_model(type(value))
    for key, (part, name) in parts.items():
        if is_model and isinstance(key, Unset):
            records.given_fields(value).discard(name)
        if is_model and isinstance(key, Typed) and is_plain(part):
            part = vars(value)[name] = records.as_declared(type(value), name, only_fields(data[key]))
        if type(data[key]) not in ATOMS:
            restore(part, data[key], has_list)
    if is_model and type(data) is dict and UNREADABLE in data:
        replayed = () if listed else partial.recorded_defaults.get()
        names = partial.listed_fields(type(value), data)
        partial.make_unreadable(value, [name for name in names if name not in replayed])
    elif type(value) is dict:
        with_unreadable(value, listed)
    elif type(data) is dict:
        partial.require_readable(type(value), data, "a part of it")

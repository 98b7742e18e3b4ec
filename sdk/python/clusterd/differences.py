"""Compares what a function receives for a recorded value with what its present types make of the recorded input.

A journal keeps the input, the defaults of the first delivery, and the value that validators have accepted. New types
may ignore a part of the input, or may not fit what was kept. Defaults and validators may read the clock, so a value
that merely differs from the first one is no evidence of new code, and is not reported.

The module also finds the values that fit several classes of a union equally.
"""

from __future__ import annotations

import contextlib
import enum
import functools
import typing
from typing import Any, Callable, Iterator, Mapping, NamedTuple

from . import defaults, marks, records, values
from .comparison import Match, records_with_data, renamed_field, unknown_members
from .records import Path
from .roundtrip import alternatives

NOTHING: Any = object()  # It stands for a value that was refused, or that has no JSON form.
JSON_KINDS = {type(None): "null", bool: "boolean", int: "number", float: "number", str: "string", list: "array"}


class Difference(NamedTuple):
    text: str
    fails: bool  # If this is false, `check` only warns.


@functools.lru_cache(maxsize=1024)
def _declared(kind: Any) -> dict[str, Any]:
    if records.is_model(kind):
        return {name: records.field_hint(field) for name, field in records.model_fields(kind).items()}
    with contextlib.suppress(TypeError, NameError):  # A class that only `ctx.run` records needs no valid annotations.
        return {name: hint for name, (hint, _) in (values.fields(kind) or {}).items()}
    return {}


def _json(value: Any) -> Any:
    with contextlib.suppress(Exception):  # A converter may raise anything.
        return values.to_json(value)
    return NOTHING


@functools.lru_cache(maxsize=1024)
def _ignored_names(kind: Any) -> dict[str, set[str]]:
    """For each field of a model with an alias, returns its other names, under which the model does not read it."""
    names = records.names_in_json(kind) if records.is_model(kind) else {}
    found = {name: {key for key in keys if not records.reads_member(kind, name, key)} for name, keys in names.items()}
    return {name: keys for name, keys in found.items() if keys}


def ignored_member(matches: list[Match], recorded: Callable[[Path, str], bool] = lambda path, name: False) -> str:
    """Describes a field that has its default although its JSON has a member for it, as after the field got an alias.

    `recorded` tells whether a field had its default in the first delivery too. Returns "" if there is no such field.
    """
    for _, path, record, given, fields, _, is_decoded in matches:
        for name, ignored in _ignored_names(kind := record.__class__).items() if is_decoded else ():
            sent = [key for key in fields[name] if key in given]
            if sent and ignored.issuperset(sent) and name not in records.given_fields(record):
                if not recorded(path, name) and _json(vars(record).get(name)) != given[sent[0]]:
                    return f"{kind.__name__} would ignore the recorded member {sent[0]}, and use a default for {name}"
    return ""


def lost_argument(data: Any, arguments: Any) -> str:
    """Describes a member that the arguments of a step or a task have lost in favor of a default, or returns ""."""
    matches = records_with_data(data, arguments)
    return renamed_field(matches, ()) or ignored_member(matches)


def lost_member(matches: list[Match], value: Any, filled: list[Any], fill: Callable[[], list[Any]] | None) -> str:
    """Describes a recorded member that `value` has lost, if a field anywhere in `value` has a new default.

    `filled` lists the defaults of the first delivery. `fill` lists those that a first delivery would record now, and
    is None for a value whose defaults are never recorded. Returns "" if there is no such member.
    """
    old = {(tuple(path), name) for path, name, _ in filled}
    recordable: set[tuple[Path, str]] | None = None

    def is_old(path: Path, name: str) -> bool:
        nonlocal recordable
        if (path, name) in old:
            return True
        if fill is None:
            return name in records.excluded_fields(type(records.find(value, path)))
        if recordable is None:  # A default that is too large for the journal may have been used without a record.
            recordable = {(tuple(path), name) for path, name, _ in fill()}
        return (path, name) not in recordable

    if ignored := ignored_member(matches, is_old):
        return ignored
    lost = next((
        f"{type(record).__name__} would lose the recorded field {name}"
        for _, record, names, _ in unknown_members(matches) for name in names
        if name not in records.parts_of(record) and not records.reads_path(type(record), name)
    ), "")
    for _, path, record, given, fields, _, _ in matches if lost else ():
        kind = record.__class__
        for name in records.parts_of(record) if records.is_record(record) else ():
            is_given = name in records.given_fields(record) if records.is_model(kind) else False
            if not is_given and given.keys().isdisjoint(fields.get(name, ())):
                if not is_old(path, name):
                    return f"{lost}, and {kind.__name__} would use a default for {name}"
    return ""


def _has_type(value: Any, hint: Any) -> bool:
    """Whether a value has the classes that an annotation names. An annotation that names no class fits any value."""
    if len(choices := alternatives(hint)) > 1:
        return any(_has_type(value, each) for each in choices)
    kind, parts = typing.get_origin(choices[0]) or choices[0], typing.get_args(choices[0])
    if kind is typing.Literal:
        return any(type(value) is type(part) and value == part for part in parts)
    if kind is Any or not isinstance(kind, type) or (kind is float and type(value) is int):
        return True
    with contextlib.suppress(TypeError):  # A TypedDict or a protocol cannot be tested.
        items = value.values() if isinstance(value, dict) else value
        return isinstance(value, records.generic_parts(kind)[0]) and (
            not parts or kind not in (dict, list, set, frozenset) or all(_has_type(item, parts[-1]) for item in items)
        )
    return True


def _other_classes(kept: Any, fresh: Any) -> tuple[Any, Any] | None:
    """Returns the first two parts at the same position whose classes differ."""
    if type(kept) is not type(fresh):
        return kept, fresh
    pairs = zip(records.parts_of(kept).values(), records.parts_of(fresh).values())
    return next(filter(None, (_other_classes(*pair) for pair in pairs)), None)


def kept_differences(matches: list[Match], decode: Callable[[], Any]) -> Iterator[Difference]:
    """Yields the fields that keep a recorded value of another type than they now declare.

    `decode` gives what the present types make of the input. It is called only if a field does not have its type.
    """
    fresh = None
    for _, path, record, given, fields, _, _ in matches:
        hints = _declared(kind := record.__class__)
        for name, part in records.parts_of(record).items() if records.is_record(record) else ():
            if _has_type(part, hints.get(name, Any)):
                continue
            if fresh is None:
                fresh = NOTHING
                with contextlib.suppress(Exception):  # A validator may raise anything.
                    fresh = decode()
            others = records.parts_of(records.find(fresh, path))
            text = (f"{kind.__name__}.{name} keeps its recorded {type(part).__name__}, "
                    f"but is now declared as {values.describe_hint(hints[name])}")
            pair = _other_classes(part, others[name]) if name in others else None
            kinds = {JSON_KINDS.get(type(_json(each)), "object") for each in pair or ()}
            if pair and ("null" not in kinds or not _accepts(kind, name, part)):
                yield Difference(text, len(kinds) > 1)
            elif fresh is NOTHING and records.is_plain(part) and not records.may_convert(kind, name):
                sent = [given[key] for key in fields[name] if key in given]
                if part in sent and not _accepts(kind, name, part):
                    yield Difference(text, True)


def _accepts(kind: Any, name: str, part: Any) -> bool:
    """Pydantic accepts some values that are not instances of the declared class, such as text for EmailStr."""
    if part is None and getattr(records.field_of(kind, name), "allow_none", False):
        return True
    with contextlib.suppress(Exception):
        records.as_declared(kind, name, values.to_json(part))
        return True
    return False


def find(
    data: Any, value: Any, matches: list[Match], decode: Callable[[Any], Any], record: Mapping[str, Any] | None,
    scope: Mapping[str, Any], is_tagged: bool,
) -> Iterator[Difference]:
    """`value` is what the function receives for `data`, and `record` is what its first delivery has recorded."""
    filled = record["filled"] if record else []

    def fill() -> list[Any]:
        with contextlib.suppress(Exception):  # A validator may refuse the value by now.
            return defaults.filled_in(value, data, decode, scope, lambda _: None)
        return []

    if text := lost_member(matches, value, filled, None if is_tagged else fill):
        yield Difference(text, True)
    if record:
        yield from kept_differences(matches, lambda: defaults.decode_again(data, decode, filled))


def _fit(data: Any, value: Any) -> tuple[bool, int]:
    """Two values fit their data equally if both or neither reproduce it, and they drop equally many members."""
    return _json(value) == data, sum(len(lost) for _, _, lost, _ in unknown_members(records_with_data(data, value)))


def _is_class(kind: Any) -> bool:
    """Whether the class of a value has a meaning that its JSON does not show."""
    if records.is_model(kind) or (isinstance(kind, type) and issubclass(kind, enum.Enum)):
        return True
    return hasattr(kind, "__dataclass_fields__") or hasattr(kind, "_fields")


def ambiguity(data: Any, value: Any, hint: Any, where: str) -> str:
    """Describes a part of `value` whose data fits another class of its union equally. Returns "" if there is none."""
    if records.is_plain(value) or records.has_discriminator(hint):
        return ""
    kind, choices = value.__class__, alternatives(getattr(hint, "__value__", hint))  # A `type` statement has a value.
    rivals = []
    for choice in choices if len(choices) > 1 and _is_class(kind) else ():
        with contextlib.suppress(Exception):  # A validator may raise anything.
            if (origin := typing.get_origin(choice) or choice) is not kind and _is_class(origin):
                if _fit(data, values.from_json(data, choice)) == _fit(data, value):
                    rivals.append(origin.__name__)
    if rivals:
        return (f"{where} fits {kind.__name__} and {' and '.join(rivals)} equally, and was read as {kind.__name__}; "
                "give each class a Literal field that tells them apart, or use a signal name for each")
    if type(data) not in (list, dict):
        return ""
    hints = _declared(kind)
    for key, (part, name) in marks.parts_with_data(value, data)[1].items():
        if name and records.has_discriminator(records.field_of(kind, name)):
            continue
        inner = [hints.get(name, Any)] if name else [_item_hint(each, value, key) for each in choices]
        for each in inner:
            if found := ambiguity(data[key], part, each, f"{where}.{name}" if name else f"{where}[{key!r}]"):
                return found
    return ""


def _item_hint(hint: Any, container: Any, key: Any) -> Any:
    declared = {} if typing.get_args(hint) else _declared(hint)
    if fields := list(declared.values()):  # It is a TypedDict, a NamedTuple or a root model.
        return declared.get(key, Any) if type(key) is not int else fields[min(key, len(fields) - 1)]
    parts = [part for part in typing.get_args(hint) if part is not Ellipsis] or [Any]
    return parts[min(key, len(parts) - 1) if type(container) is tuple else -1]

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
from typing import Any, Callable, Iterator, Mapping, NamedTuple, Sequence

from . import defaults, marks, records, values, verdicts
from .comparison import Match, records_with_data, renamed_field, unknown_members
from .records import Path
from .roundtrip import alternatives, is_same

NOTHING: Any = object()  # It stands for a value that was refused, or that has no JSON form.
JSON_KINDS = {type(None): "null", bool: "boolean", int: "number", float: "number", str: "string", list: "array"}


class Difference(NamedTuple):
    text: str
    fails: bool  # If this is false, `check` only warns.


class Misfit(NamedTuple):
    """A replay has ignored or misread a value, and the first delivery may have done the same."""

    mark: str  # If it has, a line of the instance's log begins with this.
    text: str  # It is empty if the journal shows that it has.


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


def _old_defaults(value: Any, filled: list[Any], fill: Callable[[], list[Any]] | None) -> Callable[[Path, str], bool]:
    """Returns a function that tells whether a field of `value` may have had its default in the first delivery too.

    `filled` lists the defaults of the first delivery. `fill` lists those that a first delivery would record now, and
    is None for a value whose defaults are never recorded.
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

    return is_old


def _lost(matches: list[Match]) -> Iterator[tuple[Any, str]]:
    """Yields each member that no field has read, with its record."""
    for _, record, names, _ in unknown_members(matches):
        for name in names:
            if name not in records.parts_of(record) and not records.reads_path(type(record), name):
                yield record, name


def _absent(matches: list[Match]) -> Iterator[tuple[Path, Any, str, Any]]:
    """Yields each field for which the data has no member: the path and class of its record, its name, and its value."""
    for _, path, record, given, fields, _, _ in matches:
        kind = record.__class__
        for name, part in records.parts_of(record).items() if records.is_record(record) else ():
            if given.keys().isdisjoint(fields.get(name, ())):
                if not (records.is_model(kind) and name in records.given_fields(record)):
                    yield path, kind, name, part


def lost_member(matches: list[Match], is_old: Callable[[Path, str], bool], is_tagged: bool) -> Iterator[Difference]:
    """Yields a recorded member that is lost. That fails if a field anywhere in the value has a new default."""
    if ignored := ignored_member(matches, is_old):
        yield Difference(ignored, True)
        return
    for record, member in _lost(matches):
        lost = f"{type(record).__name__} would lose the recorded field {member}"
        for path, kind, name, _ in _absent(matches):
            if not is_old(path, name):
                yield Difference(f"{lost}, and {kind.__name__} would use a default for {name}", True)
                return
        if not is_tagged:  # The sender may have added a member that the class has never had.
            return
        if type(written := _json(record)) is dict and member not in written:  # A serializer may add members.
            yield Difference(lost, False)
            return


def lost_in_union(matches: list[Match], hints: Sequence[Any]) -> str:
    """Describes a lost member that belongs to another class of a union, if no Literal field tells the classes apart."""
    unions = None
    for record, member in _lost(matches):
        if unions is None:
            unions = [choices for each in verdicts.all_hints(hints) if len(choices := alternatives(each)) > 1]
        for rival in (each for choices in unions if type(record) in choices for each in choices):
            fields = _declared(rival) if isinstance(rival, type) else {}
            if member in fields and typing.Literal not in map(typing.get_origin, fields.values()):
                return f"a value was read as {type(record).__name__}, without {member}, which {rival.__name__} declares"
    return ""


def new_fields(
    matches: list[Match], filled: list[Any], is_old: Callable[[Path, str], bool], decode: Callable[[], Any],
    is_tagged: bool,
) -> Iterator[Difference]:
    """Yields the fields that nothing was recorded for, and that have no default which every replay would share."""
    again, old = None, {(tuple(path), name) for path, name, _ in filled}
    for path, kind, name, part in _absent(matches):
        if (path, name) in old:
            continue
        # A tagged row also lacks a required column that the program has never set.
        if part is None and not is_tagged and records.is_required(kind, name) and not is_old(path, name):
            yield Difference(f"{kind.__name__}.{name} is required, but was not recorded, and reads as None", False)
        if again is None:
            again = NOTHING
            with contextlib.suppress(Exception):  # A validator may raise anything.
                again = decode()
        if not is_same(part, records.parts_of(records.find(again, path)).get(name, part)) and not is_old(path, name):
            yield Difference(f"{kind.__name__}.{name} was not recorded, and gets another default in each replay", False)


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

    is_old = _old_defaults(value, filled, None if is_tagged else fill)
    yield from lost_member(matches, is_old, is_tagged)
    yield from new_fields(matches, filled, is_old, lambda: defaults.decode_again(data, decode, filled), is_tagged)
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

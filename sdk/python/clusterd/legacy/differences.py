"""Compares what a function receives for a recorded value with what its present types make of the recorded input.

A journal keeps the input, the defaults of the first delivery, and the value that validators have accepted. New types
may ignore a part of the input, or may not fit what was kept. Defaults and validators may read the clock, so a value
that differs from the first one is reported only if the journal shows that the code has changed.
"""

import contextlib
import functools
import itertools
import typing
from typing import Any, Callable, Iterator, Mapping, NamedTuple, Sequence

from .. import records, values
from ..comparison import Match, ignored_member, records_with_data, unknown_members
from ..equality import is_same
from ..records import Path
from ..values import alternatives
from . import defaults, partial, tags, verdicts

NOTHING: Any = object()  # It stands for a value that was refused, or that has no JSON form.
JSON_KINDS = {type(None): "null", bool: "boolean", int: "number", float: "number", str: "string", list: "array"}


class Difference(NamedTuple):
    text: str
    fails: bool  # If this is false, `check` only warns.


@functools.lru_cache(maxsize=1024)
def _declared(kind: Any) -> dict[str, Any]:
    if records.is_model(kind):
        return {name: field.annotation for name, field in records.model_fields(kind).items()}
    with contextlib.suppress(TypeError, NameError):  # A class that only `ctx.run` records needs no valid annotations.
        return {name: hint for name, (hint, _) in (values.fields(kind) or {}).items()}
    return {}


def _json(value: Any) -> Any:
    with contextlib.suppress(Exception):  # A converter may raise anything.
        return tags.to_json(value)
    return NOTHING


def _old_defaults(value: Any, filled: list[Any], fill: Callable[[], set[Any]] | None) -> Callable[[Path, str], bool]:
    """Returns a function that tells whether a field of `value` may have had its default in the first delivery too.

    `filled` lists the defaults of the first delivery.
    `fill` lists those that it would have recorded for the present type, and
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
            recordable = fill()
        return (path, name) not in recordable

    return is_old


def _lost(matches: list[Match]) -> Iterator[tuple[Any, str]]:
    """Yields each member that no field has read, with its record."""
    for _, record, names, _ in unknown_members(matches):
        for name in names:
            read = records.members_read(type(record)) if records.is_model(type(record)) else None
            if name not in records.parts_of(record) and name not in (read or ()):
                yield record, name


def _absent(matches: list[Match]) -> Iterator[tuple[Path, Any, str, Any]]:
    """Yields each field for which the data has no member: the path and class of its record, its name, and its value."""
    for path, record, given, fields, _, _ in matches:
        kind = record.__class__
        for name, part in records.parts_of(record).items() if records.is_record(record) else ():
            if given.keys().isdisjoint(fields.get(name, ())):
                if not (records.is_model(kind) and name in records.given_fields(record)):
                    yield path, kind, name, part


def lost_member(matches: list[Match], is_old: Callable[[Path, str], bool]) -> Iterator[Difference]:
    """Yields a member of the input that is lost while a field anywhere in the value has a new default.

    Beside an old default, the member is no evidence: the sender may have added one that the class has never had.
    """
    if ignored := ignored_member(matches, is_old):
        yield Difference(ignored, True)
    for record, member in itertools.islice(_lost(matches), 1):
        for path, kind, name, _ in _absent(matches):
            if not is_old(path, name):
                yield Difference(_replaced(record, member, kind, name), True)
                return


def _replaced(record: Any, member: str, kind: Any, name: str) -> str:
    lost = f"{type(record).__name__} would lose the recorded field {member}"
    return f"{lost}, and {kind.__name__} would use a default for {name}"


def _former_fields(tagged: list[Match]) -> Iterator[tuple[Match, str]]:
    """Yields the fields that records had when they were recorded with their classes, and have no more."""
    for match in tagged:
        for record, member in _lost([match]):
            if type(written := _json(record)) is dict and member not in written:  # A serializer may add members.
                yield match, member


def _former_defaults(value: Any, filled: list[Any]) -> Iterator[tuple[Any, str, Any]]:
    """Yields each recorded default that has no field any more: its record, its name, and its data."""
    for path, name, data in filled:
        if records.is_record(record := records.find(value, tuple(path))) and not name.startswith("_"):
            if name not in records.names_in_json(record.__class__) and name not in getattr(record, "__dict__", {}):
                yield record, name, data


def lost_field(
    value: Any, matches: list[Match], tagged: list[Match], filled: list[Any], scope: Mapping[str, Any]
) -> Iterator[Difference]:
    """Yields a field that the first delivery certainly had, and that is lost while any field has its default.

    That only warns if all of these were defaults in the first delivery too, as after an unused field was removed.
    `matches` pairs the records with their input, and `tagged` with the values that the first delivery has recorded.
    """
    former, gone = list(_former_fields(tagged)), list(_former_defaults(value, filled))
    old = {(tuple(path), name) for path, name, _ in filled}
    new_defaults: list[tuple[Any, str, Any]] = []
    old_defaults, migrated = [], set()
    for path, record, given, fields, _, _ in matches if former or gone else ():
        kind = record.__class__
        for name, part in records.parts_of(record).items() if records.is_record(record) else ():
            is_sent = not given.keys().isdisjoint(fields.get(name, [name]))
            if (path, name) in old:
                old_defaults += [] if is_sent else [(kind, name, part)]
            elif not (name in records.given_fields(record) if records.is_model(kind) else is_sent):
                (old_defaults if is_sent else new_defaults).append((kind, name, part))
            elif not is_sent:  # A validator has set this field, so it may have moved the lost member there.
                migrated.add(id(record))
    taken = new_defaults or old_defaults
    lost = [(match.record, member) for match, member in former if id(match.record) not in migrated]
    fails = bool(lost or new_defaults)
    for record, name, data in gone:
        with contextlib.suppress(Exception):  # The class of the default may be gone too.
            default = tags.from_tagged(data, scope)
            if any(is_same(default, part) for _, _, part in taken):
                continue
        lost.append((record, name))
    if lost and taken:
        yield Difference(_replaced(*lost[0], *taken[0][:2]), fails)


def was_read_whole(value: Any, record: Mapping[str, Any], hints: Sequence[Any]) -> bool:
    """Whether the first delivery had the members that a union now loses. If it had not, it has recorded a verdict."""
    kept = verdicts.under_other_types(record.get("accepted", {}), hints)
    return "accepted" not in record or any(_former_fields(records_with_data(kept, value)))


def changed_values(matches: list[Match], first: Callable[[Any, str, Any], Any]) -> Iterator[Difference]:
    """Yields the fields that validators give another value than they had.

    `first` gives that earlier value, from the class of the record, the name of the field, and the field's data.
    """
    for _, record, given, fields, _, _ in matches:
        kind = record.__class__
        for name, part in records.parts_of(record).items() if records.is_record(record) else ():
            sent = [given[key] for key in fields.get(name, ()) if key in given]
            validates = partial.validates_field(kind, name) if records.is_model(kind) else records.validates(kind)
            if not sent or not validates:
                continue
            try:
                old = first(kind, name, sent[0])
            except Exception:  # A validator that converts data of an earlier type is a migration.
                continue
            if any(records.is_record(each) for _, each in records.walk(part)):  # Each record has its own match.
                is_changed = not records.is_record(part) and len(records.parts_of(old)) != len(records.parts_of(part))
            else:
                is_changed = _json(old) != _json(part)
            if is_changed:
                yield Difference(f"a validator now gives {kind.__name__}.{name} another value than it had", False)


def _without_validators(kind: Any, name: str, data: Any) -> Any:
    """Plain data that fits is returned as it is, because an annotation may have a validator inside it."""
    hint = _declared(kind)[name]
    if _has_type(data, hint):
        return data
    return records.as_declared(kind, name, data) if records.is_model(kind) else tags.from_json(data, hint)


def lost_in_union(matches: list[Match], hints: Sequence[Any]) -> str:
    """Describes a lost member that belongs to another class of a union, if no Literal field tells the classes apart."""
    unions = None
    for record, member in _lost(matches):
        if unions is None:
            unions = [choices for each in values.all_hints(hints) if len(choices := alternatives(each)) > 1]
        for rival in (each for choices in unions if type(record) in choices for each in choices):
            fields = _declared(rival) if isinstance(rival, type) else {}
            if member in fields and not any(typing.get_origin(hint) is typing.Literal for hint in fields.values()):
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
        is_required = (field := records.field_of(kind, name)) is not None and field.is_required()
        if part is None and not is_tagged and is_required and not is_old(path, name):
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
    for path, record, given, fields, _, _ in matches:
        hints = _declared(kind := record.__class__)
        for name, part in records.parts_of(record).items() if records.is_record(record) else ():
            if _has_type(part, hints.get(name, Any)):
                continue
            if fresh is None:
                fresh = NOTHING
                with contextlib.suppress(Exception):  # A validator may raise anything.
                    fresh = decode()
            others = records.parts_of(records.find(fresh, path))
            text = _keeps(kind, name, part)
            pair = _other_classes(part, others[name]) if name in others else None
            kinds = {JSON_KINDS.get(type(_json(each)), "object") for each in pair or ()}
            if pair and ("null" not in kinds or not _accepts(kind, name, part)):
                yield Difference(text, len(kinds) > 1)
            elif fresh is NOTHING and records.is_plain(part) and not partial.may_convert(kind, name):
                sent = [given[key] for key in fields[name] if key in given]
                if part in sent and not _accepts(kind, name, part):
                    yield Difference(text, True)


def retyped_fields(tagged: list[Match]) -> Iterator[Difference]:
    """Yields the fields of dataclasses that were recorded with another type, since no constructor checks that.

    Programs often hold None or a tuple in a field that declares neither, so those do not count.
    """
    for record in [each.record for each in tagged if not records.is_model(type(each.record))]:
        hints = _declared(record.__class__)
        for name, part in records.parts_of(record).items() if records.is_record(record) else ():
            if part is not None and type(part) is not tuple and not _has_type(part, hints.get(name, Any)):
                yield Difference(_keeps(record.__class__, name, part), False)


def _keeps(kind: Any, name: str, part: Any) -> str:
    declared = values.describe_hint(_declared(kind)[name])
    return f"{kind.__name__}.{name} keeps its recorded {type(part).__name__}, but is now declared as {declared}"


def _accepts(kind: Any, name: str, part: Any) -> bool:
    """Pydantic accepts some values that are not instances of the declared class, such as text for EmailStr."""
    if part is None and getattr(records.field_of(kind, name), "allow_none", False):
        return True
    with contextlib.suppress(Exception):
        records.as_declared(kind, name, tags.to_json(part))
        return True
    return False


def find(
    data: Any, value: Any, matches: list[Match], decode: Callable[[Any], Any], record: Mapping[str, Any],
    scope: Mapping[str, Any], hints: Sequence[Any] | None,
) -> Iterator[Difference]:
    """`value` is what the function receives for `data`, and `record` is what its first delivery has recorded.

    `hints` has the types whose verdict a first delivery records. It is None if `data` was recorded with its classes.
    """
    filled, is_tagged = record.get("filled", []), hints is None

    def fill() -> set[Any]:
        with contextlib.suppress(Exception):  # A validator may refuse the value by now.
            return defaults.recordable(value, data, decode)
        return set()

    is_old = _old_defaults(value, filled, None if is_tagged else fill)
    yield from lost_member(matches, is_old)
    kept = records_with_data(verdicts.under_other_types(record.get("accepted", {}), hints or ()), value)
    inner = [  # These records are inside a recorded default.
        each._replace(path=(*path, name, *each.path)) for path, name, part in filled if type(part) not in records.ATOMS
        for each in records_with_data(part, records.find(value, (*path, name)))
    ]
    yield from lost_field(value, matches + inner, matches if is_tagged else kept + inner, filled, scope)
    for match, member in itertools.islice(_former_fields(matches if is_tagged else []), 1):
        yield Difference(f"{type(match.record).__name__} would lose the recorded field {member}", False)
    yield from new_fields(matches, filled, is_old, lambda: defaults.decode_again(data, decode, filled), is_tagged)
    if is_tagged:
        yield from retyped_fields(matches)
    if record:
        yield from kept_differences(matches, lambda: defaults.decode_again(data, decode, filled))
    yield from changed_values(kept, lambda kind, name, part: tags.from_tagged(part, scope))
    if hints and "accepted" not in record and verdicts.has_validators(hints):  # The first types had no validators.
        yield from changed_values(matches, _without_validators)

"""The one path of the program's values: arguments, signals, requests, replies, results, chunks and details of errors.

A value leaves through `to_checked_json`, and arrives through `from_json`. What only its own function reads, such
as the result of `ctx.run`, takes `to_checked_tags` and `from_tagged`. The sender decodes the value itself, and
compares the two. A value whose data would change is refused. One that only changes its class gets a warning.
"""

from __future__ import annotations

import collections.abc
import contextlib
import datetime
import json
import math
import operator
import typing
from typing import Any, Callable, Iterator, Mapping, NamedTuple

from . import limits, marks, plans, records, scalars, values
from .asyncio_private import running_loop
from .converters import converter_for
from .logs import warn
from .loop import Loop
from .records import ATOMS, Path, generic_parts, is_plain, is_record, is_secret
from .values import EXACT, TAGGED, from_json, from_tagged, to_json

MASK = "*" * 10  # What pydantic writes for a secret.
SAME: Any = object()  # In place of an annotation: the value is recorded with its classes.
UNCHANGING = (str, int, float, bool, Any)  # Plain JSON with such an annotation arrives as it is, or is refused.
EXACT_ATOMS = ATOMS - {float}  # Each of their values has a JSON form.
WARNINGS_PER_MESSAGE = 5
ADVICE = "load them if the receiver stores the row; Model(**fields), or an older worker, gives them their defaults"
ROW_ADVICE = "send its key, or a model of the fields that you need"
CONTAINERS = (list, tuple, set, frozenset, collections.abc.Mapping)

_severity = operator.attrgetter("loses_data", "loses_precision")


class Difference(NamedTuple):
    path: Path
    text: str
    loses_data: bool
    # True if a field's own serialization explains it, and False if a validator or a secret rules that out.
    is_declared: bool | None = None
    loses_precision: bool = False  # It arrives unequal. That only warns, because released versions accept it.

    def describe(self, where: str) -> str:
        return where + "".join(f".{key}" if isinstance(key, str) else f"[{key[0]}]" for key in self.path) + self.text


class _CycleError(RecursionError, ValueError):
    """Programs catch the first for a dataclass, and the second for a model of pydantic 2."""


def always() -> bool:
    return True


def load_fields(value: Any, where: str, warning: Callable[[str], None]) -> bool:
    """Reads the declared fields of all records in a value. Warns and returns False if a part will not be sent.

    Raises TypeError if that is a column or a loaded relationship of an ORM's row.
    """
    try:
        unreadable = list(_unreadable(value, ()))
    except RecursionError:
        why = "as a mapped dataclass does through a relationship that leads back to it"
        raise _CycleError(f"{where} contains itself, {why}; send a model without that field") from None
    refused = next((found for found in unreadable if found.loses_data), None)
    if refused and _refuses_rows():
        raise TypeError(refused.describe(where))
    for found in unreadable[:WARNINGS_PER_MESSAGE]:
        warning(found.describe(where))
    return not unreadable


def _refuses_rows() -> bool:
    """Release 0.10 sent incomplete rows, and the functions that have done so must replay."""
    loop = running_loop()
    return not isinstance(loop, Loop) or (not loop.owner.ended and loop.owner.changed("clusterd:refused-row"))


def with_unreadable_listed(value: Any, where: str) -> Any:
    """Returns the value, or its JSON if that must tell the cluster which fields not to give their defaults."""
    return value if load_fields(value, where, warn) else marks.mark(value, to_json(value), marks_unset=False)


def _unreadable(value: Any, path: Path) -> Iterator[Difference]:
    if converter_for(type(value)):
        return
    if not is_record(value):
        if names := marks.unreadable_members(value):
            yield Difference(path, f" lacks fields that its sender could not read: {', '.join(names)}; {ADVICE}", False)
        for position, part in records.parts_of(value).items():
            if type(part) not in ATOMS and not is_plain(part):
                yield from _unreadable(part, (*path, [position]))
        return
    found, errors = records.read_fields(value)
    kind = type(value).__name__
    if errors and (names := records.unreadable_fields(value)):
        text = f"{', '.join(names)} ({type(errors[names[0]]).__name__})"
        if records.is_row(value):
            yield Difference(path, f" is a row of {kind} without the columns {text}; load them, or {ROW_ADVICE}", True)
        else:
            yield Difference(path, f" has fields that cannot be read, so they are not sent: {text}; {ADVICE}", False)
    if names := records.loaded_relationships(value, found):
        text = f" is a row of {kind} with loaded relationships, which would be lost: {', '.join(names)}"
        yield Difference(path, f"{text}; {ROW_ADVICE}", True)
    for name, part in found.items():
        if type(part) not in ATOMS and not is_plain(part) and name not in records.excluded_fields(type(value)):
            yield from _unreadable(part, (*path, name))


def to_checked_json(value: Any, hint: Any, where: str, refuses: Callable[[], bool] = always) -> Any:
    """Returns plain JSON for a receiver that has the annotation `hint`: object for none, and Any if unknown.

    That may be the value itself, so encode it before the program can change it.
    Raises TypeError if the receiver would get other data, unless `refuses` then returns False.
    """
    if (type(value) is hint or hint is Any) and type(value) in EXACT_ATOMS:
        return value
    if is_plain(value, finite=True):
        return _as_it_is(value, hint, where)
    if not (outline := plans.outline(value)):
        load_fields(value, where, warn)
    data = marks.mark(value, to_json(value))
    if outline and hint is Any:  # It has no secret, and nothing else matters to a receiver of plain JSON.
        return data
    try:
        got = from_json(data, hint, where)
        if outline and plans.is_unchanged(outline, got):
            return data
        found = _worst(_compare(value, got, hint, (), hint is not Any))
    except Exception as error:
        found = Difference((), f" cannot be read back: {error}", True)
    if found and (found.loses_data or hint is not Any):
        _report(found, where, refuses, warn)
    if not (found and found.loses_data):
        warn_of_lost_number(value, lambda: "null" in json.dumps(data), where)
    return data


def _as_it_is(plain: Any, hint: Any, where: str) -> Any:
    if found := next(_plain_changes(plain, hint, ()), None):
        warn(found.describe(where))
    return plain


def warn_of_lost_number(value: Any, has_null: Callable[[], bool], where: str) -> None:
    """Pydantic 2 writes null for inf and nan, which no comparison finds if the receiver gets plain JSON.

    This is not refused, because journals that have sent such a value must replay.
    """
    with contextlib.suppress(Exception):  # Some models can be dumped only as JSON.
        if has_null() and (found := next(_non_finite(value, ()), None)):
            warn(found.describe(where))


def _non_finite(value: Any, path: Path) -> Iterator[Difference]:
    if converter_for(type(value)):
        return
    if isinstance(value, float) and not math.isfinite(value):
        yield Difference(path, f" is {value}, which is not a JSON number; by default, pydantic sends null for it", True)
    elif records.is_model(type(value)) and hasattr(value, "model_dump"):
        yield from _non_finite(value.model_dump(warnings=False), path)
    elif is_record(value):
        yield from _non_finite(records.field_values(value), path)
    elif isinstance(value, CONTAINERS):
        for key, item in value.items() if isinstance(value, collections.abc.Mapping) else enumerate(value):
            if type(item) not in EXACT_ATOMS:
                yield from _non_finite(item, (*path, [repr(key)]))


def to_checked_message(
    value: Any, where: str, refuses: Callable[[], bool] = always, refuses_model: Callable[[], bool] = always,
    refuses_declared: Callable[[], bool] = lambda: False,
) -> Any:
    """For a signal, a request or a reply. Its receiver's type is unknown, so each record is read as its own class.

    `refuses_declared` replaces `refuses_model` if the serialization that the fields declare explains all changes.
    """
    data = to_checked_json(value, Any, where, refuses)
    if data is value:  # It has no records.
        return data
    changes = sorted(_record_changes(value, ()), key=lambda each: bool(each.is_declared))
    if found := next((each for each in changes if each.loses_data), None):
        _report(found, where, refuses_declared if found.is_declared else refuses_model, warn)
    for each in [each for each in changes if not each.loses_data][:WARNINGS_PER_MESSAGE]:
        warn(each.describe(where))
    return data


def _record_changes(value: Any, path: Path) -> Iterator[Difference]:
    """A record that cannot be read back is not a loss, because a receiver with another type may accept it."""
    if is_record(value):
        try:
            got = from_json(marks.mark(value, to_json(value)), type(value))
        except Exception as error:
            text = f" cannot be read back as {type(value).__name__}, so a receiver with that type will not get it"
            yield Difference(path, f"{text}: {error}", False)
            return
        with contextlib.suppress(Exception):
            if not ((outline := plans.outline(value)) and plans.is_unchanged(outline, got)):
                yield from list(_compare(value, got, type(value), path, True))
    elif scalars.has_nanoseconds(value) and not converter_for(type(value)):
        yield _lost_nanoseconds(value, path)
    elif isinstance(value, CONTAINERS) and not converter_for(type(value)):
        for key, item in value.items() if isinstance(value, collections.abc.Mapping) else enumerate(value):
            if type(item) not in ATOMS:
                yield from _record_changes(item, (*path, [repr(key)]))


def to_checked_result(value: Any, hint: Any) -> Any:
    """The result of a step or a run must fit its annotation, because the function could not continue otherwise."""
    if type(value) is not hint:
        is_json = is_plain(value, finite=True)
        if is_json or is_plain(value):
            limits.enforcing(from_json, value, hint, "the result")
        if is_json:
            return _as_it_is(value, hint, "the result")
    return limits.enforcing(to_checked_json, value, hint, "the result")


def _plain_changes(data: Any, hint: Any, path: Path) -> Iterator[Difference]:
    """Plain JSON changes only if a record lacks one of its members, or a union prefers another type for it."""
    if hint is Any or hint is object or data is None or hint is type(data):
        return
    if typing.get_origin(hint) is type(data) and (typing.get_args(hint) or (Any,))[-1] in UNCHANGING:
        return
    choices = [each for each in alternatives(hint) if each is not values.NONE]
    kind, parts = typing.get_origin(choices[0]) or choices[0] if choices else None, _type_arguments(type(data), hint)
    if len(choices) != 1:
        with contextlib.suppress(TypeError):
            if type(data) is str and str in choices and type(got := from_json(data, hint)) is not str:
                yield Difference(path, f" would arrive as {type(got).__name__} instead of str; put str first", False)
    elif type(data) is dict and (known := values.fields(kind)) and not converter_for(kind):
        for name, item in data.items():
            if name in known:
                yield from _plain_changes(item, known[name][0], (*path, name))
            else:
                yield Difference((*path, name), f" is not a field of {kind.__name__}, and may be dropped", False)
    elif type(data) in (list, dict) and parts and kind is not tuple and parts[-1] not in UNCHANGING:
        for key, item in data.items() if type(data) is dict else enumerate(data):
            yield from _plain_changes(item, parts[-1], (*path, [repr(key)]))


def to_checked_tags(value: Any, scope: Mapping[str, Any], where: str, warning: Callable[[str], None] = warn) -> Any:
    """Returns JSON for from_tagged, or raises TypeError. It prefers the form that the journals since 0.3 have."""
    if is_plain(value) and not values.has_unstorable(value):
        return value
    load_fields(value, where, warning)
    data, found = try_tags(value, scope, TAGGED)
    if found:
        exact, remaining = try_tags(value, scope, EXACT)
        if not remaining or _severity(remaining) < _severity(found) or (data is None and exact is not None):
            data, found = exact, remaining
    if found:
        _report(found, where, always, warning)
    return data


def try_tags(value: Any, scope: Mapping[str, Any], form: int) -> tuple[Any, Difference | None]:
    """Returns JSON for from_tagged, and the worst way in which the value would change."""
    try:
        if values.has_unstorable(data := to_json(value, form)):
            raise ValueError("a model that writes itself has text with NUL; use bytes")
    except (TypeError, ValueError) as error:
        return None, Difference((), f": {error}", True)
    try:
        return data, _worst(_compare(value, from_tagged(data, scope), SAME, (), True))
    except Exception as error:
        return data, Difference((), f" cannot be read back: {error}", True)


def _report(found: Difference, where: str, refuses: Callable[[], bool], warning: Callable[[str], None]) -> None:
    if found.loses_data and refuses():
        raise TypeError(found.describe(where))
    warning(found.describe(where))


def _worst(differences: Iterator[Difference]) -> Difference | None:
    return max(differences, key=_severity, default=None)


def is_same(one: Any, other: Any) -> bool:
    return _is_equal_json(one, other) or next(_compare(one, other, SAME, (), True), None) is None


def _compare(sent: Any, got: Any, hint: Any, path: Path, strict: bool) -> Iterator[Difference]:
    """Without `strict`, the receiver is known to get plain JSON, so only secrets matter."""
    kind = type(sent)
    if (kind in ATOMS or kind is marks.PartialKey) and type(got) in ATOMS and sent == got:
        return
    if not strict:
        yield from _masked(sent, got, path)
    elif converter := converter_for(kind):
        if type(got) is not kind:
            yield from _other_class(sent, got, hint, path)
        elif not is_same(converter.encode(sent), converter.encode(got)) or _unequal(sent, got):
            why = "" if hint is SAME else "; with an annotation, its decode function gets plain JSON"
            yield Difference(path, f" would change: the converter for {kind.__name__} does not restore it{why}", True)
    elif type(got) is not kind and (builtin := scalars.to_builtin(sent)) is not sent:
        yield from _compare(builtin, got, hint, path, strict)
    elif is_secret(sent):
        if not is_secret(got) or sent.get_secret_value() != got.get_secret_value():
            yield _secret(path)
    elif type(got) is not kind and not (is_record(sent) and generic_parts(kind)[0] is generic_parts(type(got))[0]):
        yield from _other_class(sent, got, hint, path)
    elif is_record(sent):
        yield from _compare_records(sent, got, hint, path)
    elif isinstance(sent, CONTAINERS):
        yield from _compare_items(sent, got, hint, path)
    elif isinstance(sent, datetime.datetime) and sent.isoformat() == got.isoformat():
        zone = getattr(sent.tzinfo, "key", "UTC")
        if zone not in ("UTC", getattr(got.tzinfo, "key", None)):
            yield Difference(path, f" keeps its offset, but not its time zone {zone}", False)
    elif isinstance(sent, datetime.time) and sent.tzinfo and not got.tzinfo:
        yield Difference(path, f" would arrive without its time zone {sent.tzinfo}", False)
    elif _unequal(sent, got) and repr(sent) != repr(got):
        yield Difference(path, f" would arrive as {got!r:.80} instead of {sent!r:.80}", True)


def _unequal(sent: Any, got: Any) -> bool:
    """Some classes compare by identity, and arrays give no single answer."""
    kind: Any = type(sent)
    with contextlib.suppress(Exception):
        return sent is not got and kind.__eq__ is not object.__eq__ and (sent == got) is False
    return False


def _secret(path: Path) -> Difference:
    advice = "pass its name and read it inside the step, or send get_secret_value() to store it in the cluster"
    return Difference(path, f" is a secret, which would arrive masked; {advice}", True, False)


def _lost_nanoseconds(sent: Any, path: Path) -> Difference:
    base = "datetime" if isinstance(sent, datetime.datetime) else "timedelta"
    advice = f'use its round("us"), or register a converter for {type(sent).__name__}'
    return Difference(path, f" loses its nanoseconds when it arrives as {base}; {advice}", False, loses_precision=True)


def _masked(sent: Any, got: Any, path: Path) -> Iterator[Difference]:
    if MASK in json.dumps(got, default=str):
        for inner, part in records.walk(sent):
            if is_secret(part) and not converter_for(type(part)):
                yield _secret((*path, *(key if isinstance(key, str) else [key] for key in inner)))


def _other_encodings(sent: Any, got: Any, path: Path) -> Iterator[Difference]:
    """A model writes durations and bytes in its own way, so it and another class misread each other's."""
    if type(sent) is type(got) and type(sent) in (datetime.timedelta, bytes) and sent != got:
        text = f" would arrive as {got!r:.80} instead of {sent!r:.80}; send the class that the receiver declares"
        yield Difference(path, text, False, loses_precision=True)
    parts, others = (each if isinstance(each, dict) else records.parts_of(each) for each in (sent, got))
    for key, part in parts.items():
        if type(part) not in ATOMS and key in others:
            yield from _other_encodings(part, others[key], (*path, key if isinstance(key, str) else [key]))


def _other_class(sent: Any, got: Any, hint: Any, path: Path) -> Iterator[Difference]:
    kind, other = type(sent), type(got)
    text = f" would arrive as {other.__name__} instead of {kind.__name__}"
    choices = [typing.get_origin(each) or each for each in alternatives(hint)]
    if is_record(got):
        yield from _other_encodings(sent, got, path)
    if got is not None and kind in choices and other in choices:
        yield Difference(path, text + ", because both have the same JSON form; add a field that tells them apart", True)
    elif is_record(sent) and is_record(got):
        kept = records.field_values(got)
        lost = [name for name in records.field_values(sent) if name not in kept]
        if hint is SAME or (lost and isinstance(sent, other)):
            without = f", without {', '.join(lost)}" if lost else ""
            yield Difference(path, f"{text}{without}; name {kind.__name__} in the annotation", True)
        elif isinstance(sent, other):
            yield from _compare_records(sent, got, hint, path)
        yield Difference(path, text, False)
    elif isinstance(sent, other) and kind.__module__ != "builtins":
        members = [name for name in getattr(sent, "__dict__", ()) if not name.startswith("_")]
        lost = [name for name in members if not (isinstance(sent, dict) and name in sent)]
        if converter_for(kind) or (lost and isinstance(sent, (list, tuple, set, dict, str))):
            without = f", without {', '.join(lost)}" if lost else ""
            yield Difference(path, f"{text}{without}; use a dataclass, or give it a converter of its own", True)
        elif isinstance(sent, CONTAINERS):
            yield from _compare_items(sent, got, hint, path)
        yield _lost_nanoseconds(sent, path) if scalars.has_nanoseconds(sent) else Difference(path, text, False)
    elif isinstance(sent, CONTAINERS) and isinstance(got, CONTAINERS):
        yield from _compare_items(sent, got, hint, path)
        if hint is SAME or hint is Any or (hint is object and kind is not tuple):
            yield Difference(path, text, False)
    else:
        yield from _masked(sent, got, path)
        is_field = any(isinstance(key, str) for key in path)
        is_json = is_plain(sent) or marks.unreadable_members(sent)
        if hint is SAME or got is None or is_field or not is_json:  # Otherwise the annotation asks for this.
            yield Difference(path, text, got is None or hint is SAME)


def alternatives(hint: Any) -> tuple[Any, ...]:
    kind, parts = typing.get_origin(hint), typing.get_args(hint)
    if kind is typing.Annotated:
        return alternatives(parts[0])
    return tuple(each for part in parts for each in alternatives(part)) if kind in values.UNIONS else (hint,)


def _type_arguments(kind: Any, hint: Any) -> tuple[Any, ...]:
    """Those of the alternative that a value of this class belongs to."""
    choices = [each for each in alternatives(hint) if typing.get_args(each)]
    return typing.get_args(next((each for each in choices if typing.get_origin(each) is kind), (*choices, None)[0]))


def _field_hint(kind: Any, name: str, hint: Any) -> Any:
    if hint is SAME:
        return SAME
    if records.is_model(kind):
        return records.field_hint(records.model_fields(kind).get(name))
    variables = dict(zip(getattr(kind, "__parameters__", ()), _type_arguments(kind, hint)))
    return values.substitute((values.fields(kind) or {}).get(name, (Any,))[0], variables)


def _has_json_form(value: Any) -> bool:
    with contextlib.suppress(TypeError, ValueError, RecursionError):
        to_json(value)
        return True
    return False


def _is_equal_json(sent: Any, got: Any) -> bool:
    if type(sent) in ATOMS:
        return type(got) in ATOMS and sent == got
    return is_plain(sent, finite=True) and is_plain(got) and sent == got


def _compare_records(sent: Any, got: Any, hint: Any, path: Path) -> Iterator[Difference]:
    (fields, errors), arrived = records.read_fields(sent), records.field_values(got)
    for name in records.unreadable_fields(sent) if errors else ():
        if name in arrived:
            yield Difference((*path, name), " cannot be read, and would arrive with a default", True)
    for name, value in fields.items():
        if name not in arrived:
            yield Difference((*path, name), " would be lost", True)
        elif not _is_equal_json(value, arrived[name]):
            found = _compare(value, arrived[name], _field_hint(type(got), name, hint), (*path, name), True)
            yield from (_explained(each, type(sent), name) for each in found)
    for name in arrived if len(arrived) > len(fields) and type(got) is type(sent) else ():
        if name not in fields and name not in errors:  # Such as a computed one.
            yield Difference((*path, name), " would arrive as an extra field", False, loses_precision=True)
    if hint is not SAME and records.is_model(type(sent)) and records.is_model(type(got)):
        for name in sorted((records.given_fields(got) ^ records.given_fields(sent)) & fields.keys()):
            yield Difference((*path, name), " would change between set and unset", False)
    if others := records.other_attributes(sent, fields):
        rebuilt = records.other_attributes(got, arrived)
        for name, value in others.items():
            if name not in rebuilt:
                yield Difference((*path, name), " is not a field, and would be lost", False)
            elif _has_json_form(value) and not is_same(value, rebuilt[name]):
                yield Difference((*path, name), " is not a field, and would change", not name.startswith("_"))


def _explained(found: Difference, kind: Any, field: str) -> Difference:
    if not found.loses_data or found.is_declared is False or not records.is_model(kind):
        return found
    if records.validates_field(kind, field):
        return found._replace(is_declared=False)
    return found._replace(is_declared=True) if records.serializes_field(kind, field) else found


def _compare_items(sent: Any, got: Any, hint: Any, path: Path) -> Iterator[Difference]:
    is_mapping = isinstance(sent, collections.abc.Mapping)
    if is_mapping != isinstance(got, collections.abc.Mapping):
        return  # The annotation asks for this conversion.
    if len(sent) != len(got):
        yield Difference(path, f" would arrive with {len(got)} items instead of {len(sent)}", True)
        return
    parts = tuple(_field_hint(type(got), name, hint) for name in getattr(got, "_fields", ()))
    parts = parts or _type_arguments(type(got), hint)
    keyed = next((each for each in alternatives(hint) if hasattr(each, "__required_keys__")), None)  # A TypedDict.
    parts = (SAME,) if hint is SAME else tuple(part for part in parts if part is not Ellipsis) or (object,)
    if is_mapping:
        for (key, value), position in zip(sent.items(), got):
            if key not in got:
                yield Difference(path, f" would arrive with the key {position!r:.80} instead of {key!r:.80}", False)
            inner = _field_hint(keyed, key, hint) if keyed else parts[-1]
            yield from _compare(value, got[key if key in got else position], inner, (*path, [repr(key)]), True)
    elif isinstance(sent, (set, frozenset)) or isinstance(got, (set, frozenset)):
        if type(sent) is type(got) and sent != got:
            yield Difference(path, " would arrive with other items", to_json(sent) != to_json(got))
        elif any(marks.has_marks(marks.mark(item, to_json(item))) for item in sent if is_record(item)):
            yield Difference(path, " is a set, so the fields of its models would all arrive as set", False)
    else:
        for index, (value, other) in enumerate(zip(sent, got)):
            yield from _compare(value, other, parts[min(index, len(parts) - 1)], (*path, [index]), True)

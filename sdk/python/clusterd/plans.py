"""Checks the round trip of ordinary models and dataclasses quickly.

roundtrip.py decodes a value and compares the two in a way that can explain any difference, which takes several walks.
Most values have no difference. This module proves that with one short walk of each, which gives its outline. It uses a
plan that it makes once for each class. A value has no outline if any part of it might need a warning or a mark, and
then roundtrip.py decides, as it does if two outlines differ. So nothing here reports a fault.

The value is really encoded and decoded, so a plan need not know what a class's constraints and validators do.
"""

from __future__ import annotations

import dataclasses
import datetime
import enum
import json
import math
from typing import Any, Callable, Iterable, Mapping, NamedTuple

from . import converters, records, values
from .json_text import encode_value
from .records import ATOMS, TAG, UNREADABLE, Path

PLANS = 1024  # A program may create classes without end.
SIMPLE = ATOMS - {float}
TEXT = frozenset([str])
TIMES = (datetime.datetime, datetime.time)


class _Doubt(Exception):
    """The value needs the full check."""


class _Plan(NamedTuple):
    names: tuple[str, ...]
    read: Callable[[Any], Mapping[str, Any]]
    given: Callable[[Any], set[str]] | None  # For a model, it gives the fields that are set.


class Outline(NamedTuple):
    """Two values with equal `parts` have the same classes and data."""

    parts: list[Any]
    # Each model, in the order of records.models_in, with its path from the outermost model and the set of its fields
    # that did not get their defaults.
    models: list[tuple[Path, Any, set[str]]]


_plans: dict[type, _Plan | None] = {}  # None stands for a class that needs the full check.
_leaves: set[type] = set()  # The classes whose values need only to be equal.


def _forget() -> None:
    _plans.clear()
    _leaves.clear()


converters.on_register.append(_forget)


def _is_leaf(kind: type) -> bool:
    if issubclass(kind, enum.Enum):
        return all(type(member.value) in SIMPLE for member in kind)
    return (kind in values.TEXTS and kind not in TIMES) or kind is datetime.timedelta


def _plan(kind: type) -> _Plan | None:
    if records.is_model(kind):
        is_ordinary = records.is_ordinary_model(kind)
        return _Plan(tuple(records.model_fields(kind)), *records.model_readers(kind)) if is_ordinary else None
    if records.is_ordinary_dataclass(kind) and not issubclass(kind, (enum.Enum, list, tuple, dict)):
        return _Plan(tuple(each.name for each in dataclasses.fields(kind)), records.attributes_of, None)
    return None


def _learn(kind: type) -> None:
    """Adds a class to the plans or to the leaves."""
    if len(_plans) + len(_leaves) >= PLANS:
        _forget()
    if converters.converter_for(kind) or hasattr(kind, "get_secret_value"):
        _plans[kind] = None
    elif _is_leaf(kind):
        _leaves.add(kind)
    else:
        _plans[kind] = _plan(kind)


def _is_ordinary_time(time: datetime.datetime | datetime.time) -> bool:
    """Whether it travels as text that says all about its time zone, if it has one."""
    has_fixed_offset = time.tzinfo is None or (not hasattr(time.tzinfo, "key") and time.utcoffset() is not None)
    return has_fixed_offset and not converters.converter_for(type(time))


def _visit(items: Iterable[tuple[Any, Any]], path: Path | None, found: Outline) -> None:
    """`path` is None outside of models. It visits every part of a value, so it makes a call only for a container."""
    parts = found.parts
    for key, item in items:
        kind = type(item)
        if kind in SIMPLE:
            parts.append(item)
        elif kind in _leaves:
            parts += kind, item
        elif kind is list and SIMPLE.issuperset(map(type, item)):
            parts.append(item)
        elif plan := _plans.get(kind):
            fields, inner = plan.read(item), None if path is None else (*path, key)
            if tuple(fields) != plan.names:
                raise _Doubt
            if plan.given:
                found.models.append((inner := inner or (), item, plan.given(item)))
            parts.append(kind)
            _visit(fields.items(), inner, found)
        elif kind is float and math.isfinite(item) or kind in TIMES and _is_ordinary_time(item):
            parts += kind, item
        elif kind is list or kind is tuple and not converters.converter_for(kind):
            parts += kind, len(item)
            _visit(enumerate(item), None if path is None else (*path, key), found)
        elif kind is dict and TEXT.issuperset(map(type, item)) and TAG not in item:
            parts += kind, tuple(item)
            _visit(enumerate(item.values()), None if path is None else (*path, key), found)
        elif kind in _plans:
            raise _Doubt
        else:
            _learn(kind)
            _visit([(key, item)], path, found)


def outline(value: Any) -> Outline | None:
    """Runs none of the program's code, and loads no field of an ORM's row."""
    found = Outline([], [])
    try:
        _visit([(0, value)], None, found)
    except Exception:  # This includes the RecursionError of a value that contains itself.
        return None
    return found


def _matching(sent: Outline, got: Any) -> Outline | None:
    arrived = outline(got)
    try:
        return arrived if arrived and arrived.parts == sent.parts else None
    except Exception:  # A signalling NaN, or an enum with its own __eq__.
        return None


def is_unchanged(sent: Outline, got: Any) -> bool:
    """Whether `got` has this outline, and its models have the same fields set."""
    arrived = _matching(sent, got)
    return arrived is not None and [each[2] for each in arrived.models] == [each[2] for each in sent.models]


def encode_tagged(value: Any, scope: Mapping[str, Any]) -> tuple[bytes, Any] | None:
    """Returns the text of `to_checked_tags` and what `from_tagged` makes of it, or None if there is any doubt."""
    if not (sent := outline(value)):
        return None
    names = [sorted(vars(model).keys() - given) for _, model, given in sent.models]
    unset: dict[int, list[Any]] = {}  # By the id of each outermost model.
    for (path, model, _), absent in zip(sent.models, names):
        if not path:
            listed = unset[id(model)] = []
        if absent:
            listed.append([list(path), absent])
    try:
        data, copy = _with_tags(value, unset, scope)
        text = encode_value(data)
    except Exception:
        return None
    if not (arrived := _matching(sent, copy)):
        return None
    for (_, _, given), absent in zip(arrived.models, names):
        given.difference_update(absent)
    return text, copy


def _with_tags(value: Any, unset: Mapping[int, list[Any]], scope: Mapping[str, Any]) -> tuple[Any, Any]:
    """Gives `to_json(value, TAGGED)` and its decoded form, in which all fields of models are still set."""
    kind = type(value)
    if kind in ATOMS:
        return value, value
    if kind is list or kind is tuple:
        pairs = [_with_tags(item, unset, scope) for item in value]
        items, copies = [each[0] for each in pairs], [each[1] for each in pairs]
        return (items, copies) if kind is list else ({TAG: "tuple", "value": items}, tuple(copies))
    if kind in values.TEXTS:
        write, read = values.TEXTS[kind]
        return {TAG: kind.__name__, "value": (text := write(value))}, read(text)
    if kind is not dict and not records.is_record(value):
        return (data := values.to_json(value, values.TAGGED)), values.from_tagged(data, scope)
    if records.is_model(kind):
        if UNREADABLE in (text := records.model_text(value)):
            raise _Doubt
        data = {TAG: (name := values.class_name(kind, values.TAGGED)), "value": json.loads(text)}
        if unset[id(value)]:
            data["unset"] = unset[id(value)]
        return data, records.read_model(values.find_class(name, scope), text)
    members, fields = {}, {}
    for key, item in (value if kind is dict else records.attributes_of(value)).items():
        members[key], fields[key] = (item, item) if type(item) in ATOMS else _with_tags(item, unset, scope)
    if kind is dict:
        return members, fields
    name = values.class_name(kind, values.TAGGED)
    return {TAG: name, "value": members}, values.find_class(name, scope)(**fields)

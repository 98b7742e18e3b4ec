"""JSON without types as release 0.10 read it, and the tags {"$python": TYPE, "value": ...} in the results of its runs.

The form EXACT has the attributes of a record. `to_json` writes tags only to compare a value with what was recorded.
"""

import collections.abc
import contextlib
import dataclasses
import datetime
import enum
import json
import math
import typing
import zoneinfo
from typing import Any, Mapping

from .. import limits, records, scalars
from ..converters import converter_for, converter_named
from ..records import ATOMS, TAG, UNREADABLE, is_model
from ..values import (
    COLLECTIONS, DICTIONARIES, FACTORIES, MAPPINGS, MILLISECOND, NONE, SEQUENCES, TEXTS, UNSTORABLE, Refusal,
    fields, find_class, find_generic, hint_name, is_enum, is_named_tuple, substitute,
)
from . import marks, partial

TAGGED, EXACT = 1, 2


def to_json(value: Any, tagged: int = 0) -> Any:
    """Raises TypeError or ValueError for a value that has no JSON form."""
    kind = type(value)
    if tagged and kind is str and UNSTORABLE.search(value):
        parts = enumerate(UNSTORABLE.split(value))
        return {TAG: "text", "value": [ord(part) if index % 2 else part for index, part in parts if part]}
    if value is None or kind is str or kind is int or kind is bool:
        return value
    if kind is float:
        if not math.isfinite(value):
            raise ValueError(f"{value} is not a JSON number")
        return value
    if kind is list:
        return [to_json(item, tagged) for item in value]
    if kind is dict and all(type(key) in (str, marks.PartialKey) for key in value):
        if not (tagged and (TAG in value or UNSTORABLE.search("".join(value)))):
            return {key: to_json(item, tagged) for key, item in value.items()}
    name, content = _convert(value, tagged)
    if not (tagged and name):
        return content
    data = {TAG: name, "value": content}
    if is_model(kind) and name != "converted" and (absent := _unset_fields(value)):
        data["unset"] = absent
    return data


def _unset_fields(model: Any) -> list[Any]:
    """A model's JSON does not say which fields had their defaults, but `exclude_unset` depends on it."""
    found = [
        [list(path), sorted(records.model_fields(type(part)).keys() - records.given_fields(part))]
        for path, part in records.walk(model) if is_model(type(part))
    ]
    return [each for each in found if each[1]]


def class_name(kind: type, tagged: int) -> str:
    if tagged and "<locals>" in kind.__qualname__:
        raise TypeError(f"a replay cannot find the class {kind.__qualname__}; define it at the top level of a module")
    return f"{kind.__module__}:{kind.__qualname__}"


def _dump(model: Any) -> Any:
    return json.loads(records.model_text(model))


def _convert(value: Any, tagged: int) -> tuple[str, Any]:
    kind = type(value)
    if converter := converter_for(kind):
        encoded = converter.encode(value)
        if type(encoded) is kind:
            raise TypeError(f"the converter for {kind.__qualname__} must give plain data")
        return "converted", [converter.name, to_json(encoded, tagged)] if tagged else to_json(encoded)
    if (builtin := scalars.to_builtin(value)) is not value:
        return "", to_json(builtin)
    if tagged == EXACT and records.is_record(value):
        try:
            return "attributes", _attributes(value)
        except TypeError:
            if not is_model(kind):  # A model can write more types than this module, such as URLs.
                raise
    if isinstance(value, enum.Enum):
        return class_name(kind, tagged), to_json(value.value, tagged)
    if is_model(kind):
        value = scalars.with_builtins(value, only_missing=True)
        try:
            data = _dump(value)
        except (TypeError, ValueError):
            data = _dump(value := scalars.with_builtins(value))
        return class_name(kind, tagged), data
    if dataclasses.is_dataclass(kind):
        return class_name(kind, tagged), _members(value, tagged)
    if tagged and is_named_tuple(kind):
        return class_name(kind, tagged), {name: to_json(getattr(value, name), tagged) for name in kind._fields}
    if tagged and isinstance(value, datetime.datetime) and isinstance(value.tzinfo, zoneinfo.ZoneInfo):
        if value.tzinfo.key:  # An offset alone would be wrong after adding days across a change of daylight saving.
            return "zoned", [value.isoformat(), value.tzinfo.key, value.fold]
    for base, (write, _) in TEXTS.items():
        if isinstance(value, base):
            return base.__name__, to_json(write(value), tagged)
    if isinstance(value, datetime.timedelta):
        whole, rest = divmod(value, MILLISECOND)
        return "timedelta", value / MILLISECOND if rest else whole
    if isinstance(value, collections.abc.Mapping):
        if tagged:
            return _convert_dictionary(value, tagged)
        members = {_key(key): to_json(item) for key, item in value.items()}
        if len(members) < len(value):
            raise ValueError("two keys of a dictionary have the same JSON form")
        return "", members
    if isinstance(value, (set, frozenset)):
        name = "set" if isinstance(value, set) else "frozenset"
        return name, sorted((to_json(item, tagged) for item in value), key=repr)
    if isinstance(value, (tuple, list)):
        return "tuple" if isinstance(value, tuple) else "", [to_json(item, tagged) for item in value]
    if isinstance(value, str):
        return "", to_json(str.__str__(value), tagged)
    if isinstance(value, (int, float)):
        return "", json.loads(json.dumps(value, allow_nan=False))
    raise TypeError(
        f"a value of type {kind.__qualname__} has no JSON form; use a dataclass, plain data or register_converter"
    )


def _members(record: Any, tagged: int) -> dict[str, Any]:
    excluded = records.excluded_fields(type(record))
    return {name: to_json(part, tagged) for name, part in records.field_values(record).items() if name not in excluded}


def _class_path(kind: Any) -> list[Any]:
    """A class's name, followed by the paths of its type arguments if they are all classes."""
    origin, arguments = records.generic_parts(kind)
    named = all(isinstance(each, type) and not typing.get_args(each) for each in arguments)
    return [class_name(origin, TAGGED), *map(_class_path, arguments if named else ())]


def _attributes(record: Any) -> list[Any]:
    others = {}
    for name, value in records.other_attributes(record, records.field_values(record)).items():
        with contextlib.suppress(TypeError, ValueError, RecursionError):  # The record makes its own locks.
            others[name] = to_json(value, EXACT)
    return [_class_path(type(record)), _members(record, EXACT), others]


def _from_attributes(content: list[Any], unreadable: list[str], scope: Mapping[str, Any]) -> Any:
    path, members, others = content
    kind = find_generic(path, find_class(path[0], scope), scope)
    if is_model(kind):
        record, members = partial.blank_model(kind, from_tagged(members, scope)), {}
    else:
        try:
            # The constructor supplies new fields, and what was not recorded.
            record = _build(kind, {**from_tagged(members, scope), UNREADABLE: unreadable})
        except Exception:
            record = object.__new__(kind)
    for name, data in {**members, **others}.items():
        records.assign(record, name, from_tagged(data, scope))
    partial.make_unreadable(record, unreadable)
    return record


def _convert_dictionary(value: Mapping[Any, Any], tagged: int) -> tuple[str, Any]:
    pairs = [[to_json(key, tagged), to_json(item, tagged)] for key, item in value.items()]
    if isinstance(value, collections.defaultdict) and value.default_factory is not None:
        if value.default_factory not in FACTORIES.values():
            raise TypeError("a replay cannot rebuild the factory of this defaultdict; return dict(...) of it")
        return "defaultdict", [value.default_factory.__name__, pairs]
    return type(value).__name__ if type(value) in DICTIONARIES.values() else "dict", pairs


def _key(key: Any) -> str:
    plain = to_json(key)
    if isinstance(plain, (list, dict)):
        raise TypeError(f"a {type(key).__name__} cannot be the key of a JSON object")
    return plain if isinstance(plain, str) else json.dumps(plain)


def _build(kind: Any, members: dict[str, Any], is_tagged: bool = True) -> Any:
    """Members that the class does not have are ignored, so that code can be rolled back after adding a field."""
    if is_named_tuple(kind):
        return kind(**{name: members[name] for name in kind._fields if name in members})
    if not (isinstance(kind, type) and dataclasses.is_dataclass(kind)):
        return members
    known = [field for field in dataclasses.fields(kind) if field.name in members]
    unreadable = members.get(UNREADABLE, ()) if is_tagged else ()
    stand_ins = {
        each.name: None for each in (dataclasses.fields(kind) if unreadable else ())
        if each.name in unreadable and each.init and each.default is each.default_factory
    }
    value = kind(**stand_ins, **{field.name: members[field.name] for field in known if field.init})
    for field in known:
        if not field.init:
            object.__setattr__(value, field.name, members[field.name])
    if unreadable:
        partial.make_unreadable(value, unreadable)
    return value


def _load_model(kind: Any, data: Any) -> Any:
    text = json.dumps(marks.only_fields(data))
    model = records.read_model(kind, text)
    marks.restore(model, data, has_list=UNREADABLE in text)
    return model


def from_tagged(data: Any, scope: Mapping[str, Any]) -> Any:
    """Undoes to_json(value, tagged=True). `scope` is searched for a class that has left its module."""
    if isinstance(data, list):
        return [item if type(item) in ATOMS else from_tagged(item, scope) for item in data]
    if not isinstance(data, dict):
        return data
    if TAG not in data:
        return {key: item if type(item) in ATOMS else from_tagged(item, scope) for key, item in data.items()}
    name, content = data[TAG], data["value"]
    if name == "text":
        return "".join(part if isinstance(part, str) else chr(part) for part in content)
    if name in DICTIONARIES:
        return DICTIONARIES[name](marks.with_unreadable(dict(from_tagged(content, scope)), data.get(UNREADABLE, [])))
    if name == "defaultdict":
        return collections.defaultdict(FACTORIES[content[0]], from_tagged(content[1], scope))
    if name == "zoned":
        time, zone, fold = content
        return datetime.datetime.fromisoformat(time).replace(tzinfo=zoneinfo.ZoneInfo(zone), fold=fold)
    if name in COLLECTIONS:
        return COLLECTIONS[name](from_tagged(content, scope))
    for base in (*TEXTS, datetime.timedelta):
        if name == base.__name__:
            return from_json(from_tagged(content, scope), base)
    if name == "converted":
        return converter_named(content[0]).decode(from_tagged(content[1], scope))
    if name == "attributes":
        value = _from_attributes(content, data.get(UNREADABLE, []), scope)
    elif is_model(kind := find_class(name, scope)):
        value = _load_model(kind, content)
    else:
        value = kind(from_tagged(content, scope)) if is_enum(kind) else _build(kind, from_tagged(content, scope))
    for path, names in data.get("unset", ()):
        if is_model(type(model := records.find(value, tuple(path)))):
            records.given_fields(model).difference_update(names)
    return value


def _wrong(data: Any, hint: Any, where: str) -> TypeError:
    return TypeError(f"{where} must be {hint_name(hint)}, but is {json.dumps(data, default=str)[:80]}")


def from_json(data: Any, hint: Any = Any, where: str = "the value") -> Any:
    """Builds a value of the annotated type. Raises TypeError, with the place of the mistake, if `data` does not fit."""
    if type(data) is hint and hint in ATOMS:
        return data
    if hint is Any or hint is object or isinstance(hint, typing.TypeVar):
        return marks.without_marks(data)
    if hasattr(hint, "__supertype__") or hasattr(hint, "__value__"):  # A NewType, or a `type` statement.
        return from_json(data, getattr(hint, "__supertype__", None) or hint.__value__, where)
    kind, parts = typing.get_origin(hint) or hint, typing.get_args(hint)
    if kind is typing.Annotated:
        value = from_json(data, parts[0], where)
        try:
            limits.check(value, hint, parts[1:])
        except Refusal as refusal:
            raise refusal.about(where) from None
        return value
    if converter := converter_for(kind):
        try:
            return converter.decode(marks.without_marks(data))
        except Exception as error:
            raise TypeError(f"{_wrong(data, kind, where)}: its converter raised {error!r}") from error
    if kind is typing.Union:
        return _from_union(data, hint, where)
    if kind is typing.Literal:
        for choice in parts:
            if to_json(choice) == data:
                return choice
    elif kind is None or kind is NONE:
        if data is None:
            return None
    elif kind in (str, bool, int, float):
        if type(data) is kind:
            return data
        if kind in (int, float) and type(data) in (int, float) and kind(data) == data:
            return kind(data)
    elif fields(kind) is not None:
        return _from_record(data, kind, dict(zip(getattr(kind, "__parameters__", ()), parts)), where)
    elif kind in MAPPINGS:
        key, item = parts or (Any, Any)
        if type(data) is dict and item is Any and (key is Any or key is str):
            return dict(marks.without_marks(data))
        if isinstance(data, dict):
            given, names = marks.split_list(data)
            members = {_from_key(str(k), key, where): from_json(v, item, f"{where}[{k!r}]") for k, v in given.items()}
            return marks.with_unreadable(members, names)
    elif kind in SEQUENCES or kind in COLLECTIONS.values():
        fixed = kind is tuple and bool(parts) and parts[-1] is not Ellipsis
        if kind is list and type(data) is list and (not parts or parts[0] is Any):
            return list(marks.without_marks(data))
        if kind is list and type(data) is list and parts and parts[0] in (str, int, float, bool):
            if set(map(type, data)) <= {parts[0]}:
                return list(data)
        if isinstance(data, list) and (not fixed or len(data) == len(parts)):
            items = [from_json(v, parts[i * fixed] if parts else Any, f"{where}[{i}]") for i, v in enumerate(data)]
            return items if kind in SEQUENCES else kind(items)
    else:
        return _from_scalar(data, kind, where)
    raise _wrong(data, hint, where)


def _from_scalar(data: Any, kind: Any, where: str) -> Any:
    try:
        if kind in TEXTS and isinstance(data, str):
            return TEXTS[kind][1](data)
        if kind is datetime.timedelta:
            return datetime.timedelta(milliseconds=data)
        if is_enum(kind):
            return kind(tuple(data) if isinstance(data, list) else data)
        if is_model(kind):
            return _load_model(kind, data)
    except (ValueError, TypeError, ArithmeticError) as error:
        raise TypeError(f"{_wrong(data, kind, where)}: {error}") from None
    raise _wrong(data, kind, where)


def _from_key(key: str, hint: Any, where: str) -> Any:
    try:
        return from_json(key, hint, f"a key of {where}")
    except TypeError as error:
        try:
            return from_json(json.loads(key), hint)
        except (TypeError, ValueError):
            raise error from None


def _from_record(data: Any, kind: Any, variables: Mapping[Any, Any], where: str) -> Any:
    known = fields(kind) or {}
    if is_named_tuple(kind) and isinstance(data, list):
        data = dict(zip(known, data))
    if not isinstance(data, dict):
        raise _wrong(data, kind, where)
    partial.require_readable(kind, data, where)
    members = dict(marks.without_marks(data))
    for name, (hint, required) in known.items():
        if name in data:
            members[name] = from_json(data[name], substitute(hint, variables), f"{where}.{name}")
        elif required:
            raise TypeError(f"{where} lacks the field {name} of {kind.__name__}")
    return _build(kind, members, is_tagged=False)


def _from_union(data: Any, hint: Any, where: str) -> Any:
    """Prefers the first alternative that loses nothing."""
    if data is None and NONE in typing.get_args(hint):
        return None
    choices = [part for part in typing.get_args(hint) if part is not NONE]
    if len(choices) == 1:
        return from_json(data, choices[0], where)
    fitting = []
    for choice in choices:
        try:
            fitting.append(from_json(data, choice, where))
        except TypeError:
            continue
        again = to_json(fitting[-1])
        if again == data and type(again) is type(data):
            return fitting[-1]
    if not fitting:
        raise _wrong(data, hint, where)
    return fitting[0]

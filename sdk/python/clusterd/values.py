"""Converts between Python values and JSON values.

`to_json` gives plain JSON, which any language can read, and `from_json` rebuilds the value with the help of a type
annotation. The result of `ctx.run` usually has no annotation, and only the function that recorded it reads it.
For that, `to_json` wraps each value that JSON lacks in {"$python": TYPE, "value": ...}, which `from_tagged` undoes.
Both rebuild a record through its constructor. If that changes it, the form EXACT records its attributes instead.
"""

from __future__ import annotations

import base64
import collections.abc
import contextlib
import dataclasses
import datetime
import decimal
import enum
import functools
import json
import math
import pathlib
import re
import sys
import types
import typing
import uuid
import zoneinfo
from typing import Any, Callable, Iterator, Mapping

from . import limits, marks, records, scalars
from .annotations import hints_of
from .converters import converter_for, converter_named
from .records import ATOMS, TAG, UNREADABLE, is_model

TAGGED, EXACT = 1, 2
UNSTORABLE = re.compile("([\0\ud800-\udfff])")  # The characters that a cluster refuses.
NONE = type(None)
OWN_CHECKS = ("__pydantic_validator__", "__pydantic_model__")  # A dataclass of pydantic enforces its own limits.
MILLISECOND = datetime.timedelta(milliseconds=1)
UNIONS = (typing.Union, getattr(types, "UnionType", typing.Union))
SEQUENCES = (list, collections.abc.Sequence, collections.abc.Iterable, collections.abc.Collection)
MAPPINGS = (dict, collections.abc.Mapping, collections.abc.MutableMapping)
COLLECTIONS: dict[str, Any] = {"tuple": tuple, "set": set, "frozenset": frozenset}
DICTIONARIES: dict[str, Any] = {"dict": dict, "OrderedDict": collections.OrderedDict, "Counter": collections.Counter}
FACTORIES: dict[str, Any] = {kind.__name__: kind for kind in (list, set, dict, int, float, str)}  # For defaultdict.


def _parse_time(kind: Any) -> Callable[[str], Any]:
    return lambda text: kind.fromisoformat(text[:-1] + "+00:00" if text.endswith("Z") else text)


# The types that travel as text, with their writer and reader. A subclass comes before its base.
TEXTS: dict[Any, tuple[Callable[[Any], str], Callable[[str], Any]]] = {
    datetime.datetime: (datetime.datetime.isoformat, _parse_time(datetime.datetime)),
    datetime.date: (datetime.date.isoformat, datetime.date.fromisoformat),
    datetime.time: (datetime.time.isoformat, _parse_time(datetime.time)),
    decimal.Decimal: (str, decimal.Decimal),
    uuid.UUID: (str, uuid.UUID),
    bytes: (lambda data: base64.b64encode(data).decode(), lambda text: base64.b64decode(text, validate=True)),
    pathlib.Path: (str, pathlib.Path),
}


def _is_named_tuple(kind: Any) -> bool:
    return isinstance(kind, type) and issubclass(kind, tuple) and hasattr(kind, "_fields")


def _is_enum(kind: Any) -> bool:
    return isinstance(kind, type) and issubclass(kind, enum.Enum)


def _unmapped(hint: Any) -> Any:
    """A column of SQLAlchemy is annotated as Mapped[T], and holds a T."""
    origin = typing.get_origin(hint)
    is_mapped = origin is not None and origin is getattr(sys.modules.get("sqlalchemy.orm"), "Mapped", None)
    return typing.get_args(hint)[0] if is_mapped else hint


def _typed_dict_field(hint: Any, is_required: bool) -> tuple[Any, bool]:
    """Postponed annotations hide NotRequired from the class itself."""
    origin, parts = typing.get_origin(hint), typing.get_args(hint)
    qualifier = str(origin).rpartition(".")[2]
    if qualifier in ("Required", "NotRequired", "ReadOnly"):
        return _typed_dict_field(parts[0], is_required and qualifier != "NotRequired")
    if origin is typing.Annotated:
        inner, is_required = _typed_dict_field(parts[0], is_required)
        return origin[(inner, *parts[1:])], is_required
    return hint, is_required


@functools.lru_cache(maxsize=1024)
def _fields(kind: Any) -> dict[str, tuple[Any, bool]] | None:
    if dataclasses.is_dataclass(kind):
        hints = hints_of(kind, with_limits=not any(hasattr(kind, each) for each in OWN_CHECKS))
        return {
            field.name: (_unmapped(hints[field.name]), field.init and field.default is field.default_factory)
            for field in dataclasses.fields(kind)
        }
    if _is_named_tuple(kind):
        hints = hints_of(kind)
        return {name: (hints.get(name, Any), name not in kind._field_defaults) for name in kind._fields}
    if hasattr(kind, "__required_keys__"):
        return {name: _typed_dict_field(hint, name in kind.__required_keys__) for name, hint in hints_of(kind).items()}
    return None


def fields(kind: Any) -> dict[str, tuple[Any, bool]] | None:
    """For a dataclass, NamedTuple or TypedDict, returns the type of each field and whether it is required."""
    return _fields(kind) if isinstance(kind, type) else None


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
    if kind is dict and all(type(key) is str for key in value):
        if not (tagged and (TAG in value or UNSTORABLE.search("".join(value)))):
            return {key: to_json(item, tagged) for key, item in value.items()}
    name, content = _convert(value, tagged)
    if not (tagged and name):
        return content
    data = {TAG: name, "value": content}
    if is_model(kind) and name != "converted" and (absent := _unset_fields(value)):
        data["unset"] = absent
    if name == "attributes" and UNREADABLE in content[1]:  # A deployed build of 0.8 would read it as one.
        data[UNREADABLE] = content[1].pop(UNREADABLE)
    if name in DICTIONARIES and (names := marks.unreadable_members(value)):
        data[UNREADABLE] = names
    return data


def has_unstorable(data: Any) -> bool:
    for part in [*data, *data.values()] if type(data) is dict else data if type(data) is list else [data]:
        if type(part) is str:
            if "\0" in part or (not part.isascii() and UNSTORABLE.search(part)):
                return True
        elif type(part) in (list, dict) and has_unstorable(part):
            return True
    return False


def _unset_fields(model: Any) -> list[Any]:
    """A model's JSON does not say which fields had their defaults, but `exclude_unset` depends on it."""
    found = [
        [list(path), sorted(records.model_fields(type(part)).keys() - records.given_fields(part))]
        for path, part in records.models_in(model, (), [])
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
        value = scalars.without_missing(value)
        try:
            data = _dump(value)
        except (TypeError, ValueError):
            data = _dump(value := scalars.with_builtins(value))
        return class_name(kind, tagged), marks.mark(value, data, marks_unset=False) if tagged else data
    if dataclasses.is_dataclass(kind):
        return class_name(kind, tagged), _members(value, tagged)
    if tagged and _is_named_tuple(kind):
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
    """The plain JSON of a dataclass must be complete, except for the columns that a query has left out."""
    found, errors = records.read_fields(record)
    excluded = records.excluded_fields(type(record))
    members = {name: to_json(value, tagged) for name, value in found.items() if name not in excluded}
    unreadable = [name for name in errors if name not in excluded]
    for name in () if tagged else unreadable:
        if not isinstance(errors[name], records.LeftOutError):
            raise TypeError(f"the field {name} of {type(record).__name__} cannot be read: {errors[name]}")
    return {**members, UNREADABLE if tagged else marks.Typed(UNREADABLE): unreadable} if unreadable else members


def _class_path(kind: Any) -> list[Any]:
    """A class's name, followed by the paths of its type arguments if they are all classes."""
    origin, arguments = records.generic_parts(kind)
    named = all(isinstance(each, type) and not typing.get_args(each) for each in arguments)
    return [class_name(origin, TAGGED), *map(_class_path, arguments if named else ())]


def _attributes(record: Any) -> list[Any]:
    others = {}
    for name, value in records.other_attributes(record, records.field_values(record)).items():
        with contextlib.suppress(TypeError, ValueError, RecursionError):  # Such as a lock, which it creates itself.
            others[name] = to_json(value, EXACT)
    return [_class_path(type(record)), _members(record, EXACT), others]


def _from_attributes(content: list[Any], unreadable: list[str], scope: Mapping[str, Any]) -> Any:
    path, members, others = content
    kind = _find_generic(path, find_class(path[0], scope), scope)
    if is_model(kind):
        record, members = records.blank_model(kind, from_tagged(members, scope)), {}
    else:
        try:
            # For new fields, and for what was not recorded.
            record = _build(kind, {**from_tagged(members, scope), UNREADABLE: unreadable})
        except Exception:
            record = object.__new__(kind)
    for name, data in {**members, **others}.items():
        records.assign(record, name, from_tagged(data, scope))
    records.make_unreadable(record, unreadable)
    return record


def _find_generic(path: list[Any], kind: Any, scope: Mapping[str, Any]) -> Any:
    if kind is None or len(path) == 1:
        return kind
    arguments = tuple(_find_generic(each, next(_classes(each[0], scope), None), scope) for each in path[1:])
    return kind if None in arguments else kind[arguments]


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
    if _is_named_tuple(kind):
        return kind(**{name: members[name] for name in kind._fields if name in members})
    if not dataclasses.is_dataclass(kind):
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
        records.make_unreadable(value, unreadable)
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
        value = kind(from_tagged(content, scope)) if _is_enum(kind) else _build(kind, from_tagged(content, scope))
    for path, names in data.get("unset", ()):
        if is_model(type(model := records.find(value, tuple(path)))):
            records.given_fields(model).difference_update(names)
    return value


def _classes(name: str, scope: Mapping[str, Any]) -> Iterator[Any]:
    module, _, path = name.partition(":")
    first, *rest = path.split(".")
    for names in (getattr(sys.modules.get(module), "__dict__", {}), scope):
        kind = functools.reduce(lambda outer, inner: getattr(outer, inner, None), rest, names.get(first))
        if isinstance(kind, type):
            yield kind


def find_class(name: str, scope: Mapping[str, Any]) -> Any:
    """Imports nothing, and finds only classes that hold data."""
    for kind in _classes(name, scope):
        if dataclasses.is_dataclass(kind) or _is_enum(kind) or _is_named_tuple(kind) or is_model(kind):
            return kind
    module, _, path = name.partition(":")
    raise TypeError(
        f"the class {path} is not in {module}; if it has moved, import it under that name in the workflow's module; "
        "if it is created at run time, send plain data instead, such as the `_asdict()` of a named tuple"
    )


def is_json_type(hint: Any) -> bool:
    """Whether from_json gives only JSON's own types for an annotation, so that its result has no records to check."""
    if hint is Any or hint is object or hint is dict or hint is list or (type(hint) is type and hint in ATOMS):
        return True
    return typing.get_origin(hint) in (list, dict, *UNIONS) and all(map(is_json_type, typing.get_args(hint)))


def hint_name(hint: Any) -> str:
    return hint.__name__ if isinstance(hint, type) and not typing.get_args(hint) else str(hint)


def describe_hint(hint: Any) -> str:
    """The name of a type for people, with the fields of a dataclass."""
    if not (isinstance(hint, type) and dataclasses.is_dataclass(hint)):
        return hint_name(hint).replace("typing.", "")
    return f"{hint.__name__}({', '.join(f'{each.name}: {hint_name(each.type)}' for each in dataclasses.fields(hint))})"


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
        limits.check(value, hint, parts[1:], where)
        return value
    if converter := converter_for(kind):
        try:
            return converter.decode(marks.without_marks(data))
        except Exception as error:
            raise TypeError(f"{_wrong(data, kind, where)}: its converter raised {error!r}") from error
    if kind in UNIONS:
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
        if _is_enum(kind):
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


def substitute(hint: Any, variables: Mapping[Any, Any]) -> Any:
    if isinstance(hint, typing.TypeVar):
        return variables.get(hint, Any)
    unknown = getattr(hint, "__parameters__", ()) if typing.get_origin(hint) else ()
    return hint[tuple(variables.get(each, Any) for each in unknown)] if unknown else hint


def _from_record(data: Any, kind: Any, variables: Mapping[Any, Any], where: str) -> Any:
    known = fields(kind) or {}
    if _is_named_tuple(kind) and isinstance(data, list):
        data = dict(zip(known, data))
    if not isinstance(data, dict):
        raise _wrong(data, kind, where)
    records.require_readable(kind, data, where)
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

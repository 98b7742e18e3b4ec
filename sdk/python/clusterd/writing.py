"""Turns a value into plain JSON, and into the types that say what the JSON does not.

A type is None for plain JSON, the name of an encoding such as "date", or the index of a node. Equal nodes are written
once, so the types of a long list are short. A `Writer` gives the JSON that every program sees, in which a model writes
itself. An `ExactWriter` serves values that only their own program reads, and restores records without their validators.
"""

import collections.abc
import contextlib
import datetime
import decimal
import enum
import functools
import json
import math
import operator
import uuid
import zoneinfo
from typing import Any, Callable, Iterable, Mapping, Sequence

import msgspec

from . import converters, limits, records, rows, scalars, values
from .converters import converter_for
from .records import ATOMS
from .shapes import Shape, shape_of
from .values import AGAIN, ENCODINGS, ENCODINGS_OF, MILLISECOND, OWN, TEXTS, UNSTORABLE, Refusal

type Type = str | int | None
type Written = tuple[Any, Type]

NAMED_MEMBERS = 32  # The cluster may add defaults to an object, so a small one names each member that has a type.
ROW_ADVICE = "send its key, or a model of the fields that you need"
_TEXT_NAMES = {kind: kind.__name__.lower() for kind in TEXTS}
_UNAMBIGUOUS = {kind: name for kind, name in _TEXT_NAMES.items() if kind is not bytes}
_HARMLESS = records.NO_FLOATS | _UNAMBIGUOUS.keys()  # A model's JSON can lose nothing of their values.


class Loss(Refusal):
    """The value has a JSON form, which lacks some of its data."""


class _NoNumber(Refusal):
    def about(self, where: str) -> Exception:
        return ValueError(where + self.path + self.text)


def secret_loss() -> Loss:
    advice = "pass its name and read it inside the step, or send get_secret_value() to store it in the cluster"
    return Loss(f" is a secret, which would arrive masked; {advice}")


@converters.cached
def _method(kind: Any) -> str:
    """Names the method of a writer for the values of a class."""
    if kind in ATOMS or kind is list or kind is dict:
        return {str: "_string", float: "_float", list: "_items", dict: "_mapping"}.get(kind, "_atom")
    if converter_for(kind):
        return "_converted"
    if kind in _TEXT_NAMES:
        return "_printed" if kind in (uuid.UUID, decimal.Decimal) else "_text"
    return "_enum_member" if values.is_enum(kind) else "_record" if values.is_record_class(kind) else "_other"


class Writer:
    """With `checks`, it raises Loss. The models of the classes in `opaque` get no types for their parts."""

    def __init__(self, checks: bool = True, opaque: Iterable[type] = ()) -> None:
        self.nodes: list[dict[str, Any]] = []
        self.classes: dict[str, type] = {}
        self.records: list[tuple[Any, Any, Type]] = []  # Each outermost record is here with its JSON and type.
        self.restored: set[int] = set()  # The ids of the records that are known to arrive equal as their own class.
        self._checks, self._opaque = checks, opaque
        self._indexes: dict[Any, int] = {}
        self._members: dict[int, Written] = {}  # This has the written members of enums, by their ids.
        self._depth = 0
        self._has_attributes = False  # A model has had more than its fields, which its equality ignores.

    def types(self, root: Type) -> Any:
        """The root is the last node, because it is made after all others and differs from them."""
        return self.nodes if type(root) is int else root

    def _add(self, node: dict[str, Any], key: Any = None) -> int:
        """A caller that has a `key` for the node looks in `_indexes` first, and so seldom has to make the node."""
        if (index := self._indexes.setdefault(key or repr(node), len(self.nodes))) == len(self.nodes):
            self.nodes.append(node)
        return index

    def _name(self, kind: type) -> str:
        self.classes[name := values.class_name(records.generic_parts(kind)[0])] = kind
        return name

    def _lose(self, loss: Loss) -> None:
        if self._checks:
            raise loss

    def write(self, value: Any) -> Written:
        written: Written = getattr(self, _method(type(value)))(value)
        return written

    def _write_parts(self, data: Any, record: Any = None) -> dict[Any, Type]:
        """Replaces the items of a list, or the fields of `record`, with their JSON. Returns those that have a type."""
        types = {}
        for key, part in enumerate(data) if record is None else data.items():
            kind = type(part)
            if (part.isascii() and "\0" not in part) if kind is str else (kind is int or kind is bool or part is None):
                continue
            try:
                data[key], found = getattr(self, _method(kind))(part)
            except Refusal as refusal:
                if record is None:
                    raise refusal.within(f"[{key}]")
                data[key], found = self._unwritable(record, str(key), refusal)
            if found is not None:
                types[key] = found
        return types

    def _unwritable(self, record: Any, name: str, refusal: Refusal) -> Written:
        raise refusal.within(f".{name}")

    def _atom(self, value: Any) -> Written:
        return value, None

    _string = _atom

    def _float(self, value: float) -> Written:
        if not math.isfinite(value):
            raise _NoNumber(f": {value} is not a JSON number")
        return value, None

    def _other(self, value: Any) -> Written:
        """An instance of a subclass of a built-in type travels as that type, unless it has attributes of its own."""
        if (builtin := scalars.to_builtin(value)) is not value:
            return self.write(builtin)
        if scalars.has_nanoseconds(value):
            advice = f'use its round("us"), or register a converter for {type(value).__name__}'
            self._lose(Loss(f" would lose its nanoseconds; {advice}"))
        if base := next((each for each in TEXTS if isinstance(value, each)), None):
            return self._text(value, base)
        if isinstance(value, datetime.timedelta):
            whole, rest = divmod(value, MILLISECOND)
            if rest and value / MILLISECOND * MILLISECOND != value:
                self._lose(Loss(" is so long that it would lose its microseconds"))
            return value / MILLISECOND if rest else whole, "duration"
        if not (base := next((each for each in (dict, list, tuple, set, str) if isinstance(value, each)), None)):
            return self._unusual(value)
        public = [name for name in getattr(value, "__dict__", ()) if not name.startswith("_")]
        if lost := [name for name in public if not (base is dict and name in value)]:
            self._lose(Loss(f" would arrive as {base.__name__} instead of {type(value).__name__}, without "
                            f"{', '.join(lost)}; use a dataclass, or give it a converter of its own"))
        if base is dict:
            return self._mapping(value, self._kind_of_mapping(value))
        return self.write(str.__str__(value)) if base is str else self._items(value, base.__name__)

    def _unusual(self, value: Any) -> Written:
        if isinstance(value, collections.abc.Mapping):
            return self._mapping(value, {"frozen": True} if isinstance(value, frozendict) else {})
        if isinstance(value, frozenset):
            return self._items(value, "frozenset")
        if isinstance(value, (int, float)):
            return self.write(int(value) if isinstance(value, int) else float(value))
        if records.is_secret(type(value)):
            raise Refusal(secret_loss().text)
        if hasattr(type(value), "__fields_set__"):
            raise Refusal(f": {type(value).__qualname__} is a model of pydantic 1; use pydantic 2")
        return self._foreign(value)

    def _foreign(self, value: Any) -> Written:
        """Pydantic writes the other classes that it knows, such as URLs, if it reads them back equal."""
        with contextlib.suppress(TypeError, ValueError):
            if (known := limits.adapter(type(value))) and known.validate_json(text := known.dump_json(value)) == value:
                return json.loads(text), OWN
        return self._formless(value)

    def _formless(self, value: Any) -> Written:
        raise Refusal(f": a value of type {type(value).__qualname__} has no JSON form; use a dataclass, plain data or "
                      "register_converter")

    def _printed(self, value: Any) -> Written:
        return msgspec.to_builtins(value), _TEXT_NAMES[type(value)]

    def _text(self, value: Any, base: Any = None) -> Written:
        base = base or type(value)
        if base is datetime.datetime or base is datetime.time:
            return base.isoformat(value), self._time(value, base)
        data, inner = self.write(TEXTS[base][0](value))
        return data, _TEXT_NAMES[base] if inner is None else self._add({"is": _TEXT_NAMES[base], "of": inner})

    def _time(self, value: Any, base: Any) -> Type:
        """An offset alone would be wrong after adding days across a change of daylight saving."""
        if isinstance(zone := value.tzinfo, zoneinfo.ZoneInfo) and zone.key:
            return self._add({"is": _TEXT_NAMES[base], "zone": zone.key, "fold": value.fold})
        if zone is not None and value.utcoffset() is None:
            self._lose(Loss(f" would arrive without its time zone {zone}"))
        return str(_TEXT_NAMES[base])

    def _enum_member(self, member: Any) -> Written:
        if id(member) not in self._members:
            self._members[id(member)] = self.write(member.value)[0], self._enum(member)
        return self._members[id(member)]

    def _enum(self, member: Any) -> int:
        if (index := self._indexes.get(key := (kind := type(member), id(member)))) is not None:
            return index
        node: dict[str, Any] = {"is": "enum", "class": self._name(kind)}
        if member.name in kind.__members__:
            node["names"] = [member.name]
        elif isinstance(member, enum.Flag):
            parts = [each for each in kind if each.value and each in member]
            if member.value == functools.reduce(operator.or_, [each.value for each in parts], 0):
                node["names"] = [each.name for each in parts]
        return self._add({**node, "is_builtin": True} if isinstance(member, (str, int)) else node, key)

    def _converted(self, value: Any) -> Written:
        converter = converter_for(type(value))
        assert converter
        encoded = converter.encode(value)
        if type(encoded) is type(value):
            raise Refusal(f": the converter for {type(value).__qualname__} must give plain data")
        data, inner = self._converter_data(encoded)
        self._remember(value, data, found := self._add({"is": "converted", "class": converter.name, **inner}))
        return data, found

    def _converter_data(self, encoded: Any) -> tuple[Any, dict[str, Any]]:
        return Writer(self._checks).write(encoded)[0], {}  # Its function `decode` gets plain JSON.

    def _remember(self, value: Any, data: Any, found: Type) -> None:
        if not self._depth:
            self.records.append((value, data, found))

    # Containers

    def _sequence_type(self, name: str, types: Sequence[Type]) -> Type:
        if types and types.count(types[0]) < len(types):
            return self._add({"is": name, "items": types}, (name, tuple(types)))
        each = types[0] if types else None
        return None if each is None and name == "list" else self._add({"is": name, "each": each}, (name, each))

    def _items(self, items: Iterable[Any], name: str = "list") -> Written:
        if not (typed := self._write_parts(data := list(items))) and name == "list":
            return data, None
        order = sorted(range(len(data)), key=lambda at: repr(data[at])) if "set" in name else range(len(data))
        return [data[at] for at in order], self._sequence_type(name, list(map(typed.get, order)))

    def _kind_of_mapping(self, value: Any) -> dict[str, Any]:
        return {}

    def _key(self, key: Any, as_json: bool = False) -> tuple[str, Type]:
        if lacking := getattr(key, "_lacking", None):  # See legacy/marks.py.
            self._lose(Loss(f" belongs to a stored row that lacks {', '.join(lacking)}; {ROW_ADVICE}"))
        data, found = self.write(key)
        if type(data) is str and not as_json:
            return data, found
        return json.dumps(data), self._add({"is": "key", "of": found})

    def _mapping_type(self, kind: Mapping[str, Any], keys: list[Type], members: Mapping[str, Type]) -> Type:
        node, types = {"is": "dict", **kind}, list(members.values())
        if keys.count(None) < len(keys):
            node["keys"] = keys[:1] if keys.count(keys[0]) == len(keys) else keys
        if types.count(None) < len(types):
            if len(types) > NAMED_MEMBERS and types.count(types[0]) == len(types):
                node["each"] = types[0]
            else:
                node["members"] = {name: each for name, each in members.items() if each is not None}
        return None if len(node) == 1 else self._add(node)

    def _member(self, value: Any) -> Written:
        return self.write(value)

    def _mapping(self, value: Mapping[Any, Any], node: Mapping[str, Any] = {}, as_json: bool = False) -> Written:
        data, keys, members = {}, [], {}
        for key, item in value.items():
            try:
                name, found = self._key(key, as_json)
                data[name], members[name] = self._member(item)
            except Refusal as refusal:
                raise refusal.within(f"[{key!r:.80}]")
            keys.append(found)
        if len(data) < len(value):
            return self._colliding(value, node, as_json)
        return data, self._mapping_type(node, keys, members)

    def _colliding(self, value: Mapping[Any, Any], node: Mapping[str, Any], as_json: bool) -> Written:
        raise _NoNumber(": two keys of a dictionary have the same JSON form")

    def arguments(self, given: Mapping[str, Any]) -> Written:
        """A refusal's path begins with the name of the argument."""
        data, members = {}, {}
        for name, value in given.items():
            try:
                data[name], found = self._member(value)
            except Refusal as refusal:
                raise refusal.within(name)
            if found is not None:
                members[name] = found
        return data, self._add({"is": "dict", "members": members}) if members else None

    # Records

    def _fields(self, record: Any, shape: Shape) -> dict[str, Any]:
        """An ORM may load a field only now."""
        if shape.is_tuple:
            return dict(zip(shape.fields, record))
        found, errors = records.read_fields(record)
        if names := [name for name in errors if name not in shape.excluded]:
            text = f"{', '.join(names)} ({type(errors[names[0]]).__name__})"
            self._lose(Loss(
                f" is a row of {shape.kind.__name__} without the columns {text}; load them, or {ROW_ADVICE}"
                if rows.is_row(record) else f" has fields that cannot be read: {text}; set them, or send plain data"
            ))
        if shape.has_relationships and (names := rows.loaded_relationships(record, found)):
            self._lose(Loss(f" is a row of {shape.kind.__name__} with loaded relationships, which would be lost: "
                            f"{', '.join(names)}; {ROW_ADVICE}"))
        return found

    def _record(self, record: Any) -> Written:
        shape = shape_of(type(record))
        self._depth += 1
        if shape.is_model:
            data, found = self._model(record)
        else:
            typed = self._write_parts(data := self._fields(record, shape), record)
            found = self._record_type(record, shape, {**dict.fromkeys(data), **typed})
            data = list(data.values()) if shape.is_tuple else data
        self._depth -= 1
        if id(record) not in self.restored:
            self._remember(record, data, found)
        return data, found

    def _record_type(self, record: Any, shape: Shape, members: dict[str, Type]) -> Type:
        unset = shape.field_set - records.given_fields(record) if shape.is_model else ()
        if (index := self._indexes.get(key := (shape, unset, *members.items()))) is not None:
            return index
        names = {key: shape.field_of.get(key) for key in members if shape.field_of.get(key) != key}
        return self._add(self._record_node(shape, members, names=names, unset=unset), key)

    def _record_node(self, shape: Shape, members: dict[str, Type], **more: Any) -> dict[str, Any]:
        more["unset"] = [name for name in shape.fields if name in more["unset"]]
        node = {"is": "record", "class": self._name(shape.kind), "members": members}
        return node | {name: each for name, each in more.items() if each}

    def _model(self, given: Any) -> Written:
        self._load(given)
        model, has_json = scalars.with_builtins(given, only_missing=True), shape_of(type(given)).has_json
        try:
            text = records.model_text(model, has_json)
        except (TypeError, ValueError):
            try:
                text = records.model_text(model := scalars.with_builtins(model), has_json)
            except (TypeError, ValueError) as error:
                raise Refusal(f": {error}") from None
        found = self._describe(model, data := json.loads(text))
        if model is given and not self._has_attributes and _is_restored(model, text):
            self.restored.add(id(model))
        return data, found

    def _load(self, value: Any) -> None:
        """Pydantic must find the columns of a row loaded, and must not load one that a query has left out."""
        parts = self._fields(value, shape := shape_of(type(value))) if records.is_record(value) else None
        self._has_attributes |= parts is not None and len(getattr(value, "__dict__", ())) > len(shape.fields)
        for key, part in (records.parts_of(value) if parts is None else parts).items():
            if (kind := type(part)) in _HARMLESS:
                continue
            try:
                if parts is not None and key in shape.excluded:
                    continue
                if kind is float and not math.isfinite(part):
                    self._lose(Loss(f" is {part}, which is not a JSON number"))
                elif records.is_secret(kind) and (parts is None or key not in shape.serialized):
                    self._lose(secret_loss())
                elif _method(kind) not in ("_float", "_converted", "_enum_member"):
                    self._load(list(part) if isinstance(part, (set, frozenset)) else part)
            except Refusal as refusal:
                raise refusal.within(f"[{key}]" if parts is None else f".{key}")

    def _describe(self, part: Any, data: Any) -> Type:
        """Returns the type of a part of a model, given the JSON that pydantic has written for it."""
        kind = type(part)
        if kind in ATOMS:
            return None if part == data else OWN
        if kind in _UNAMBIGUOUS and type(data) is str:
            return self._time(part, kind) if hasattr(part, "tzinfo") else _UNAMBIGUOUS[kind]
        if kind in (list, tuple, set, frozenset) and type(data) is list and len(data) == len(part):
            return self._sequence_type(kind.__name__, list(map(self._describe, part, data)))
        if (method := _method(kind)) == "_record":
            return self._describe_record(part, data, shape_of(kind))
        if method in ("_converted", "_enum_member"):
            return OWN if method == "_converted" else self._enum(part)
        if isinstance(part, dict) and type(data) is dict and len(data) == len(part):
            with contextlib.suppress(Refusal):
                keys = [self._key(key) for key in part]
                if [each[0] for each in keys] == list(data):
                    members = dict(zip(data, map(self._describe, part.values(), data.values())))
                    return self._mapping_type({}, [each[1] for each in keys], members)
        for name in next((names for base, names in ENCODINGS_OF.items() if isinstance(part, base)), ()):
            with contextlib.suppress(ValueError, TypeError, ArithmeticError):
                if name != "text" and ENCODINGS[name][1](data) == part:
                    return name
        return OWN

    def _describe_record(self, record: Any, data: Any, shape: Shape) -> Type:
        fields = dict(zip(shape.fields, record)) if shape.is_tuple else records.field_values(record)
        data = dict(zip(shape.fields, data)) if shape.is_tuple and type(data) is list else data
        if shape.kind in self._opaque or not (shape.is_root or type(data) is dict):
            unset = [
                [list(path), names] for path, each in records.walk(record) if records.is_model(type(each))
                if (names := sorted(records.model_fields(type(each)).keys() - records.given_fields(each)))
            ]
            return self._add({"is": "model", "class": self._name(shape.kind), "unset": unset})
        if shape.is_root:
            inner = OWN if shape.serialized else self._describe(fields[shape.fields[0]], data)
            return self._add({"is": "root", "class": self._name(shape.kind), "of": inner})
        members: dict[str, Type] = {}
        for key, item in data.items():
            if (name := shape.field_of.get(key, key)) in fields:  # A computed member gets no type.
                members[key] = OWN if name in shape.serialized else self._describe(fields[name], item)
        return self._record_type(record, shape, members)


def _is_restored(model: Any, text: str) -> bool:
    """Whether pydantic alone shows that a model survives its JSON. Otherwise a walk decides, and names the field."""
    with contextlib.suppress(TypeError, ValueError, ArithmeticError):
        copy = records.read_model(type(model), text) if shape_of(type(model)).is_declarative else None
        return copy is not None and copy == model and records.model_text(copy) == text  # Equality takes True for 1.
    return False


class ExactWriter(Writer):
    """`scope` is where a reader will look for classes. Without one, the reader has annotations and the original JSON,
    so a part without an exact form gets the type AGAIN. `check` tells whether a converter restores its value."""

    def __init__(self, scope: Mapping[str, Any] | None, check: Callable[[Writer, Any, Any, Type], None]) -> None:
        super().__init__()
        self._scope, self._check = scope, check
        self.is_whole = True

    _foreign = Writer._formless  # Only an annotation could tell the class of such a value.

    def _string(self, value: str) -> Written:
        if "\0" in value or (not value.isascii() and UNSTORABLE.search(value)):
            parts = enumerate(UNSTORABLE.split(value))
            return [ord(part) if index % 2 else part for index, part in parts if part], "text"
        return value, None

    def _member(self, value: Any) -> Written:
        try:
            return self.write(value)
        except Refusal:
            if self._scope is not None:
                raise
        self.is_whole = False
        return None, AGAIN

    def _name(self, kind: type) -> str:
        name, origin = super()._name(kind), records.generic_parts(kind)[0]
        if self._scope is not None and "<locals>" in name:
            advice = "define it at the top level of a module"
            raise Refusal(f": a replay cannot find the class {kind.__qualname__}; {advice}")
        if self._scope is not None and next(values.classes_named(name, self._scope), None) is not origin:
            raise Refusal(f": {values.missing_class(name)}")
        return name

    def _converter_data(self, encoded: Any) -> tuple[Any, dict[str, Any]]:
        data, found = self.write(encoded)
        return data, {"of": found}

    def _remember(self, value: Any, data: Any, found: Type) -> None:
        self._check(self, value, data, found)

    def _kind_of_mapping(self, value: Any) -> dict[str, Any]:
        if isinstance(value, collections.defaultdict) and value.default_factory is not None:
            if value.default_factory not in values.FACTORIES.values():
                raise Refusal(": a replay cannot rebuild the factory of this defaultdict; return dict(...) of it")
            return {"factory": value.default_factory.__name__}
        is_known = type(value) in values.DICTIONARIES.values()
        return {"class": type(value).__name__} if is_known else {}

    def _colliding(self, value: Mapping[Any, Any], node: Mapping[str, Any], as_json: bool) -> Written:
        return super()._colliding(value, node, True) if as_json else self._mapping(value, node, True)

    def _record(self, record: Any) -> Written:
        shape, fields = shape_of(type(record)), getattr(record, "__dict__", {})
        is_usual = shape.is_simple and tuple(fields) == shape.fields and not (shape.has_extras and record.model_extra)
        typed = self._write_parts(data := dict(fields) if is_usual else self._written_fields(record, shape), record)
        unset = shape.field_set - records.given_fields(record) if shape.is_model else ()
        key = (shape, unset, *typed.items()) if is_usual else None
        if (index := self._indexes.get(key)) is not None:
            return data, index
        return data, self._add(self._record_node(
            shape, {**dict.fromkeys(data), **typed},
            declared=shape.declared if is_usual else "".join(shape.digests.get(each, "-" * 8) for each in data),
            names=None if is_usual else {name: None for name in data if name not in shape.digests}, unset=unset,
            attributes=None if is_usual or shape.is_tuple else self._attributes(record, data),
            arguments=self._arguments(shape.kind),
        ), key)

    def _written_fields(self, record: Any, shape: Shape) -> dict[str, Any]:
        """A field that a model must never write is lost, unless it has its default."""
        fields = self._fields(record, shape)
        for name in [each for each in shape.excluded if each in fields]:
            part, fields[name] = fields[name], object()  # It has no JSON form, so `_unwritable` decides.
            if not shape.is_required(name) and part == (default := shape.default(name)) and repr(part) == repr(default):
                del fields[name]  # Equality alone would take 1 for True, and may ignore the class.
        return fields

    def _unwritable(self, record: Any, name: str, refusal: Refusal) -> Written:
        """A model can write more types than the SDK, such as URLs."""
        if name in (shape := shape_of(type(record))).excluded:
            refusal = Loss(" is excluded from the JSON of its model, so it would be lost")
        elif shape.is_model and not isinstance(refusal, (Loss, _NoNumber)):
            with contextlib.suppress(Exception):
                data = json.loads(records.model_text(record))
                data = data if shape.is_root else next(data[key] for key in data if shape.field_of.get(key) == name)
                if records.as_declared(shape.kind, name, data) == getattr(record, name):
                    return data, OWN
        if self._scope is not None:
            raise refusal.within(f".{name}")
        self.is_whole = False
        return None, AGAIN

    def _attributes(self, record: Any, fields: Mapping[str, Any]) -> dict[str, list[Any]]:
        found, known = {}, dict.fromkeys([*fields, *shape_of(type(record)).fields])
        for name, part in records.other_attributes(record, known).items():
            with contextlib.suppress(Refusal, RecursionError):  # The record recreates a lock or the like.
                found[name] = list(self.write(part))
        return found

    def _arguments(self, kind: Any) -> list[Any]:
        """Returns the paths of the type arguments of a model."""
        origin, arguments = records.generic_parts(kind)
        path: list[Any] = values.generic_path(kind, self._scope or {}) if arguments else []
        if path and self._scope is not None and values.find_generic(path, origin, self._scope) is not kind:
            raise Refusal(f": a replay cannot find the type arguments of {kind.__name__}; give each a name with a "
                          "`type` statement at the top level of a module")
        return path[1:]


def to_json(value: Any) -> Any:
    """Returns the JSON alone, as for a key or a declared default. Raises TypeError or ValueError if there is none."""
    try:
        return Writer(checks=False).write(value)[0]
    except Refusal as refusal:
        raise refusal.about("the value") from None

"""What is worked out once for each dataclass, named tuple and pydantic model, and how such a record is built."""

import contextlib
import copy
import dataclasses
import datetime
import decimal
import functools
import typing
import uuid
import zlib
from typing import Any, Mapping

from . import converters, records, rows, values

MISSING: Any = dataclasses.MISSING
DIGEST = 8  # The characters for each field in `Shape.declared`.
# Pydantic's JSON means the same for these classes as the SDK's types do.
COMMON = {*records.ATOMS, list, dict, Any, tuple, typing.Union, uuid.UUID, decimal.Decimal, datetime.date,
          datetime.datetime}


def _outline(hint: Any) -> str:
    """It ignores limits and modules, and the ways in which versions of Python print an annotation."""
    kind, parts = typing.get_origin(hint) or hint, typing.get_args(hint)
    if kind is typing.Annotated or hasattr(hint, "__supertype__"):
        return _outline(parts[0] if parts else hint.__supertype__)
    if kind is typing.Union or kind is typing.Literal:
        return "|".join(sorted(map(_outline if kind is typing.Union else repr, parts)))
    name = "Any" if kind is Any else getattr(kind, "__name__", type(kind).__name__)
    return f"{name}[{','.join(map(_outline, parts))}]"


def _inherited(kind: Any, name: str, hint: Any) -> Any:
    """Applies the type arguments of the bases of a dataclass, as in `class Parcels(Page[Parcel])`."""
    field = getattr(kind, "__dataclass_fields__", {}).get(name)
    for base in vars(kind).get("__orig_bases__", kind.__bases__) if field else ():
        origin = typing.get_origin(base) or base
        if getattr(origin, "__dataclass_fields__", {}).get(name) is field:
            variables = dict(zip(getattr(origin, "__parameters__", ()), typing.get_args(base)))
            return values.substitute(_inherited(origin, name, hint), variables)
    return hint


class Shape:
    def __init__(self, kind: Any) -> None:
        self.kind, self.is_model, self.is_tuple = kind, records.is_model(kind), values.is_named_tuple(kind)
        self.name = values.class_name(records.generic_parts(kind)[0])
        names = records.names_in_json(kind)
        self.fields, self.field_set = tuple(names), frozenset(names)
        self.is_root = [] in names.values()
        aliases = {key: name for name, keys in names.items() for key in keys}
        self.field_of = {**records.alias_choices(kind), **aliases, **dict(zip(names, names))}
        self.excluded = records.excluded_fields(kind)
        self.has_relationships = rows.has_relationships(kind)
        # Building it runs code of the program, which may change its fields or give it other attributes.
        self.runs_code = records.runs_code(kind) if not self.is_tuple else "_fields" not in vars(kind)
        self.has_extras = self.is_model and records.allows_extras(kind)  # They are not in `vars`.
        self.is_simple = not (self.runs_code or self.excluded or self.is_tuple or self.is_root)
        self.bare_model: Any = records.model_builder(kind) if self.is_model else None

    @functools.cached_property
    def hints(self) -> Mapping[str, Any]:
        """Raises TypeError if an annotation cannot be evaluated."""
        if self.is_model:
            return {name: field.annotation for name, field in records.model_fields(self.kind).items()}
        known = values.fields(self.kind) or {}
        return {name: _inherited(self.kind, name, hint) for name, (hint, _) in known.items()}

    @functools.cached_property
    def digests(self) -> Mapping[str, str]:
        """A digest of each field's annotation. While that stays, a recorded field keeps whatever it has held."""
        hints: Mapping[str, Any] = {}
        with contextlib.suppress(TypeError):
            hints = self.hints
        return {name: f"{zlib.crc32(_outline(hints.get(name, Any)).encode()):08x}" for name in self.fields}

    @functools.cached_property
    def declared(self) -> str:
        return "".join(self.digests.values())

    @functools.cached_property
    def serialized(self) -> frozenset[str]:
        """The fields of a model that the program's own code writes."""
        return frozenset(name for name in self.fields if self.is_model and records.serializes_field(self.kind, name))

    @functools.cached_property
    def has_unions(self) -> bool:
        """Whether a union inside it has several classes of the program."""
        choices = map(values.alternatives, values.all_hints([self.kind]))
        kinds = ([typing.get_origin(part) or part for part in each] for each in choices)
        return any(sum(values.is_record_class(kind) or values.is_enum(kind) for kind in each) > 1 for each in kinds)

    @functools.cached_property
    def has_json(self) -> bool:
        """Whether a field inside it has pydantic's type Json, which can be read only from text."""
        kinds = [each if isinstance(each, type) else type(each) for each in values.all_hints([self.kind])]
        return "pydantic.types:Json" in map(values.class_name, kinds)

    @functools.cached_property
    def is_declarative(self) -> bool:
        """Whether it is a model of common types, enums and such models, in which no code of the program takes part."""
        def is_common(kind: Any) -> bool:
            if records.is_model(kind):
                shape = shape_of(kind)
                is_own = shape.serialized or shape.has_json or kind.__eq__.__module__ != "pydantic.main"
                return shape.is_simple and not is_own
            return kind in COMMON or values.is_enum(kind)

        kinds = [each for each in values.all_hints([self.kind]) if isinstance(each, (type, typing.TypeVar))]
        return self.is_model and all(map(is_common, kinds)) and not any(map(converters.converter_for, kinds))

    def is_required(self, name: str) -> bool:
        if self.is_model:
            return bool(records.model_fields(self.kind)[name].is_required())
        if self.is_tuple:
            return name not in self.kind._field_defaults
        field = self.kind.__dataclass_fields__[name]
        return bool(field.init and field.default is field.default_factory)

    def default(self, name: str) -> Any:
        if self.is_model:
            return records.model_fields(self.kind)[name].get_default(call_default_factory=True)
        if self.is_tuple:
            return self.kind._field_defaults[name]
        field = self.kind.__dataclass_fields__[name]
        return field.default if field.default_factory is MISSING else field.default_factory()

    def construct(self, fields: Mapping[str, Any]) -> Any:
        """Builds a record as the program would, with its validators and its defaults."""
        if self.is_model:
            return records.validated_model(self.kind, fields)
        later = [] if self.is_tuple else [each for each in fields if not self.kind.__dataclass_fields__[each].init]
        record = self.kind(**({name: fields[name] for name in fields if name not in later} if later else fields))
        for name in later:
            object.__setattr__(record, name, fields[name])
        return record

    def restore(self, fields: dict[str, Any]) -> Any:
        """Builds a record with exactly these fields. A model's validators do not run."""
        if self.is_tuple:
            return tuple.__new__(self.kind, [fields[name] for name in self.fields])
        if self.is_model and not self.runs_code:
            return self.bare_model(fields)
        record = None
        if self.runs_code:  # The constructor makes what cannot be recorded, such as a lock or the state of an ORM.
            with contextlib.suppress(Exception):
                given = copy.deepcopy(fields)
                is_bare = self.is_model and not self.has_relationships  # A table of SQLModel needs its constructor.
                record = self.kind.model_construct(**given) if is_bare else self.construct(given)
        if self.is_model:
            return records.with_fields(self.bare_model({}) if record is None else record, fields)
        record = object.__new__(self.kind) if record is None else record
        for name, part in fields.items():
            object.__setattr__(record, name, part)
        return record


shape_of = converters.cached(Shape)

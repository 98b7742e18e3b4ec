"""Reads and writes the attributes of dataclasses and of pydantic models, without importing pydantic.

The declared fields of a class say what a record has, and they are read by ordinary access, because an ORM may load one
only then. A column that a query has left out is not read. No other module uses a private name of pydantic.
"""

import contextlib
import dataclasses
import functools
import json
import math
import operator
import sys
import typing
from typing import Any, Callable, Iterable, Iterator, Mapping

from . import converters, rows
from .errors import Error

type Path = tuple[Any, ...]  # The attribute names and positions that lead from a value to one of its parts.

ATOMS = frozenset([type(None), str, int, bool, float])
NO_FLOATS = ATOMS - {float}
SHORT_LIST = 16  # For a longer list, it pays to have C compare the classes of the items.
FINITE = 0.0, math.inf  # The range of the floats that JSON has.
TAG = "$python"
UNREADABLE = "$unreadable"  # In this member, release 0.10 listed the fields of a record that it could not read.
HOOKS = ("__post_init__", "model_post_init", "__get_validators__", "__get_pydantic_core_schema__")
OWN_HOOKS = ("pydantic", f"{__package__}.")  # The modules whose hooks only check types.
DECORATORS = ("validators", "field_validators", "root_validators", "model_validators")
BY_NAME = ("populate_by_name", "validate_by_name")  # These settings let a field with an alias keep its name too.
CLOCK_TYPES = ("FutureDate", "FutureDatetime", "PastDate", "PastDatetime")


def is_plain(value: Any, floats: tuple[float, float] | None = None, depth: int = -1) -> bool:
    """Whether it is made of JSON's own types alone. `floats` bounds each float but 0, and `depth` the levels."""
    return _are_plain((value,), floats, depth)


def _are_plain(items: Iterable[Any], floats: tuple[float, float] | None, depth: int) -> bool:
    """It visits every part of a large value, so it makes a call only for a container."""
    for item in items:
        kind = type(item)
        if kind is str or kind is int:
            continue
        if kind is float:
            if floats and not floats[0] <= abs(item) < floats[1] and item:
                return False
        elif kind is dict:
            for key in item:
                if type(key) is not str:
                    return False
            if not depth or TAG in item or not _are_plain(item.values(), floats, depth - 1):
                return False
        elif kind is list:
            is_flat = len(item) > SHORT_LIST and (NO_FLOATS if floats else ATOMS).issuperset(map(type, item))
            if not depth or not (is_flat or _are_plain(item, floats, depth - 1)):
                return False
        elif kind is not bool and item is not None:
            return False
    return True


@functools.lru_cache(maxsize=1024)
def _is_model(kind: Any) -> bool:
    return any(base.__name__ == "BaseModel" and base.__module__ == "pydantic.main" for base in kind.__mro__) and (
        hasattr(kind, "model_construct")  # Pydantic 1 lacks it.
    )


def is_model(kind: Any) -> bool:
    return isinstance(kind, type) and _is_model(kind)


def is_record(value: Any) -> bool:
    kind: Any = type(value)
    return _is_model(kind) or hasattr(kind, "__dataclass_fields__")


@converters.cached
def is_secret(kind: Any) -> bool:
    return hasattr(kind, "get_secret_value")  # This is slow for the class of a model.


def model_fields(kind: Any) -> Mapping[str, Any]:
    found: Mapping[str, Any] | None = vars(kind).get("__pydantic_fields__")  # The public name is slow from 2.10 on.
    return kind.model_fields if found is None else found


@functools.lru_cache(maxsize=1024)
def names_in_json(kind: Any) -> dict[str, list[str]]:
    """The names that each field of a record may have in JSON. The field of a root model has none."""
    if not is_model(kind):
        names = kind._fields if issubclass(kind, tuple) else [field.name for field in dataclasses.fields(kind)]
        return {name: [name] for name in names}
    if any(base.__name__ == "RootModel" for base in kind.__mro__):
        return {name: [] for name in model_fields(kind)}
    return {
        name: [name, *(each for each in (field.alias, field.validation_alias, field.serialization_alias)
                       if isinstance(each, str))]
        for name, field in model_fields(kind).items()
    }


def field_of(kind: Any, name: str) -> Any:
    return model_fields(kind).get(name) if is_model(kind) else None


def reads_member(kind: Any, name: str, member: str) -> bool:
    """Whether a model takes the value of the field `name` from this member of its JSON."""
    alias, by_name = model_fields(kind)[name].validation_alias, any(map(kind.model_config.get, BY_NAME))
    return member in _first_members(alias or name) or (by_name and member == name)


def members_read(kind: Any) -> dict[str, tuple[Any, bool]] | None:
    """The type of each member of a model's JSON, and whether it is required. A root model has no such list."""
    if [] in names_in_json(kind).values():
        return None
    return {
        member: (field.annotation if isinstance(field.validation_alias, str | None) else Any, field.is_required())
        for name, field in model_fields(kind).items() for member in _first_members(field.validation_alias or name)
    }


def alias_choices(kind: Any) -> dict[str, str]:
    """The field for each name in an AliasChoices of a model."""
    fields = model_fields(kind).items() if is_model(kind) else ()
    return {
        choice: name for name, field in fields
        for choice in getattr(field.validation_alias, "choices", ()) if isinstance(choice, str)
    }


def _paths(alias: Any) -> list[list[Any]]:
    return [getattr(each, "path", [each]) for each in getattr(alias, "choices", [alias])]


def _first_members(alias: Any) -> list[Any]:
    return [path[0] for path in _paths(alias)]


def has_discriminator(declared: Any) -> bool:
    """Whether an annotation or a model's field tells pydantic how to choose among the alternatives of a union."""
    parts = [declared, *getattr(declared, "__metadata__", ())]
    parts += declared.metadata if type(declared).__name__ == "FieldInfo" and hasattr(declared, "metadata") else ()
    return any(not isinstance(each, type) and getattr(each, "discriminator", None) for each in parts)


def validates(kind: type) -> bool:
    """Whether the program's code or the clock may refuse a value. If pydantic does not tell, that is assumed."""
    if kind.__module__.startswith("pydantic") and not is_model(kind):
        return kind.__name__ in CLOCK_TYPES or kind.__name__.endswith("Validator")
    decorators = getattr(kind, "__pydantic_decorators__", None)
    found = [getattr(decorators, name, None) for name in DECORATORS]
    if any(found) or (is_model(kind) and None in found):
        return True
    return _has_hooks(kind)


def _has_hooks(kind: type) -> bool:
    hooks = [getattr(kind, name, None) for name in (*HOOKS, *["__init__"] * is_model(kind))]
    return any(not (getattr(hook, "__module__", None) or "pydantic").startswith(OWN_HOOKS) for hook in hooks)


def _annotations(kind: Any, name: str) -> list[type]:
    """The classes of the types and the metadata in a field's annotation, except for nested models."""
    field = model_fields(kind).get(name)
    parts = [getattr(field, "annotation", Any), *getattr(field, "metadata", ())]
    for part in parts:
        inner = [*typing.get_args(part), getattr(part, "__value__", None)]
        parts += [each for each in inner if not any(each is seen for seen in parts)]
    return [part if isinstance(part, type) else type(part) for part in parts if not is_model(part)]


def _is_decorated(kind: Any, name: str, groups: tuple[str, ...]) -> bool:
    """A decorator without fields applies to the whole model."""
    decorators = getattr(kind, "__pydantic_decorators__", None)
    found = [each for group in groups for each in getattr(decorators, group, {}).values()]
    return any({name, "*"} & set(getattr(each.info, "fields", "*")) for each in found)


def serializes_field(kind: Any, name: str) -> bool:
    """Whether a model declares a serializer or a JSON encoder for this field."""
    encoders = kind.model_config.get("json_encoders")
    return _is_decorated(kind, name, ("field_serializers",)) or any(
        each.__name__ in ("PlainSerializer", "WrapSerializer") or each in (encoders or ())
        for each in _annotations(kind, name)
    )


def model_text(model: Any, round_trip: bool = False) -> str:
    """With `round_trip`, pydantic writes a field of the type Json as text, but leaves out computed fields."""
    text: str = model.model_dump_json(by_alias=True, round_trip=round_trip)
    return text


def read_model(kind: Any, text: str) -> Any:
    return kind.model_validate_json(text)


def allows_extras(kind: Any) -> bool:
    return bool(kind.model_config.get("extra") == "allow")


@functools.lru_cache(maxsize=1024)
def runs_code(kind: Any) -> bool:
    """Whether building a record may run code of the program, or of an ORM."""
    if is_model(kind):
        parts = {each for name in model_fields(kind) for each in _annotations(kind, name)}
        return bool(kind.__private_attributes__ or may_skip_validation(kind) or any(map(validates, [kind, *parts])))
    is_generated = getattr(getattr(kind.__init__, "__code__", None), "co_filename", "") == "<string>"
    return _has_hooks(kind) or not is_generated or hasattr(kind, "_sa_class_manager") or any(
        not field.init or (_has_descriptor(kind, field.name) and field.name not in getattr(kind, "__slots__", ()))
        for field in dataclasses.fields(kind)
    )


@functools.lru_cache(maxsize=1024)
def _input_paths(kind: Any) -> dict[str, list[Any]]:
    """The path from which a model reads each field, as far as that is not the field's name."""
    return {
        name: _paths(field.validation_alias or field.alias)[0]
        for name, field in model_fields(kind).items() if not reads_member(kind, name, name)
    }


def validated_model(kind: Any, fields: Mapping[str, Any]) -> Any:
    """`fields` has the values of the fields by their names, and any other members."""
    if paths := _input_paths(kind):
        names = {name: path[0] for name, path in paths.items() if len(path) == 1}
        fields = {names.get(name, name): part for name, part in fields.items()}
        if any(name in fields for name in paths.keys() - names.keys()):  # No single member stands for an AliasPath.
            return kind.model_validate(fields, by_name=True)
    if may_skip_validation(kind) or [] in names_in_json(kind).values():
        return kind(**fields)
    return kind.model_validate(fields)


def model_builder(kind: Any) -> Callable[[dict[str, Any]], Any]:
    """Returns a function that builds a model as unpickling does. All the fields that it gets count as set."""
    has_extras, has_private, assign = allows_extras(kind), bool(kind.__private_attributes__), object.__setattr__

    def build(fields: dict[str, Any]) -> Any:
        model, given = object.__new__(kind), set(fields)
        extras = {key: fields.pop(key) for key in list(fields) if key not in model_fields(kind)} if has_extras else None
        assign(model, "__pydantic_fields_set__", given)
        assign(model, "__dict__", fields)
        assign(model, "__pydantic_extra__", extras)
        assign(model, "__pydantic_private__", {} if has_private else None)
        return model

    return build


def with_fields(model: Any, fields: Mapping[str, Any]) -> Any:
    """Replaces fields and extra members without validation."""
    extras, known = getattr(model, "model_extra", None), model_fields(type(model))
    for name, part in fields.items():
        (vars(model) if name in known or extras is None else extras)[name] = part
    given_fields(model).update(fields)
    return model


# The fields of a model that did not get their default. Changing the set changes the model.
given_fields: Callable[[Any], set[str]] = operator.attrgetter("__pydantic_fields_set__")


def excluded_fields(kind: Any) -> list[str]:
    """The fields that a model must never write."""
    found = model_fields(kind) if is_model(kind) else {}
    return [name for name, field in found.items() if field.exclude is True]


def _has_descriptor(kind: type, name: str) -> bool:
    return any(hasattr(vars(base)[name], "__get__") for base in kind.__mro__ if name in vars(base))


class LeftOutError(Error):
    """Stands for the value of a column that the program chose not to load."""


def read_fields(record: Any) -> tuple[dict[str, Any], dict[str, Exception]]:
    """Returns the value of each field that can be read, and the error of each other one."""
    kind: Any = type(record)
    found, known = {}, names_in_json(kind)
    errors: dict[str, Exception] = {}
    if getattr(record, "__dict__", {}).keys() == known.keys():
        if not (getattr(record, "__pydantic_extra__", None) if _is_model(kind) else runs_code(kind)):
            return known | getattr(record, "__dict__", {}), {}  # The fields are in their declared order.
    if _is_model(kind):
        found = {  # A relationship of SQLModel is not a field.
            name: value for name, value in vars(record).items()
            if name in known or (name in given_fields(record) and not _has_descriptor(kind, name))
        }
        found.update(getattr(record, "model_extra", None) or {})
    left_out = rows.left_out_columns(record, _is_model(kind))
    for name in known:
        try:
            if name in left_out:
                raise LeftOutError("its query has left it out")
            if name not in found:
                found[name] = getattr(record, name)
        except Exception as error:
            errors[name] = error
    return found, errors


def field_values(record: Any) -> dict[str, Any]:
    return read_fields(record)[0]


@functools.lru_cache(maxsize=1024)
def may_skip_validation(kind: Any) -> bool:
    """Whether a model may keep the JSON of a field as it is, as the tables of SQLModel do."""
    metadata = [each for field in model_fields(kind).values() for each in getattr(field, "metadata", ())]
    return not kind.__init__.__module__.startswith("pydantic") or any(
        type(each).__name__ == "SkipValidation" for each in metadata
    )


@functools.lru_cache(maxsize=1024)
def _adapter(kind: Any, name: str) -> Any:
    return sys.modules["pydantic"].TypeAdapter(model_fields(kind)[name].annotation)


def as_declared(kind: Any, name: str, data: Any) -> Any:
    """Converts the JSON of a model's field to its annotated type, without the model's own validators."""
    return _adapter(kind, name).validate_json(json.dumps(data))


def other_attributes(record: Any, fields: Mapping[str, Any]) -> dict[str, Any]:
    """The attributes that are not among its `fields`, except for the values of cached properties."""
    kind = type(record)
    found = {
        name: value for name, value in getattr(record, "__dict__", {}).items()
        if name not in fields and not name.startswith("__") and not hasattr(getattr(kind, name, None), "__get__")
    }
    for name in getattr(kind, "__private_attributes__", ()):
        if hasattr(record, name):
            found[name] = getattr(record, name)
    return found


def assign(record: Any, name: str, value: Any) -> None:
    """Sets an attribute without validation, also in a frozen record."""
    if name in getattr(type(record), "__private_attributes__", ()):
        setattr(record, name, value)
    else:
        object.__setattr__(record, name, value)


@converters.cached
def generic_parts(kind: Any) -> tuple[Any, tuple[Any, ...]]:
    """Splits a model such as Page[Item] into Page and (Item,). Any other class has no arguments."""
    if "[" not in kind.__name__:
        return kind, ()
    arguments = getattr(kind, "__pydantic_generic_metadata__", {}).get("args") or ()
    return next(base for base in kind.__mro__ if "[" not in base.__name__), tuple(arguments)


def parts_of(value: Any) -> Mapping[Any, Any]:
    """The fields of a record by name, or the items of a sequence or the values of a dictionary by position."""
    if isinstance(value, (list, tuple, dict, frozendict)):
        return dict(enumerate(value if isinstance(value, (list, tuple)) else value.values()))
    return field_values(value) if is_record(value) else {}


def parts_with_data(value: Any, data: Any) -> tuple[Any, dict[Any, tuple[Any, str]]]:
    """Returns what `data` stands for, and for each of its names or positions that part and the name of its field."""
    if not is_record(value):
        parts, keys = parts_of(value).values(), data if type(data) is dict else range(len(data))
        return value, {key: (part, "") for key, part in zip(keys, parts)} if len(parts) == len(data) else {}
    known = names_in_json(value.__class__)
    if [] in known.values():  # A root model has no object of its own.
        return parts_with_data(getattr(value, *known), data)
    names = {**dict(zip(known, known)), **{alias: name for name, keys in known.items() for alias in keys[1:]}}
    fields = vars(value) if is_model(type(value)) else field_values(value)
    return value, {key: (fields.get(names[key]), names[key]) for key in data if type(data) is dict and key in names}


def walk(value: Any, path: Path = ()) -> Iterator[tuple[Path, Any]]:
    """Yields a value and everything inside it, except numbers and text."""
    yield path, value
    for key, part in parts_of(value).items():
        if type(part) not in ATOMS:
            yield from walk(part, (*path, key))


def find(value: Any, path: Path) -> Any:
    """Returns the part at a path, or None if the classes have changed so that there is none."""
    with contextlib.suppress(LookupError):
        for key in path:
            value = value[key] if type(value) is list and type(key) is int else parts_of(value)[key]
        return value
    return None

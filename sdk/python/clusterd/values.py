"""What the SDK knows about the program's types: how those that JSON lacks are encoded, and what a record declares.

writing.py turns a value into JSON and its types, and reading.py turns both into a value of the receiver's type.
docs/reference/value-types.md has the format, which the TypeScript SDK shares.
"""

import base64
import collections.abc
import dataclasses
import datetime
import decimal
import enum
import functools
import importlib
import operator
import pathlib
import re
import sys
import types
import typing
import uuid
from typing import Any, Callable, Iterable, Iterator, Mapping

import msgspec

from . import records
from .annotations import hints_of
from .records import is_model

UNSTORABLE = re.compile("([\0\ud800-\udfff])")  # The characters that a cluster refuses.
NONE = type(None)
MILLISECOND = datetime.timedelta(milliseconds=1)
SEQUENCES = (list, collections.abc.Sequence, collections.abc.Iterable, collections.abc.Collection)
MAPPINGS = (dict, frozendict, collections.abc.Mapping, collections.abc.MutableMapping)
COLLECTIONS: dict[str, Any] = {"tuple": tuple, "set": set, "frozenset": frozenset}
DICTIONARIES: dict[str, Any] = {"dict": dict, "OrderedDict": collections.OrderedDict, "Counter": collections.Counter}
FACTORIES: dict[str, Any] = {kind.__name__: kind for kind in (list, set, dict, int, float, str)}  # For defaultdict.
OWN = "own"  # The type of a part that only its pydantic model can read.
AGAIN = "again"  # The type of a part that was not recorded, so that a replay decodes it again.

_YEARS = re.compile(r"P(\d+)Y(?:(\d+)D)?")


class Refusal(TypeError):
    """A part of a value cannot be written or read. Each container that passes this on adds its step to the path."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.text, self.path = text, ""

    def within(self, step: str) -> Refusal:
        self.path = step + self.path
        return self

    def about(self, where: str) -> Exception:
        return TypeError(where + self.path + self.text)


def _parse_duration(text: str) -> datetime.timedelta:
    """Pydantic writes 365 days as a year, which msgspec does not read."""
    in_days = _YEARS.sub(lambda found: f"P{365 * int(found[1]) + int(found[2] or 0)}D", text)
    return msgspec.convert(in_days, datetime.timedelta)


def _parse_uuid(text: str) -> uuid.UUID:
    try:
        return msgspec.convert(text, uuid.UUID)
    except msgspec.ValidationError:  # Python also reads braces and URNs.
        return uuid.UUID(text)


# The types that travel as text, with their writer and reader. A subclass comes before its base.
TEXTS: dict[Any, tuple[Callable[[Any], str], Callable[[str], Any]]] = {
    datetime.datetime: (datetime.datetime.isoformat, datetime.datetime.fromisoformat),
    datetime.date: (datetime.date.isoformat, datetime.date.fromisoformat),
    datetime.time: (datetime.time.isoformat, datetime.time.fromisoformat),
    decimal.Decimal: (str, decimal.Decimal),
    uuid.UUID: (str, _parse_uuid),
    bytes: (lambda data: base64.b64encode(data).decode(), lambda text: base64.b64decode(text, validate=True)),
    pathlib.Path: (str, pathlib.Path),
}
# The name of each encoding, with its class and its reader. The first of a class is ours, and pydantic has others.
ENCODINGS: dict[str, tuple[Any, Callable[[Any], Any]]] = {
    **{kind.__name__.lower(): (kind, read) for kind, (_, read) in TEXTS.items()},
    "decimal:number": (decimal.Decimal, lambda number: decimal.Decimal(repr(number + 0))),
    "bytes:utf8": (bytes, str.encode),
    "bytes:url": (bytes, base64.urlsafe_b64decode),
    "bytes:hex": (bytes, bytes.fromhex),
    "bytes:array": (bytes, TEXTS[bytes][1]),
    "duration": (datetime.timedelta, lambda number: datetime.timedelta(milliseconds=number)),
    "duration:iso": (datetime.timedelta, _parse_duration),
    "duration:seconds": (datetime.timedelta, lambda number: datetime.timedelta(seconds=number)),
    "text": (str, lambda parts: "".join(part if isinstance(part, str) else chr(part) for part in parts)),
}
ENCODINGS_OF = {kind: [name for name, each in ENCODINGS.items() if each[0] is kind] for kind, _ in ENCODINGS.values()}


def is_named_tuple(kind: Any) -> bool:
    return isinstance(kind, type) and issubclass(kind, tuple) and hasattr(kind, "_fields")


def is_enum(kind: Any) -> bool:
    return isinstance(kind, type) and issubclass(kind, enum.Enum)


def is_record_class(kind: Any) -> bool:
    return isinstance(kind, type) and (is_model(kind) or dataclasses.is_dataclass(kind) or is_named_tuple(kind))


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
        hints = hints_of(kind, with_limits=not hasattr(kind, "__pydantic_validator__"))  # Pydantic enforces those.
        return {
            field.name: (_unmapped(hints[field.name]), field.init and field.default is field.default_factory)
            for field in dataclasses.fields(kind)
        }
    if is_named_tuple(kind):
        hints = hints_of(kind)
        return {name: (hints.get(name, Any), name not in kind._field_defaults) for name in kind._fields}
    if hasattr(kind, "__required_keys__"):
        return {name: _typed_dict_field(hint, name in kind.__required_keys__) for name, hint in hints_of(kind).items()}
    return None


def fields(kind: Any) -> dict[str, tuple[Any, bool]] | None:
    """For a dataclass, NamedTuple or TypedDict, returns the type of each field and whether it is required."""
    return _fields(kind) if isinstance(kind, type) else None


def field_hints(kind: Any) -> dict[str, list[Any]]:
    """The annotation of each field, followed by the metadata that a model has taken out of it."""
    if not is_model(kind):
        try:
            return {name: [hint] for name, (hint, _) in (fields(kind) or {}).items()}
        except (TypeError, NameError):  # Decoding reports an annotation that cannot be evaluated.
            return {}
    return {name: [field.annotation, *field.metadata] for name, field in records.model_fields(kind).items()}


def all_hints(hints: Iterable[Any]) -> list[Any]:
    """The annotations, and all the types and metadata inside them."""
    found: dict[int, Any] = {}
    pending = list(hints)
    while pending:
        hint = pending.pop()
        if id(hint) not in found:
            found[id(hint)] = hint
            pending += [typing.get_origin(hint), *typing.get_args(hint)]
            pending += [getattr(hint, name, None) for name in ("__supertype__", "__value__", "__extra_items__")]
            pending += [part for parts in field_hints(hint).values() for part in parts]
    return list(found.values())


def unaliased(hint: Any) -> Any:
    """Returns what a NewType or a `type` statement stands for, with its type arguments. Any other hint stays."""
    if not hasattr(hint, "__value__"):
        return getattr(hint, "__supertype__", hint)
    unknown = hint.__type_params__
    if not all(isinstance(each, typing.TypeVar) for each in unknown):
        raise TypeError(f"the alias {hint.__name__} has a parameter with * or **; write its type out")
    variables = dict(zip(unknown, typing.get_args(hint)))
    for each in unknown[len(variables):]:
        variables[each] = substitute(each.__default__, variables) if each.has_default() else each
    return substitute(hint.__value__, variables)


def alternatives(hint: Any) -> tuple[Any, ...]:
    kind, parts = typing.get_origin(hint), typing.get_args(hint)
    if kind is typing.Annotated or hasattr(hint, "__value__"):
        return alternatives(parts[0] if kind is typing.Annotated else unaliased(hint))
    return tuple(each for part in parts for each in alternatives(part)) if kind is typing.Union else (hint,)


def substitute(hint: Any, variables: Mapping[Any, Any]) -> Any:
    if not variables or isinstance(hint, typing.TypeVar):
        return variables.get(hint, hint) if variables else hint
    kind, parts = records.generic_parts(hint) if is_model(hint) else (typing.get_origin(hint), typing.get_args(hint))
    parts = parts or (getattr(hint, "__parameters__", ()) if is_model(hint) else ())  # Pydantic takes Page[T] for Page.
    given = tuple(substitute(part, variables) for part in parts)
    return hint if all(map(operator.is_, given, parts)) else kind[given]


def extra_items(hint: Any) -> Any:
    """The type of a TypedDict's other members, which is Never if it is closed. A subclass inherits that."""
    kind = typing.get_origin(hint) or hint
    own = typing.Never if getattr(kind, "__closed__", None) else getattr(kind, "__extra_items__", typing.NoExtraItems)
    if own is typing.NoExtraItems:
        own = next((each for each in map(extra_items, getattr(kind, "__orig_bases__", ())) if each is not Any), Any)
    variables = dict(zip(getattr(kind, "__parameters__", ()), typing.get_args(hint)))
    return substitute(_typed_dict_field(own, False)[0], variables)


def class_name(kind: type) -> str:
    return f"{kind.__module__}:{kind.__qualname__}"


def short_name(name: str) -> str:
    """A class may be in another module for its receiver, if only because the main program's is `__main__`."""
    return name.rpartition(":")[2].rpartition(".")[2]


def classes_named(name: str, scope: Mapping[str, Any]) -> Iterator[Any]:
    """It also finds aliases and the other things that may be type arguments."""
    module, _, path = name.partition(":")
    first, *rest = path.split(".")
    if module not in sys.modules and module in sys.lazy_modules:
        importlib.import_module(module)
    for names in (getattr(sys.modules.get(module), "__dict__", {}), scope):
        kind = found.resolve() if type(found := names.get(first)) is types.LazyImportType else found
        for inner in rest:
            kind = getattr(kind, inner, None)
        if isinstance(kind, type) or type(kind).__module__ == "typing" or kind is Ellipsis:
            yield kind


def find_class(name: str, scope: Mapping[str, Any]) -> Any:
    """Imports only what the program has imported lazily, and finds only classes that hold data."""
    for kind in classes_named(name, scope):
        if is_record_class(kind) or is_enum(kind):
            return kind
    raise TypeError(missing_class(name))


def missing_class(name: str) -> str:
    module, _, path = name.partition(":")
    return (
        f"the class {path} is not in {module}; if it has moved, import it under that name in the workflow's module; "
        "if it is created at run time, send plain data instead, such as the `_asdict()` of a named tuple"
    )


def is_json_type(hint: Any) -> bool:
    """Whether JSON without types stays as it is under this annotation."""
    if hint is Any or hint is object or hint is dict or hint is list or (type(hint) is type and hint in records.ATOMS):
        return True
    return typing.get_origin(hint) in (list, dict, typing.Union) and all(map(is_json_type, typing.get_args(hint)))


def hint_name(hint: Any) -> str:
    return hint.__name__ if isinstance(hint, type) and not typing.get_args(hint) else str(hint)


def describe_hint(hint: Any) -> str:
    """The name of a type for people, with the fields of a dataclass."""
    if not (isinstance(hint, type) and dataclasses.is_dataclass(hint)):
        return hint_name(hint).replace("typing.", "")
    return f"{hint.__name__}({', '.join(f'{each.name}: {hint_name(each.type)}' for each in dataclasses.fields(hint))})"


def generic_path(hint: Any, scope: Mapping[str, Any]) -> Any:
    """Returns a path for `find_generic`. The metadata of Annotated has no path, so a variable must name such a type."""
    if hint is NONE or type(hint) in records.ATOMS:
        return None if hint is NONE else hint
    if hint is Ellipsis:
        return ["builtins:Ellipsis"]
    if typing.get_origin(hint) is typing.Annotated:
        names = [name for name, each in list(scope.items()) if type(each) is type(hint) and each == hint]
        return [f"{scope.get('__name__')}:{names[0] if names else ''}"]
    kind, parts = records.generic_parts(hint) if is_model(hint) else (hint, typing.get_args(hint))
    name = getattr(kind, "__qualname__", None) or getattr(kind, "__name__", "")
    return [f"{getattr(kind, '__module__', '')}:{name}", *(generic_path(each, scope) for each in parts)]


def find_generic(path: list[Any], kind: Any, scope: Mapping[str, Any]) -> Any:
    """`path` has the name of a class, and then the paths of its type arguments. A constant stands for itself."""
    if kind is None or len(path) == 1:
        return kind
    arguments = []
    for each in path[1:]:
        if type(each) is list:
            each = find_generic(each, next(classes_named(each[0], scope), None), scope)
            if each is None:  # A model works without its type arguments, but a union does not.
                return kind if is_model(kind) else None
        arguments.append(each)
    return kind[tuple(arguments)]

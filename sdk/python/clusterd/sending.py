"""The one path of the program's values: arguments, signals, requests, replies, results, chunks and details of errors.

A value leaves through `pack`, as JSON with its types beside it, and arrives through `unpack`. The sender reads each
record once as its own class, and refuses it if the copy differs. What only its own program reads, such as the result of
`ctx.run`, takes `pack_exact` and `unpack_exact`.
"""

import enum
import json
import sys
from typing import Any, Callable, Iterable, Mapping, NamedTuple

from . import limits, records
from .equality import require_equal
from .reading import Reader, read_members, read_whole
from .records import ATOMS, TAG, is_plain
from .values import Refusal
from .writing import ExactWriter, Loss, Type, Writer, Written

EXACT = "clusterd:Typed"  # A worker of an earlier release finds no such class, and so blocks the instance.
EXACT_ATOMS = ATOMS - {float}  # Each of their values has a JSON form.
TYPES_BYTES = 1500 << 10  # The cluster takes 2 MiB, and encryption adds a third.
_MARKS = f"{__package__}.legacy.marks"


class Packed(NamedTuple):
    data: Any  # It may be the value itself, so encode it before the program can change it.
    types: Any = None

    def members(self, name: str = "value") -> dict[str, Any]:
        """The members of a message, with `args_types` for `args`, and otherwise `types`."""
        return {name: self.data} if self.types is None else {name: self.data, types_member(name): self.types}


class _CycleError(RecursionError, ValueError):
    """Programs catch the first for a dataclass, and the second for a pydantic model."""


def types_member(name: str) -> str:
    return "args_types" if name == "args" else "types"


def always() -> bool:
    return True


def has_marks(data: Any) -> bool:
    """Whether release 0.10 has written it with marks. They exist only after `parse_json` has imported their module."""
    search = getattr(sys.modules.get(_MARKS), "has_marks", None)  # Another thread may be importing it.
    return search is not None and bool(search(data))


def _cycle(where: str) -> _CycleError:
    why = "as a mapped dataclass does through a relationship that leads back to it"
    return _CycleError(f"{where} contains itself, {why}; send a model without that field")


# Sending


def _outermost_models(value: Any) -> set[type]:
    if records.is_model(type(value)):
        return {type(value)}
    return {kind for part in records.parts_of(value).values() for kind in _outermost_models(part)}


def _check_records(writer: Writer, has_opaque: bool) -> tuple[Any, Refusal] | None:
    """Returns the first record that cannot be read as its own class, or preferably one whose copy differs."""
    reader, unreadable = Reader(writer.nodes, classes=writer.classes), None
    for record, data, found in writer.records:
        try:
            require_equal(record, copy := reader.read(data, found, type(record), True))
            for path, part in records.walk(record) if has_opaque else ():  # A member may equal its bare value.
                if isinstance(part, enum.Enum) and records.find(copy, path) is not part:
                    raise Loss(f" would arrive with the bare value of {part!r}; give each field its declared type")
        except Loss as loss:
            return record, loss
        except Refusal as refusal:
            unreadable = unreadable or (record, refusal if records.is_record(record) else Loss(refusal.text))
    return unreadable


def _path_to(value: Any, part: Any) -> str | None:
    if value is part or not isinstance(value, (Mapping, list, tuple)):
        return "" if value is part else None
    for key, item in value.items() if isinstance(value, Mapping) else enumerate(value):
        if (rest := _path_to(item, part)) is not None:
            return f"[{key!r:.80}]{rest}"
    return None


def _write_checked(write: Callable[[Writer], Written], locate: Callable[[Any], str]) -> Packed:
    """Some models can read only their own JSON, for example with a validator that parses text.

    A record that its class refuses is sent, because a receiver of that type refuses it too, and another may accept it.
    """
    opaque: set[type] = set()
    first = loss = None
    while True:
        data, root = write(writer := Writer(opaque=opaque))
        first = first or Packed(data, writer.types(root))
        if not (found := _check_records(writer, bool(opaque))):
            return Packed(data, writer.types(root))
        record, refusal = found
        loss = refusal.within(locate(record)) if isinstance(refusal, Loss) else loss
        if models := _outermost_models(record) - opaque:
            opaque |= models
        elif loss:
            raise loss
        else:
            return first


def _require_small(types: Any) -> None:
    if (size := len(json.dumps(types, separators=(",", ":")))) > TYPES_BYTES:
        raise Refusal(f" needs {size} bytes for its types, but the limit is 1,500 KiB; send plain data, or a file")


def _pack(
    write: Callable[[Writer], Written], locate: Callable[[Any], str], read: Callable[[Reader, Any], Any] | None,
    where: str, refuses: Callable[[], bool],
) -> Packed:
    try:
        try:
            packed = _write_checked(write, locate)
            if type(packed.types) is list:
                _require_small(packed.types)
            if read:
                try:
                    read(reader := Reader(packed.types), packed.data)
                except Refusal as refusal:
                    raise Loss(refusal.text).within(refusal.path) from None
                if reader.widened:  # The cluster would drop the other fields.
                    raise Loss(reader.widened)
            return packed
        except Loss:
            if refuses():
                raise
            return Packed(write(Writer(checks=False))[0])
    except Refusal as refusal:
        raise refusal.about(where) from None
    except RecursionError:
        raise _cycle(where.strip()) from None


def pack(value: Any, where: str, hint: Any = Any, refuses: Callable[[], bool] = always) -> Packed:
    """`hint` is the receiver's annotation, if it is known.

    Raises TypeError or ValueError if the receiver would not get the same data. A function that replays has `refuses`,
    which returns False if its journal shows that the value was sent.
    """
    if type(value) in EXACT_ATOMS or is_plain(value, finite=True):
        return Packed(value)
    is_open = hint is Any or hint is object
    read = None if is_open else lambda reader, data: read_whole(reader, data, reader.root, hint)
    return _pack(lambda writer: writer.write(value), lambda part: _path_to(value, part) or "", read, where, refuses)


def pack_arguments(given: Mapping[str, Any], hints: Mapping[str, Any], refuses: Callable[[], bool] = always) -> Packed:
    if EXACT_ATOMS.issuperset(map(type, given.values())):
        return Packed(dict(given))
    typed = [name for name, value in given.items() if not is_plain(value, finite=True)]
    if not typed:
        return Packed(dict(given))

    def locate(part: Any) -> str:
        return next((name + path for name in typed if (path := _path_to(given[name], part)) is not None), typed[0])

    def read(reader: Reader, data: Any) -> None:
        for name in typed:
            read_members(reader, {name: data[name]}, hints)
            reader.widened = reader.widened if not reader.widened.startswith(" ") else name + reader.widened

    return _pack(lambda writer: writer.arguments(given), locate, read if hints else None, "the argument ", refuses)


def pack_result(value: Any, hint: Any) -> Packed:
    """The result of a step or a run must fit its annotation, because the function could not continue otherwise."""
    if type(value) is not hint and is_plain(value):
        limits.enforcing(unpack, value, None, hint, "the result")
    return limits.enforcing(pack, value, "the result", hint)


def pack_bare(value: Any, where: str, refuses: Callable[[], bool] = always) -> Any:
    """Returns JSON for people and for `.flow` files, which get no types."""
    if type(value) in EXACT_ATOMS or is_plain(value, finite=True):
        return value
    try:
        try:
            return Writer().write(value)[0]
        except Loss:
            if refuses():
                raise
            return Writer(checks=False).write(value)[0]
    except Refusal as refusal:
        raise refusal.about(where) from None
    except RecursionError:
        raise _cycle(where) from None


def without_types(arguments: Packed, hints: Mapping[str, Any]) -> Any:
    """Returns the JSON of arguments for a schedule, which stores no types. Raises TypeError if that changes them."""
    try:
        if arguments.types is not None:
            meant = read_members(Reader(arguments.types), arguments.data, hints)
            for name, got in read_members(Reader(None), arguments.data, hints).items():
                try:
                    require_equal(meant[name], got)
                except Loss as loss:
                    raise loss.within(name)
        return arguments.data
    except Refusal as refusal:
        raise refusal.about("a schedule stores only the JSON of its arguments, and there ") from None


def _check_converter(writer: Writer, value: Any, data: Any, found: Type) -> None:
    require_equal(value, Reader(writer.nodes, True, {}, classes=writer.classes).natural(data, found, True))


def write_exact(value: Any, scope: Mapping[str, Any] | None, as_arguments: bool = False) -> tuple[Packed, bool]:
    """Also tells whether every part could be written. Raises Refusal."""
    writer = ExactWriter(scope, _check_converter)
    data, root = writer.arguments(value) if as_arguments else writer.write(value)
    return Packed(data, writer.types(root)), writer.is_whole


def with_types_inside(packed: Packed) -> Any:
    """Joins both in one value, unless that is plain."""
    if packed.types is None and is_plain(packed.data):
        return packed.data
    return {TAG: EXACT, "value": packed.data, "types": packed.types}


def pack_exact(value: Any, scope: Mapping[str, Any], where: str) -> Any:
    """Returns JSON for `unpack_exact`. `scope` is searched for a class that has left its module."""
    try:
        return with_types_inside(write_exact(value, scope)[0])
    except Refusal as refusal:
        raise refusal.about(where) from None
    except RecursionError:
        raise _cycle(where) from None


# Receiving


def is_joined(data: Any) -> bool:
    return type(data) is dict and data.get(TAG) == EXACT and data.keys() == {TAG, "value", "types"}


def unpack(data: Any, types: Any, hint: Any, where: str) -> Any:
    """Builds a value of the annotated type. Raises TypeError, with the place of the mistake, if it does not fit."""
    if types is None:
        if type(data) is hint and hint in ATOMS:
            return data
        if has_marks(data):
            from .legacy import tags
            return tags.from_json(data, hint, where)
    try:
        return read_whole(reader := Reader(types), data, reader.root, hint)
    except Refusal as refusal:
        raise refusal.about(where) from refusal.__cause__


def unpack_arguments(data: Mapping[str, Any], types: Any, hints: Mapping[str, Any]) -> dict[str, Any]:
    if types is None:
        return {name: unpack(part, None, hints.get(name, Any), f"the argument {name}") for name, part in data.items()}
    try:
        return read_members(Reader(types), data, hints)
    except Refusal as refusal:
        raise refusal.about("the argument ") from refusal.__cause__


def as_json(data: Any) -> Any:
    """Returns received JSON for a program that has no annotation for it."""
    return unpack(data, None, Any, "the value")


def unpack_exact(data: Any, scope: Mapping[str, Any], where: str = "the result", hints: Iterable[Any] = ()) -> Any:
    if is_joined(data):
        try:
            return (reader := Reader(data["types"], True, scope, hints)).natural(data["value"], reader.root, True)
        except Refusal as refusal:
            raise refusal.about(where) from refusal.__cause__
    if is_plain(data):
        return data
    from .legacy import tags
    return tags.from_tagged(data, scope)

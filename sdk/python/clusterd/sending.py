"""The one path of the program's values: arguments, signals, requests, replies, results, chunks and details of errors.

A value leaves through `pack`, as JSON with its types beside it, and arrives through `unpack`. The sender reads each
record once as its own class, and refuses it if the copy differs. What only its own program reads, such as the result of
`ctx.run`, takes `pack_exact` and `unpack_exact`.
"""

import contextlib
import enum
import sys
from typing import Any, Callable, Iterator, Mapping, NamedTuple

import msgspec.json

from . import limits, records
from .equality import require_equal
from .reading import Reader, read_members, read_whole
from .records import FINITE, TAG, is_plain
from .values import Refusal
from .writing import ExactWriter, Loss, Type, Writer, Written

type Parts = Mapping[Any, Any]  # Arguments or their annotations by name. A single value has the name None.

EXACT = "clusterd:Typed"  # A worker of an earlier release finds no such class, and so blocks the instance.
TYPES_BYTES = 1500 << 10  # The cluster takes 2 MiB, and encryption adds a third.
_MARKS = f"{__package__}.legacy.marks"


class Packed(NamedTuple):
    data: Any  # It may be the value itself, so encode it before the program can change it.
    types: Any = None

    def members(self, name: str = "value") -> dict[str, Any]:
        """The members of a message, with `args_types` for `args`, and otherwise `types`."""
        return {name: self.data} if self.types is None else {name: self.data, types_member(name): self.types}


class _CycleError(RecursionError, ValueError):
    """Programs catch RecursionError for a dataclass, and ValueError for a pydantic model."""


def types_member(name: str) -> str:
    return "args_types" if name == "args" else "types"


def always() -> bool:
    return True


def has_marks(data: Any) -> bool:
    """Whether release 0.10 has written it with marks. They exist only after `parse_json` has imported their module."""
    search = getattr(sys.modules.get(_MARKS), "has_marks", None)  # Another thread may be importing it.
    return search is not None and bool(search(data))


@contextlib.contextmanager
def _naming(where: str) -> Iterator[None]:
    """Turns a refusal into the error for the program, which names the place of the mistake."""
    try:
        yield
    except Refusal as refusal:
        raise refusal.about(where) from refusal.__cause__
    except RecursionError:
        why = "as a mapped dataclass does through a relationship that leads back to it"
        raise _CycleError(f"{where.strip()} contains itself, {why}; send a model without that field") from None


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
            if not (reader.widened or reader.has_found_class):
                writer.restored.add(id(record))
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


def _write_checked(write: Callable[[Writer], Written], parts: Parts) -> tuple[Packed, set[int]]:
    """Some models can read only their own JSON, for example with a validator that parses text.

    A record that its class refuses is sent, because a receiver of that type refuses it too, and another may accept it.
    It also returns `Writer.restored`.
    """
    opaque: set[type] = set()
    first = loss = None
    while True:
        data, root = write(writer := Writer(opaque=opaque))
        first = first or Packed(data, writer.types(root))
        if not (found := _check_records(writer, bool(opaque))):
            return Packed(data, writer.types(root)), writer.restored
        record, refusal = found
        if isinstance(refusal, Loss):
            paths = [(name or "") + path for name in parts if (path := _path_to(parts[name], record)) is not None]
            loss = refusal.within([*paths, *parts][0] or "")
        if models := _outermost_models(record) - opaque:
            opaque |= models
        elif loss:
            raise loss
        else:
            return first, set()


def _require_fit(packed: Packed, parts: Parts, hints: Parts, restored: set[int]) -> None:
    """Reads each part as its receiver will, unless the check of a record has done so already."""
    reader = Reader(packed.types)
    for name in [each for each, part in parts.items() if type(part) is not hints.get(each) or id(part) not in restored]:
        try:
            read_whole(reader, packed.data if name is None else packed.data[name], hints.get(name, Any), name)
        except Refusal as refusal:
            raise Loss(refusal.text).within(refusal.path).within(name or "") from None
        if reader.widened:  # The cluster would drop the other fields.
            raise Loss(reader.widened).within(name or "")


def _pack(
    write: Callable[[Writer], Written], parts: Parts, hints: Parts, where: str, refuses: Callable[[], bool]
) -> Packed:
    with _naming(where):
        try:
            packed, restored = _write_checked(write, parts)
            if (size := len(msgspec.json.encode(packed.types))) > TYPES_BYTES:
                advice = "send plain data, or a file"
                raise Refusal(f" needs {size} bytes for its types, but the limit is 1,500 KiB; {advice}")
            _require_fit(packed, parts, hints, restored)
            return packed
        except Loss:
            if refuses():
                raise
            return Packed(write(Writer(checks=False))[0])


def pack(value: Any, where: str, hint: Any = Any, refuses: Callable[[], bool] = always) -> Packed:
    """`hint` is the receiver's annotation, if it is known.

    Raises TypeError or ValueError if the receiver would not get the same data. A function that replays has `refuses`,
    which returns False if its journal shows that the value was sent.
    """
    if is_plain(value, FINITE):
        return Packed(value)
    return _pack(lambda writer: writer.write(value), {None: value}, {None: hint}, where, refuses)


def pack_arguments(given: Mapping[str, Any], hints: Mapping[str, Any], refuses: Callable[[], bool] = always) -> Packed:
    if not (typed := {name: value for name, value in given.items() if not is_plain(value, FINITE)}):
        return Packed(dict(given))
    return _pack(lambda writer: writer.arguments(given), typed, hints, "the argument ", refuses)


def pack_result(value: Any, hint: Any) -> Packed:
    """The result of a step or a run must fit its annotation, because the function could not continue otherwise."""
    if not is_plain(value, FINITE):
        return limits.enforcing(pack, value, "the result", hint)
    if type(value) is not hint:
        limits.enforcing(unpack, value, None, hint, "the result")
    return Packed(value)


def pack_bare(value: Any, where: str, refuses: Callable[[], bool] = always) -> Any:
    """Returns JSON for people and for `.flow` files, which get no types."""
    if is_plain(value, FINITE):
        return value
    with _naming(where):
        try:
            return Writer().write(value)[0]
        except Loss:
            if refuses():
                raise
            return Writer(checks=False).write(value)[0]


def without_types(arguments: Packed, hints: Mapping[str, Any]) -> Any:
    """Returns the JSON of arguments for a schedule, which stores no types. Raises TypeError if that changes them."""
    with _naming("a schedule stores only the JSON of its arguments, and there "):
        if arguments.types is not None:
            meant = read_members(Reader(arguments.types), arguments.data, hints)
            for name, got in read_members(Reader(None), arguments.data, hints).items():
                try:
                    require_equal(meant[name], got)
                except Loss as loss:
                    raise loss.within(name)
    return arguments.data


def _check_converter(writer: Writer, value: Any, data: Any, found: Type) -> None:
    require_equal(value, Reader(writer.nodes, True, {}, classes=writer.classes).natural(data, found, True))


def write_exact(value: Any, scope: Mapping[str, Any] | None, as_arguments: bool = False) -> tuple[Packed, bool]:
    """Also tells whether every part could be written. Raises Refusal."""
    writer = ExactWriter(scope, _check_converter)
    data, root = writer.arguments(value) if as_arguments else writer.write(value)
    return Packed(data, writer.types(root)), writer.is_whole


def pack_exact(value: Any, scope: Mapping[str, Any], where: str) -> Any:
    """Returns JSON for `unpack_exact`. `scope` is searched for a class that has left its module."""
    with _naming(where):
        data, types = write_exact(value, scope)[0]
    return data if types is None and is_plain(data) else {TAG: EXACT, "value": data, "types": types}


# Receiving


def is_joined(data: Any) -> bool:
    return type(data) is dict and data.get(TAG) == EXACT and data.keys() == {TAG, "value", "types"}


def unpack(data: Any, types: Any, hint: Any, where: str) -> Any:
    """Builds a value of the annotated type. Raises TypeError, with the place of the mistake, if it does not fit."""
    if types is None:
        if has_marks(data):
            from .legacy import tags
            return tags.from_json(data, hint, where)
        if type(data) is hint or hint is Any:
            return data
    with _naming(where):
        return read_whole(Reader(types), data, hint)


def unpack_arguments(data: Mapping[str, Any], types: Any, hints: Mapping[str, Any]) -> dict[str, Any]:
    if types is None:
        return {name: unpack(part, None, hints.get(name, Any), f"the argument {name}") for name, part in data.items()}
    with _naming("the argument "):
        return read_members(Reader(types), data, hints)


def as_json(data: Any) -> Any:
    """Returns received JSON for a program that has no annotation for it."""
    return unpack(data, None, Any, "the value")


def unpack_exact(data: Any, scope: Mapping[str, Any]) -> Any:
    if is_joined(data):
        with _naming("the result"):
            return (reader := Reader(data["types"], True, scope)).natural(data["value"], reader.root, True)
    if is_plain(data):
        return data
    from .legacy import tags
    return tags.from_tagged(data, scope)

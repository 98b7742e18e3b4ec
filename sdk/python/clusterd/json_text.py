"""Writes and reads the JSON text of values and messages, within the limits of a node."""

import contextlib
import decimal
import json
import math
from typing import Any

import msgspec.json

from .records import ATOMS, is_plain
from .sending import Packed, has_marks
from .writing import to_json

INLINE_BYTES = (8 << 20) + 1024  # The largest value_max, and the command around the value.
VALUE_BYTES = (64 << 20) + 1024  # The same for a value that goes into a stored file.
VALUE_DEPTH = 100
TAB, BACKSLASH = b"\t\\"  # The search for one byte is much faster than that for a sequence.

_AS_BRACKETS = bytes.maketrans(b"{}", b"[]")
_NOT_STRUCTURE = bytes(set(range(256)).difference(b'[]{}"'))
_WIDEST = decimal.Context(prec=decimal.MAX_PREC, Emax=decimal.MAX_EMAX, traps=[])
FIXED_FLOATS = 1e-4, 1e16  # `repr` writes other floats with an exponent, and in another way than msgspec.


class PlainText(bytes):
    """The JSON of a plain value. The garbage collector does not traverse it, as it would a copy of the value."""

    def read(self) -> Any:
        return msgspec.json.decode(self)


class TypedText(bytes):
    """The JSON of a step's result, with the JSON of its types."""

    types: bytes


def encode_packed(packed: Packed) -> bytes:
    text = encode_value(packed.data)
    if packed.types is not None:
        text = TypedText(text)
        text.types = encode(packed.types)
    return text


def _prepared(value: Any) -> Any:
    """Leaves msgspec only JSON's own types. Floats keep the spelling of `repr`, because some texts are hashed."""
    kind, (low, high) = type(value), FIXED_FLOATS
    if kind is float:
        return value if low <= abs(value) < high else msgspec.Raw(json.dumps(value, allow_nan=False))
    if kind is list:
        return [item if type(item) is float and low <= abs(item) < high else _prepared(item) for item in value]
    if kind is dict and {str}.issuperset(map(type, value)):
        return {key: _prepared(item) for key, item in value.items()}
    return value if kind in ATOMS else _prepared(to_json(value))


def encode(value: Any) -> bytes:
    if is_plain(value, FIXED_FLOATS):
        return msgspec.json.encode(value)
    if has_marks(value):  # It passes on a stored value.
        from .legacy import marks
        return marks.write(value, lambda part: encode(part).decode()).encode()
    return msgspec.json.encode(_prepared(value))


def encode_value(value: Any) -> bytes:
    """Also refuses what would make a node refuse the whole request that carries the value."""
    return encode_plain(value) or sendable(encode(value))


def encode_plain(value: Any) -> PlainText | None:
    """Returns the same JSON, or None unless the value needs no conversion and a node accepts it."""
    with contextlib.suppress(ValueError):
        if (is_fixed := is_plain(value, FIXED_FLOATS, VALUE_DEPTH)) or is_plain(value, None, VALUE_DEPTH):
            return PlainText(sendable(msgspec.json.encode(value if is_fixed else _prepared(value)), is_shallow=True))
    return None


def nul_in(data: Any, path: str = "") -> str | None:
    """Names the first text that contains NUL. The search is slow, so it only follows a sign that there is one."""
    if type(data) is str and "\0" in data:
        return f"the text{path and ' at '}{path} cannot contain the character NUL; use bytes"
    for key, part in data.items() if type(data) is dict else enumerate(data) if type(data) is list else ():
        if fault := nul_in(key, inner := f"{path}[{key!r:.80}]") or nul_in(part, inner):
            return fault
    return None


def sendable(text: bytes, is_shallow: bool = False) -> bytes:
    if len(text) > VALUE_BYTES:
        raise ValueError(f"it has {len(text)} bytes, but the limit is 64 MiB; use a file")
    if BACKSLASH in text and b"\\u0000" in text and (fault := nul_in(parse_json(text))):
        raise ValueError(fault)
    if not is_shallow and len(text) > 2 * VALUE_DEPTH and _is_too_deep(text):
        raise ValueError(f"it is nested more than {VALUE_DEPTH} levels deep")
    return text


def _is_too_deep(text: bytes) -> bool:
    """Reduces the JSON to its brackets outside of strings. Each round then removes the innermost pairs."""
    shape = text.translate(_AS_BRACKETS, _NOT_STRUCTURE)
    if shape.count(b"[") <= VALUE_DEPTH:
        return False
    if b"\\" in text:
        shape = text.replace(b"\\\\", b"").replace(b'\\"', b"").translate(_AS_BRACKETS, _NOT_STRUCTURE)
    shape = b"".join(shape.replace(b'""', b"").split(b'"')[::2])
    for _ in range(VALUE_DEPTH):
        if not (shape := shape.replace(b"[]", b"")):
            return False
    return True


def _integer(digits: str) -> int | decimal.Decimal:
    try:
        return int(digits)
    except ValueError:
        return decimal.Decimal(digits)


def _fraction(digits: str) -> float | decimal.Decimal:
    return number if math.isfinite(number := float(digits)) else _WIDEST.create_decimal(digits)


def parse_json(text: bytes | str) -> Any:
    """The holder of a link chooses some of the text, so a number that is too large for its type becomes a Decimal."""
    text = text.encode() if isinstance(text, str) else text
    if TAB in text and b" \t " in text:
        from .legacy import marks
        return marks.read(text.decode(), parse_int=_integer)
    try:
        return msgspec.json.decode(text)
    except msgspec.DecodeError:  # A node also accepts numbers of any size, and half of a surrogate pair.
        return json.loads(text.decode(), parse_int=_integer, parse_float=_fraction)

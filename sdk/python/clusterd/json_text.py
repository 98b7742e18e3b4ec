"""Writes and reads the JSON text of values and messages, within the limits of a node."""

import decimal
import importlib
import json
from typing import Any

from .records import is_plain, is_plain_within
from .sending import Packed, has_marks
from .writing import to_json

INLINE_BYTES = (8 << 20) + 1024  # The largest value_max, and the command around the value.
VALUE_BYTES = (64 << 20) + 1024  # The same for a value that goes into a stored file.
VALUE_DEPTH = 100

_encoder = json.JSONEncoder(allow_nan=False, ensure_ascii=False, separators=(",", ":"), default=to_json)
_plain_encoder = json.JSONEncoder(allow_nan=False, ensure_ascii=False, separators=(",", ":"), check_circular=False)
_AS_BRACKETS = bytes.maketrans(b"{}", b"[]")
_NOT_STRUCTURE = bytes(set(range(256)).difference(b'[]{}"'))
FIXED_FLOATS = 1e-4, 1e16  # `json` writes other floats with an exponent, and in another way than msgspec.

try:
    msgspec: Any = importlib.import_module("msgspec.json")
except ModuleNotFoundError:
    msgspec = None


class PlainText(bytes):
    """The JSON of a plain value. The garbage collector does not traverse it, as it would a copy of the value."""

    def read(self) -> Any:
        return msgspec.decode(self) if msgspec else json.loads(self.decode())


class TypedText(bytes):
    """The JSON of a step's result, with the JSON of its types."""

    types: bytes


def encode_packed(packed: Packed) -> bytes:
    text = encode_value(packed.data)
    if packed.types is not None:
        text = TypedText(text)
        text.types = encode(packed.types)
    return text


def encode(value: Any) -> bytes:
    if type(value) is int:  # The encoder takes several times as long to set itself up.
        return b"%d" % value
    if has_marks(value):  # It passes on a stored value.
        from .legacy import marks
        return marks.write(value, _encoder.encode).encode()
    return _encoder.encode(value).encode()


def encode_value(value: Any) -> bytes:
    """Also refuses what would make a node refuse the whole request that carries the value."""
    return _sendable(encode(value))


def encode_plain(value: Any) -> PlainText | None:
    """Returns the same JSON, or None unless the value needs no conversion and a node accepts it."""
    try:
        if msgspec and is_plain_within(value, FIXED_FLOATS):
            return PlainText(_sendable(msgspec.encode(value)))
        return PlainText(_sendable(_plain_encoder.encode(value).encode())) if is_plain(value) else None
    except (ValueError, RecursionError):
        return None


def _sendable(text: bytes) -> bytes:
    if len(text) > VALUE_BYTES:
        raise ValueError(f"it has {len(text)} bytes, but the limit is 64 MiB; use a file")
    if b"\\" in text and b"\\u0000" in text and b"\\u0000" in text.replace(b"\\\\", b""):
        raise ValueError("text cannot contain the character NUL; use bytes")
    if len(text) > 2 * VALUE_DEPTH and _is_too_deep(text):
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


def parse_json(text: bytes | str) -> Any:
    """The holder of a link chooses some of the text, so an integer with too many digits becomes a Decimal."""
    text = text if isinstance(text, str) else text.decode()
    if "\t" in text and " \t " in text:  # The search for one character is much faster.
        from .legacy import marks
        return marks.read(text, parse_int=_integer)
    try:
        return json.loads(text)
    except ValueError:
        return json.loads(text, parse_int=_integer)  # This is slower. It raises again if the text is not JSON.

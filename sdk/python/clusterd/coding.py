"""Encrypts values with the user's codec, and moves large ones to stored files.

It works on the messages of the protocol as they leave and arrive, so the rest of the SDK sees only plain values.
docs/reference/code-protocol.md has the format, which the TypeScript SDK shares.
"""

import base64
import hashlib
import io
import re
from typing import Any, Iterator, Protocol

from .errors import UnreadableValueError
from .files import fetch, store
from .json_text import VALUE_BYTES, encode, parse_json
from .references import mentioned_hashes, stored_among, warn_of_unlisted
from .transport import Transport

MARK = "$encoded"
MARKER = "$codec"  # An encrypted argument in place of none, so that a worker without the key cannot run the function.
HIDDEN = "(encoded)"  # In place of the message of a failure.
UNREADABLE = "cannot decode a value"
DOLLAR = ord("$")  # The search for one byte is much faster than that for a sequence.
USUAL_BYTES = 1 << 20  # The default of value_max. Only for a larger value is the cluster asked for the setting.
DETAILS_BYTES = 16 << 10
REFERENCE_BYTES = 256
PADDING = 16  # Otherwise the length would tell true from false.
LINK = re.compile(rb"cdl_[0-9a-f]{49}")
EXPOSED_LINK = ("a value with a link is so large that it would be stored as a file, where a read token could use the "
                "link; pass the link in a separate, small value")
PARTS = ("activation", "commands", "entries", "given", "error", "failure")  # The members that hold further records.

TYPES = ("types", "args_types", "mark")  # They are encrypted like values, but never go into a file.
ENVELOPE = "envelope"  # With this parameter, the body of a start or a signal is a message with types.

_ROUTE = re.compile(r"/v1/(?:(workflows)/[^/?]+/start|(instances)/[^/?]+/(?:signals|requests)/[^/?]+|[^?]*)(?:\?|$)")
_BASE64 = re.compile("[A-Za-z0-9+/=]*")
_HASH = re.compile("[0-9a-f]{64}")

type Record = dict[str, Any]


class Codec(Protocol):
    """Encrypts values. `encode` must give equal bytes for equal input, and begin with 4 that identify the key."""

    def encode(self, data: bytes, /) -> bytes:
        """Gets the JSON of a value."""

    def decode(self, data: bytes, /) -> bytes:
        """Raises an exception if it cannot restore that JSON."""


def _is_encoded(value: Any) -> bool:
    """Any other object with this member is a plain value, which an earlier release may have stored."""
    if type(value) is not dict or MARK not in value or not value.keys() <= {MARK, "files"}:
        return False
    content = value[MARK]
    if type(content) is str:
        return len(content) >= 8 and len(content) % 4 == 0 and _BASE64.fullmatch(content) is not None
    return type(content) is list and len(content) == 1 or type(content) is dict and "sha256" in content


def _records(message: Record) -> Iterator[Record]:
    """Yields a message, and those of its parts that may have values as members."""
    yield message
    for name in PARTS:
        part = message.get(name)
        for each in part if type(part) is list else [part] if type(part) is dict else ():
            yield from _records(each)


def _groups(record: Record) -> Iterator[tuple[Record, list[str]]]:
    """Yields the values that count together for value_max, as an object and the names of its members."""
    if type(record.get("args")) is dict:
        yield record["args"], list(record["args"])
    for name in "value", "output", "result":
        if name in record and record.get("op") != "label":
            yield record, [name]


def _files_in(value: Any) -> Iterator[tuple[str, int]]:
    if type(value) is dict and {"name", "size"} <= value.keys() and _HASH.fullmatch(str(value.get("sha256"))):
        yield from [(value["sha256"], value["size"])] if type(value["size"]) is int else ()
    for part in value.values() if type(value) is dict else value if type(value) is list else ():
        yield from _files_in(part)


def _listed_files(value: Any, text: bytes) -> Record:
    """The cluster keeps a file only while it can see a reference to it."""
    found = sorted(set(_files_in(value))) if b'"sha256"' in text else []
    return {"files": [{"name": "file", "size": size, "sha256": sha256} for sha256, size in found]} if found else {}


def has_encoded(record: Record) -> bool:
    """Whether `Coder.open` may have work. It is asked about every call, so it looks only at the members that exist."""
    for name, part in record.items():
        if type(part) is list and name in PARTS:
            for each in part:
                if has_encoded(each):
                    return True
        elif type(part) is dict and (
            has_encoded(part) if name in PARTS else any(map(_is_encoded, part.values())) if name == "args"
            else MARK in part and _is_encoded(part)
        ):
            return True
    return False


class Coder:
    """Without a transport, it neither stores nor fetches files, and lists only File objects."""

    def __init__(self, codec: Codec | None, transport: Transport | None = None, stores: bool = True) -> None:
        self.codec = codec
        self.has_wrapped_hashes = False  # `wrap_text` has seen one, so its results need `list_references`.
        self._transport = transport
        self._stores = stores

    # Sending

    def changes(self, text: bytes) -> bool:
        """Whether `seal` may change the message that has this JSON."""
        return self.codec is not None or len(text) > USUAL_BYTES or (DOLLAR in text and b'"$encoded"' in text)

    def wrap(self, value: Any) -> Any:
        if self.codec is None:
            return {MARK: [value]} if _is_encoded(value) else value
        text = encode(value)
        data = self.codec.encode(text + b" " * (-len(text) % PADDING))
        encrypted = {MARK: base64.b64encode(data).decode(), **_listed_files(value, text)}
        return self._with_references(encrypted, text)

    def wrap_text(self, text: bytes) -> bytes:
        """It sends no request."""
        if self.codec and not self.has_wrapped_hashes and mentioned_hashes(text):
            self.has_wrapped_hashes = True
        return encode(Coder(self.codec).wrap(parse_json(text))) if self.changes(text) else text

    def _with_references(self, encoded: Record, text: bytes) -> Record:
        """Adds the stored files that the JSON of the value refers to in any other way than as a File object."""
        if self._transport is None or not (hashes := mentioned_hashes(text)):
            return encoded
        listed = encoded.get("files", [])
        stored = stored_among(self._transport, hashes - mentioned_hashes(encode(listed)))
        return {**encoded, "files": listed + [f"sha256:{each}" for each in stored]} if stored else encoded

    def list_references(self, wrapped: Any) -> Any:
        """Completes a value that was wrapped without a transport."""
        if self._transport is None or not _is_encoded(wrapped) or type(wrapped[MARK]) is not str:
            return wrapped
        try:
            if self.codec is None:
                raise ValueError("its client has no codec")
            text = self.codec.decode(base64.b64decode(wrapped[MARK]))
        except Exception as error:
            warn_of_unlisted(f"this program forwards a value that it cannot decrypt ({error})")
            return wrapped
        return self._with_references(wrapped, text)

    def seal(self, message: Record, is_wrapped: bool = False) -> Record:
        """Encodes the values of a message in place. With `is_wrapped`, those that look encoded are so already."""
        for record in _records(message):
            if self.codec and record.get("args") == {}:
                record["args"] = {MARKER: None}
            for holder, names in _groups(record):
                for name in names:
                    is_done = is_wrapped and _is_encoded(holder[name])
                    holder[name] = self.list_references(holder[name]) if is_done else self.wrap(holder[name])
                self._fit(holder, names, holder is not record)
            for name in [each for each in TYPES if record.get(each) is not None and self.codec]:
                record[name] = record[name] if is_wrapped and _is_encoded(record[name]) else self.wrap(record[name])
            if type(record.get("error")) is str:
                self._seal_failure(record)
            if self.codec and "limit_by" in record:
                record["limit_by"] = hashlib.sha256(self.codec.encode(encode(record["limit_by"]))).hexdigest()
        blocked = message.get("blocked")
        if self.codec and blocked and blocked["reason"] != "stalled" and not blocked["message"].startswith(UNREADABLE):
            blocked["message"] = "the reason may contain values, so it is only in the worker's log"
        return message

    def seal_request(self, path: str, body: bytes, is_wrapped: bool = False) -> bytes:
        """Takes a request that starts or signals instances. Raises ValueError for a value that is too large."""
        if not self.changes(body):
            return body
        route, data = _ROUTE.match(path), parse_json(body)
        name = route and ("args" if route[1] else "value" if route[2] else None)
        name = None if f"{ENVELOPE}=true" in path.partition("?")[2].split("&") else name
        messages = [{name: data}] if name else data if type(data) is list else [data]
        for message in messages:
            for holder, names in _groups(message) if len(body) > VALUE_BYTES and not is_wrapped else ():
                if (size := sum(len(encode(holder[each])) for each in names)) > VALUE_BYTES:
                    raise ValueError(f"the value has {size} bytes, but the limit is 64 MiB; use a file")
            self.seal(message, is_wrapped)
        return encode(messages[0][name] if name else data)

    def _seal_failure(self, record: Record) -> None:
        """All that may contain values becomes one value, in `details`."""
        if not self.codec and not _is_encoded(record.get("details")):
            return
        private = {name: record.pop(name) for name in ("error", "traceback", "details", "caused_by") if name in record}
        if record.get("type") == UnreadableValueError.__name__:
            record["error"] = private["error"]
            return
        details = self.wrap(private) if self.codec else {MARK: [private]}
        record.update(error=HIDDEN, details=self._store(details) if len(encode(details)) > DETAILS_BYTES else details)

    def _fit(self, holder: Record, names: list[str], is_whole: bool) -> None:
        size = len(encode(holder if is_whole else holder[names[0]]))
        if size <= USUAL_BYTES or self._transport is None or not self._stores:
            return
        limit = self._transport.request("GET", "/v1/limits")["value_max"]
        for name in names if size > limit else ():
            if len(encode(holder[name])) > max(limit // (2 * len(names)), REFERENCE_BYTES):
                holder[name] = self._store(holder[name])

    def _store(self, value: Any) -> Record:
        assert self._transport is not None
        if _is_encoded(value) and type(value[MARK]) is str:
            return {**value, MARK: store(self._transport, io.BytesIO(base64.b64decode(value[MARK])), "encoded")}
        value = value[MARK][0] if _is_encoded(value) else value
        text = encode(value)
        if LINK.search(text):
            raise ValueError(EXPOSED_LINK)
        stored = {MARK: store(self._transport, io.BytesIO(text), "plain"), **_listed_files(value, text)}
        return self._with_references(stored, text)

    # Receiving

    def unwrap(self, value: Any) -> Any:
        """Raises UnreadableValueError."""
        if not _is_encoded(value):
            return value
        content = value[MARK]
        try:
            if type(content) is list:
                return content[0]
            if type(content) is str:
                data = base64.b64decode(content, validate=True)
            elif self._transport is None:
                raise ValueError("it is in a file")
            else:
                data = fetch(self._transport, content, VALUE_BYTES + (1 << 20))
            if type(content) is str or content["name"] != "plain":
                if self.codec is None:
                    raise ValueError("it is encrypted, and this program's client has no codec")
                data = self.codec.decode(data)
            return parse_json(data)
        except Exception as error:
            raise UnreadableValueError(f"{UNREADABLE}: {error}") from error

    def open(self, message: Record, strict: bool = True) -> Record:
        """Decodes the values of a message in place. Unless it is `strict`, it leaves those that it cannot decode."""
        def unwrap(value: Any) -> Any:
            try:
                return self.unwrap(value)
            except UnreadableValueError:
                if strict:
                    raise
                return value

        for record in list(_records(message)):
            for holder, names in _groups(record):
                for name in names:
                    holder[name] = unwrap(holder[name])
                    if name == MARKER and holder[name] is None:
                        del holder[name]
            for name in record.keys() & TYPES:
                record[name] = unwrap(record[name])
            if _is_encoded(details := record.get("details")) and (private := unwrap(details)) is not details:
                del record["details"]
                text = private.pop("error")
                record.update(private, message=record["message"].replace(HIDDEN, text, 1))
                if type(message.get("error")) is str:
                    message["error"] = message["error"].replace(HIDDEN, text, 1)
        return message

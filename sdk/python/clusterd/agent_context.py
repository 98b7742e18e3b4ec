"""Carries what a tool does to an agent's context over to the replays, which skip the tool.

The tool gets the real object, as without the adapter. Its step records the fields that have changed, and a replay gives
them those values. A field that cannot be serialized, such as a client, stays as it is.
"""

import contextlib
import hashlib
from typing import Any, Callable, Mapping, NamedTuple

from . import records
from .json_text import encode, parse_json
from .records import is_plain
from .sending import pack_exact, unpack_exact

WHOLE = ""  # The only field of a context that has none, such as a list.
TYPED = "t"  # It begins the digest of a value that is not plain.


class Field(NamedTuple):
    value: Any
    text: str | None  # Its serialized value, if it can be serialized.
    digest: str


ABSENT = Field(None, None, "")
type Snapshot = dict[str, Field]
# The name, the digest before, the text or None, and whether it is the same object.
type Change = tuple[str, str, Any, bool]


def fields_of(context: Any) -> Mapping[str, Any]:
    if isinstance(context, dict) and all(isinstance(key, str) for key in context):
        return context
    declared = records.field_values(context) if records.is_record(context) else {}
    is_container = isinstance(context, (dict, list, set))
    return {WHOLE: context} if is_container else {**getattr(context, "__dict__", {}), **declared}


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def _has_digest(field: Field, recorded: str) -> bool:
    """Release 0.10 has hashed a text with tags."""
    if field.digest == recorded or recorded.startswith(TYPED) or is_plain(field.value):
        return field.digest == recorded
    from .legacy import partial, tags
    with contextlib.suppress(TypeError, ValueError, RuntimeError):
        return _digest(encode(partial.without_lists(tags.to_json(field.value, tags.EXACT))).decode()) == recorded
    return False


class AgentContext:
    def __init__(self, scope: Mapping[str, Any], lose: Callable[[str, str, str], None]) -> None:
        """`lose` gets a tool, a field, and the reason why a replay would not restore the tool's change to it."""
        self.applied = 0  # The number of tools whose changes the function has got.
        self._scope, self._lose = scope, lose
        self._written: dict[str, tuple[int, Any]] = {}  # For each field, the last of those tools, and its text.

    def _text(self, value: Any) -> str | None:
        try:
            return encode(pack_exact(value, self._scope, "the context")).decode()
        except (TypeError, ValueError, RuntimeError):  # Another tool may also be changing it.
            return None

    def _field(self, value: Any) -> Field:
        """If an object cannot be serialized, only its items or public attributes are compared."""
        content = text = self._text(value)
        if content is None:
            public = {name: part for name, part in getattr(value, "__dict__", {}).items() if name[:1] != "_"}
            parts = (records.parts_of(value) or public).values()
            content = repr([id(value), *(self._text(part) or id(part) for part in parts)])
        return Field(value, text, TYPED * (text is not None and not is_plain(value)) + _digest(content))

    def read(self, context: Any) -> Snapshot:
        return {name: self._field(value) for name, value in list(fields_of(context).items())}

    def changes(self, context: Any, before: Snapshot, lost: dict[str, Any]) -> list[Change]:
        """For the step. `lost` gets each changed field that cannot be recorded."""
        after, found = self.read(context), []
        for name in {**before, **after}:
            old, new = before.get(name, ABSENT), after.get(name, ABSENT)
            if old.digest != new.digest and new.text is None and new is not ABSENT:
                lost[name] = new.value
            elif old.digest != new.digest:
                found.append((name, old.digest, new.text, old.value is new.value))
        return found

    def apply(self, context: Any, tool: str, changes: list[Change], since: int, is_done: bool) -> None:
        """For the function. `since` is `applied` at the tool's call. With `is_done`, the tool has had this object."""
        self.applied += 1
        for name, digest, text, is_same_object in changes:
            other, other_text = self._written.get(name, (0, None))
            self._written[name] = self.applied, text
            if other > since and other_text != text:
                self._lose(tool, name, "as did a parallel tool")
            if is_done:
                continue
            fields = fields_of(context)
            now = self._field(fields[name]) if name in fields else ABSENT
            if other or _has_digest(now, digest):  # Otherwise it outlives the function, and has moved on.
                self._write(context, name, now, text, is_same_object)

    def _write(self, context: Any, name: str, now: Field, text: str | None, is_same_object: bool) -> None:
        if text is None:
            if now is not ABSENT:
                context.pop(name) if isinstance(context, dict) else delattr(context, name)
            return
        old, new = now.value, unpack_exact(parse_json(text.encode()), self._scope)
        in_place = is_same_object and type(old) is type(new)  # The function may hold that object in a variable.
        if in_place and records.is_record(old):
            for field, value in records.field_values(new).items():
                object.__setattr__(old, field, value)
        elif in_place and hasattr(old, "clear"):
            old.clear()
            old.update(new) if hasattr(old, "update") else old.extend(new)
        elif isinstance(context, dict):
            context[name] = new
        else:
            object.__setattr__(context, name, new)

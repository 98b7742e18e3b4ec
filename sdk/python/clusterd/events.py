"""What the client and the context share about events. A wait for an event is one for a signal with a reserved name."""

import re
from typing import Any, Callable, NamedTuple

from .handles import EventType
from .sending import always, pack, pack_arguments
from .writing import to_json

SIGNAL_PREFIX = "clusterd:event:"


class Emitted(NamedTuple):
    """The number of instances that an event has started, and of waits that it has woken."""

    started: int
    woken: int


def checked_event(event: str | EventType[Any]) -> str:
    name = event.name if isinstance(event, EventType) else event
    if not isinstance(name, str) or not re.fullmatch(r"[\w./:-]{1,128}", name, re.ASCII):
        raise ValueError(f"the name of an event must have 1 to 128 letters, digits and _ - . / :, but is {name!r:.200}")
    return name


def event_members(name: str, value: Any, key: Any, refuses: Callable[[], bool] = always) -> dict[str, Any]:
    """The cluster does not read types, so those of the argument `value` of a start travel separately."""
    packed = pack(value, f"the event {name}", Any, refuses)
    members = {**packed.members(), "key": to_json(key)}
    if packed.types is not None:
        members["args_types"] = pack_arguments({"value": value}, {}, refuses).types
    return members

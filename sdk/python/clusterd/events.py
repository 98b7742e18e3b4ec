"""What the client and the context share about events. A wait for an event is one for a signal with a reserved name."""

import datetime
import re
from typing import Any, Callable, NamedTuple

from .handles import EventType
from .sending import always, pack, pack_arguments
from .transport import timestamp
from .writing import to_json
lazy from .execution import Execution

SIGNAL_PREFIX = "clusterd:event:"
LOG_VERSION = 13  # From this version of its state machine on, a cluster logs events.


class Emitted(NamedTuple):
    """The number of instances that an event has started, and of waits that it has woken."""

    started: int
    woken: int


def checked_event(event: str | EventType[Any]) -> str:
    name = event.name if isinstance(event, EventType) else event
    if not isinstance(name, str) or not re.fullmatch(r"[\w./:-]{1,128}", name, re.ASCII):
        raise ValueError(f"the name of an event must have 1 to 128 letters, digits and _ - . / :, but is {name!r:.200}")
    return name


def beginning(execution: Execution, since: datetime.datetime | None) -> int | None:
    """Returns a wait's `since_ms`, in which 0 stands for the instance's acceptance."""
    if execution.origin.get("cluster_version", LOG_VERSION) >= LOG_VERSION:
        return 0 if since is None else timestamp(since)
    if since is not None:
        execution._refuse("ctx.event cannot take `since` until all nodes of the cluster have been upgraded")
    return None


def event_members(name: str, value: Any, key: Any, refuses: Callable[[], bool] = always) -> dict[str, Any]:
    """The cluster does not read types, so those of the argument `value` of a start travel separately."""
    packed = pack(value, f"the event {name}", Any, refuses)
    members = {**packed.members(), "key": to_json(key)}
    if packed.types is not None:
        members["args_types"] = pack_arguments({"value": value}, {}, refuses).types
    return members

"""How a client or a workflow function names an instance, and describes what to start, label or link to."""

import re
from typing import Any, Awaitable, Callable, Mapping, NamedTuple

from .transport import Seconds, duration
from .writing import to_json

LABEL_NAME = re.compile(r"[A-Za-z0-9_./:-]{1,64}")
LABEL_BYTES = 256


class Key(NamedTuple):
    """Names an instance by the key that it was started with, wherever an id is accepted: `Key("order-17")`."""

    key: str


class Signal(NamedTuple):
    """A signal to send together with a start."""

    name: str
    value: Any = None
    key: Any = None


class Start:
    """The workflow to start if no unfinished instance has the key: `Start(cart)` or `Start("Cart", {"items": []})`.

    The arguments and options are those of Client.start, without `key`.
    """

    def __init__(self, workflow: str | Callable[..., Awaitable[Any]], /, *args: Any, **options: Any) -> None:
        if unusable := sorted(options.keys() & {"key", "reuse_key", "signal"}):
            raise TypeError(f"Start takes no {unusable[0]}, because it starts the instance that the Key names")
        self.workflow = workflow
        self.args = args
        self.options = options


type Instance = int | Key


def key_for_start(instance: Instance) -> str:
    if not isinstance(instance, Key) or not instance.key:
        raise TypeError("with `start`, name the instance by its key, as in clusterd.Key(\"cart-7\")")
    return instance.key


def checked_labels(labels: Mapping[str, str]) -> dict[str, str]:
    for name, value in labels.items():
        if not isinstance(name, str) or not isinstance(value, str):
            raise TypeError(f"the name and the value of a label must be text, but are {name!r:.100} and {value!r:.100}")
        if not LABEL_NAME.fullmatch(name):
            raise ValueError(f"{name!r:.100} cannot name a label; use 1 to 64 letters, digits and _ - . / :")
        if len(value.encode()) > LABEL_BYTES or "\0" in value:
            raise ValueError(f"the label {name} must be text of at most {LABEL_BYTES} bytes, without NUL")
    return dict(labels)


def link_members(ttl: Seconds | None, signal: str | None = None, key: Any = None) -> dict[str, Any]:
    """Returns the body of a request for a link."""
    if key is not None and signal is None:
        raise TypeError("a link with a key needs the name of a signal")
    members = {"ttl": None if ttl is None else duration(ttl), "signal": signal, "key": to_json(key)}
    return {name: value for name, value in members.items() if value is not None}

"""The options of `ctx.start`, and the members of its command."""

import datetime
from typing import Any, Mapping, Sequence, TypedDict

from .targets import checked_labels
from .transport import Seconds, milliseconds, timestamp


class ChildOptions(TypedDict, total=False):
    key: str | None
    queue: str | None
    delay: Seconds | None
    at: datetime.datetime | None
    priority: int | None
    detached: bool
    labels: Mapping[str, str] | None
    deadline: Seconds | None
    version: int | None
    reuse_key: bool
    debounce: Seconds | None
    debounce_max: Seconds | None
    release_files: bool
    resume: bool
    rerun: str | Sequence[str]
    no_cache: bool


def child_members(**given: Any) -> dict[str, Any]:
    if unknown := sorted(given.keys() - ChildOptions.__optional_keys__):
        raise TypeError(f"ctx.start() got an unexpected keyword argument {unknown[0]!r}")
    key, queue, labels, at, rerun = map(given.get, ("key", "queue", "labels", "at", "rerun"))
    if not all(isinstance(text, (str, type(None))) for text in (key, queue)):
        raise TypeError("the key and the queue of a child must be text")

    def lengths(*names: str) -> dict[str, int]:
        return {f"{name}_ms": milliseconds(given[name]) for name in names if given.get(name) is not None}

    options = {
        "version": given.get("version"), "at_ms": None if at is None else max(timestamp(at), 1),
        "rerun": (rerun if isinstance(rerun, str) else ",".join(rerun or ())) or None,
        **{name: True for name in ("reuse_key", "release_files", "resume", "no_cache") if given.get(name)},
        **lengths("debounce", "debounce_max"),
    }
    return {
        "key": key, "queue": queue, **lengths("delay"), "priority": given.get("priority"),
        "detached": bool(given.get("detached")) or None, "labels": checked_labels(labels) if labels else None,
        **lengths("deadline"), "options": {name: value for name, value in options.items() if value is not None} or None,
    }

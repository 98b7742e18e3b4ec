"""Follows keys, elections and members with long polls. A poll names its position, so any node can serve the next."""

import base64
import itertools
from typing import Any, Iterator, NamedTuple

from .errors import APIError
from .threads import stop_if_cancelled
from .transport import Transport, duration, with_query

WAIT_SECONDS = 5.0  # The leader confirms each poll, so a node that is cut off holds a watch no longer than this.

type Item = dict[str, Any]  # A key or a change, as in the HTTP API.


class Changes(NamedTuple):
    """The keys that one write has changed, or with `reset` all that exist, which replace what the reader has."""

    version: int
    reset: bool
    values: dict[str, bytes]
    deleted: list[str]


class Leader(NamedTuple):
    """The winner of an election, with its fencing token."""

    token: int
    value: str


def value_of(item: Item) -> bytes:
    return base64.b64decode(item["base64"]) if "base64" in item else str(item["value"]).encode()


class KeyWatch:
    """`after` is the version up to which the reader knows the keys, or None if it needs them all."""

    def __init__(self, transport: Transport, key: str, prefix: bool, after: int | None = None) -> None:
        self._transport, self._key, self._prefix, self._after = transport, key, prefix, after

    def read(self) -> list[tuple[int, bool, list[Item]]]:
        """Waits for a while. Returns the version, `reset` and the items of each write since the last call."""
        stop_if_cancelled()
        try:
            if self._after is None:
                items, self._after = self._snapshot()
                return [(self._after, True, items)]
            items, self._after = self._poll(self._after, WAIT_SECONDS)
        except APIError as error:
            if error.code != "compacted":
                raise
            items, self._after = [], None
        writes = itertools.groupby(items, lambda item: int(item["version"]))
        return [(version, False, list(group)) for version, group in writes]

    def __iter__(self) -> Iterator[tuple[int, bool, list[Item]]]:
        while True:
            yield from self.read()

    def _poll(self, after: int, wait: float) -> tuple[list[Item], int]:
        query = {"prefix" if self._prefix else "key": self._key, "from": after + 1, "wait": duration(wait)}
        page = self._transport.request("GET", with_query("/v1/watch", **query), wait=wait)
        return page["items"], page["next"] - 1

    def _snapshot(self) -> tuple[list[Item], int]:
        """Each page has its own version, so the changes between the first and the last are applied to them."""
        keys: dict[str, Item] = {}
        versions, cursor = [], None
        while True:
            path = with_query("/v1/kv", prefix=self._key, after=cursor, limit=1000 if self._prefix else 1)
            page = self._transport.request("GET", path)
            _apply(keys, [item for item in page["items"] if self._prefix or item["key"] == self._key])
            versions.append(page["version"])
            if not self._prefix or (cursor := page["next"]) is None:
                break
        version = versions[0]
        while version < versions[-1]:
            items, version = self._poll(version, 0)
            _apply(keys, items)
        return list(keys.values()), version


def _apply(keys: dict[str, Item], items: list[Item]) -> None:
    for item in items:
        if item.get("deleted"):
            keys.pop(item["key"], None)
        else:
            keys[item["key"]] = item


def changes(watch: KeyWatch) -> Iterator[Changes]:
    for version, reset, items in watch:
        values = {item["key"]: value_of(item) for item in items if not item.get("deleted")}
        yield Changes(version, reset, values, [item["key"] for item in items if item.get("deleted")])


def leaders(transport: Transport, name: str) -> Iterator[Leader | None]:
    """The oldest key directly below the election's prefix leads. A deeper one belongs to another election."""
    prefix = f"election/{name}/"
    candidates: dict[str, Item] = {}
    last: object = ...
    for _, reset, items in KeyWatch(transport, prefix, True):
        if reset:
            candidates.clear()
        _apply(candidates, [item for item in items if "/" not in item["key"][len(prefix):]])
        queue = (Leader(item["created"], value_of(item).decode(errors="replace")) for item in candidates.values())
        if (leader := min(queue, default=None)) != last:
            last = leader
            yield leader


def member_lists(transport: Transport) -> Iterator[list[dict[str, Any]]]:
    cursor = last = None
    while True:
        stop_if_cancelled()
        path = with_query("/v1/member-changes", after=cursor, wait=duration(WAIT_SECONDS))
        page = transport.request("GET", path, wait=WAIT_SECONDS)
        cursor, members = page["next"], sorted(page["items"], key=lambda member: str(member["name"]))
        if (text := repr(members)) != last:
            last = text
            yield members

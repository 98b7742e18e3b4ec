"""Cluster-wide locks and elections. Each acquisition has its own lease, and the holder watches its key."""

import threading
import time
from typing import Any

from .errors import APIError, UnavailableError
from .json_text import encode
from .lease import Acquisition, Grant, Lease
from .logs import log
from .transport import FAILURES, Transport, backoff, duration, poll_seconds, quote, with_query
from .watches import KeyWatch


class Lock(Lease):
    """Waits in the same queue as `clusterctl lock`, or for an election as `clusterctl election campaign`.

    The holder loses it if it is paused or partitioned for `ttl` seconds, or if its key or lease is removed. Use `held`
    or `wait_lost`, and pass the fencing `token` to the resource that the lock protects. A forked child does not hold
    its parent's lock, and cannot release it. Give each thread a Lock object of its own.
    """

    def __init__(
        self, transport: Transport, name: str, ttl: float, timeout: float | None, value: str | None = None
    ) -> None:
        super().__init__(transport, ttl, timeout)
        self.name = name
        self.token: int | None = None
        self._value = value  # Only a candidate in an election has one.
        self._description = f"lock {name}" if value is None else f"election {name}"

    def __reduce__(self) -> tuple[Any, ...]:
        return Lock, (self._transport, self.name, self._ttl, self._timeout, self._value)

    def _hold(self, grant: Grant | None) -> None:
        self._grant, self.token = grant, grant.token if grant else None

    def _obtain(self, acquisition: Acquisition, deadline: float) -> Grant:
        grant = acquisition.new_grant(self._transport, self._ttl)
        while True:
            place = self._wait(grant, poll_seconds(deadline))
            if place and place["held"] and not grant.is_lost:
                grant.token = place["token"]
                threading.Thread(target=self._watch, args=(grant, place["key"]), name="clusterd", daemon=True).start()
                return grant
            if time.monotonic() >= deadline:
                raise TimeoutError(f"{self._description} is held by another client")
            if not place or grant.is_lost:  # A waiter has lost only its place, and takes a new one.
                grant = acquisition.new_grant(self._transport, self._ttl)

    def _wait(self, grant: Grant, wait: float) -> Any:
        """Returns None if the lease or the key is gone."""
        path, body = f"/v1/locks/{quote(self.name)}/acquire", encode({"lease": grant.id})
        if self._value is not None:
            path, body = f"/v1/elections/{quote(self.name)}/campaign", encode({"lease": grant.id, "value": self._value})
        try:
            return self._transport.request("POST", with_query(path, wait=duration(wait)), body, wait=wait)
        except APIError as error:
            if error.problem.get("reason") != "place_lost":
                raise
            return None

    def _watch(self, grant: Grant, key: str) -> None:
        """If the key cannot be watched, during an outage or because a proxy refuses it, the lease decides."""
        watch = KeyWatch(self._transport, key, False, grant.token)
        while not grant.ended.is_set():
            try:
                for _, _, items in watch.read():
                    if not items or items[0].get("deleted") or items[0]["created"] != grant.token:
                        grant.ended.set()
            except UnavailableError:
                grant.ended.wait(backoff(6))
            except FAILURES as error:
                log.warning("cannot watch the key %s, so its deletion will not be noticed: %s", key, error)
                return

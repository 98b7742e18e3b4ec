"""The client's methods for leases, watches, elections, members and topics."""

import time
from typing import Any, Iterator

from ..errors import APIError
from ..lease import Lease
from ..lock import Lock
from ..threads import stop_if_cancelled
from ..transport import duration, poll_seconds, quote, with_query
from ..watches import Changes, KeyWatch, Leader, changes, leaders, member_lists
from .base import Base


class Coordination(Base):
    def lease(self, *, ttl: float = 10.0, timeout: float | None = None) -> Lease:
        """Returns a lease for a `with` or `async with` statement. `ttl` and `timeout` are as for `lock`.

        Example:
            with client.lease() as lease:
                client.put("servers/a", address, lease=lease.id)
                lease.wait_lost()
        """
        return Lease(self.transport, ttl, timeout)

    def watch(self, key: str, *, prefix: bool = False, after: int | None = None) -> Iterator[Changes]:
        """Yields the present value with `reset` set, and then each write once and in order, across node failures.

        If the cluster no longer has the writes that come next, it starts again with a `reset`.

        Args:
            prefix: Watch all keys that start with `key`.
            after: The `version` of the last Changes that the caller has. The watch continues from there.

        Example:
            for changes in client.watch("servers/", prefix=True):
                print(changes.reset, changes.values, changes.deleted)
        """
        if after is not None and after < 0:
            raise ValueError(f"after must be a version, not {after}")
        return changes(KeyWatch(self.transport, key, prefix, after))

    def campaign(self, name: str, value: str, *, ttl: float = 10.0, timeout: float | None = None) -> Lock:
        """Returns a lock whose holder leads an election. Observers see its `value`. The rest is as for `lock`.

        Example:
            with client.campaign("scheduler", address) as leadership:
                while not leadership.wait_lost(1):
                    schedule(leadership.token)
        """
        if not isinstance(value, str):
            raise TypeError(f"the value of a candidate must be text, but is {value!r:.100}")
        return Lock(self.transport, name, ttl, timeout, value)

    def leader(self, name: str) -> Leader | None:
        """Returns the leader of an election, or None if it has none."""
        return next(self.observe(name))

    def observe(self, name: str) -> Iterator[Leader | None]:
        """Yields the leader of an election now and whenever it changes, with None while there is none."""
        return leaders(self.transport, name)

    def watch_members(self) -> Iterator[list[dict[str, Any]]]:
        """Yields the list of all members now and whenever it changes. Each list replaces the one before it."""
        return member_lists(self.transport)

    def topic(self, name: str, *, wait: float = 0.0) -> dict[str, Any] | None:
        """Returns a topic with its `publications`, or None if nobody publishes it within `wait` seconds.

        Example:
            if topic := client.topic("prices", wait=10):
                print([each["address"] for each in topic["publications"]])
        """
        deadline = time.monotonic() + wait
        while True:
            stop_if_cancelled()
            seconds = poll_seconds(deadline)
            path = with_query(f"/v1/topics/{quote(name)}", wait=duration(seconds))
            try:
                return dict(self.transport.request("GET", path, wait=seconds))
            except APIError as error:
                if error.problem.get("reason") != "not_published":
                    raise
            if time.monotonic() >= deadline:
                return None

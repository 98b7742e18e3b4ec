"""Leases that a thread renews. Locks and elections build on them in lock.py."""

import asyncio
import contextlib
import math
import os
import re
import socket
import threading
import time
from typing import Any, Self

from .errors import APIError, Error, is_absent
from .json_text import encode
from .threads import in_thread, stop_if_cancelled
from .transport import FAILURES, GRACE_SECONDS, Transport, backoff, duration, is_temporary, read_json, time_limit


WAKE_SECONDS = 0.25  # How soon a wait notices its cancellation, or that the machine was suspended.
ALLOCATION_ID = re.compile("[1-9][0-9]{0,17}")  # A node refuses a lease whose task is not a positive 64-bit integer.


def _now() -> float:
    """A lease also expires while this machine is suspended, so prefer the clock that counts that time."""
    return time.clock_gettime(time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME") else time.monotonic()


class Grant:
    """One lease in the cluster. Its time counts from the sending of a request, which is before the cluster's does."""

    token: int | None = None  # That of the lock which it holds.

    def __init__(self, transport: Transport, ttl: float) -> None:
        self._transport, self._ttl = transport, ttl
        self.process = os.getpid()
        self.ended = threading.Event()  # It was revoked, has expired, or has lost its lock.
        self._lapsed = False  # A renewal came too late.
        while not self._create():
            stop_if_cancelled()
        threading.Thread(target=self._renew, name=f"clusterd lease {self.id}", daemon=True).start()

    def _create(self) -> bool:
        """If the response took most of the TTL, only a renewal can tell whether the lease still exists."""
        self.valid_until = _now() + self._ttl
        body = encode({"ttl": duration(self._ttl), "owner": f"{socket.gethostname()}:{self.process}"})
        task = os.environ.get("CLUSTERD_ALLOCATION", "")
        headers = {"Clusterd-Allocation": task} if ALLOCATION_ID.fullmatch(task) else None
        self.id: int = self._transport.write("POST", "/v1/leases", body, headers)["id"]
        if self.valid_until - _now() < self._ttl / 3:
            self.valid_until = _now() + self._ttl
            try:
                self._transport.request("POST", f"/v1/leases/{self.id}/renew")
            except APIError as error:
                if not is_absent(error):
                    raise
                return False
        return True

    @property
    def is_valid(self) -> bool:
        return self.process == os.getpid() and not self.ended.is_set() and _now() < self.valid_until

    @property
    def is_lost(self) -> bool:
        return not self.is_valid or self._lapsed

    def _renew(self) -> None:
        failures = 0
        while not self.ended.wait(backoff(failures) if failures else self.valid_until - _now() - self._ttl * 2 / 3):
            node, sent = self._transport.node, _now()
            timeout = max((self.valid_until - sent) / 2, self._ttl / 4)
            try:
                with self._transport.open(node, "POST", f"/v1/leases/{self.id}/renew", timeout=timeout) as response:
                    read_json(response)
                self._lapsed = self.is_lost
                self.valid_until, failures = sent + self._ttl, 0
            except FAILURES as error:
                if not is_temporary(error):
                    return self.ended.set()
                self._transport.fail_over(node)
                failures += 1

    def revoke(self, timeout: float | None = None) -> None:
        if self.process != os.getpid():
            return
        if timeout is None:  # There may be no quorum, and waiting for one is useless once the lease has expired.
            timeout = 0 if self.is_lost else self.valid_until - _now() - GRACE_SECONDS
        self.ended.set()
        with contextlib.suppress(Error), time_limit(timeout):  # Then the lease has expired, or soon will.
            self._transport.write("DELETE", f"/v1/leases/{self.id}")


class Acquisition:
    """Lets a cancelled task revoke the lease of a thread, which cannot be interrupted."""

    grant: Grant | None = None
    _abandoned = False

    def new_grant(self, transport: Transport, ttl: float) -> Grant:
        if self.grant:
            self.grant.revoke(math.inf)  # Its place in the queue would be ahead of the new one.
        stop_if_cancelled()
        grant = self.grant = Grant(transport, ttl)
        if self._abandoned:
            raise asyncio.CancelledError
        return grant

    def abandon(self, timeout: float | None = None) -> None:
        self._abandoned = True
        if self.grant:
            self.grant.revoke(timeout)


class Lease:
    """A lease that is renewed during a `with` or `async with` block. Its keys are deleted when it ends.

    A forked child does not hold its parent's lease, and cannot release it.
    """

    _description = "this lease"

    def __init__(self, transport: Transport, ttl: float, timeout: float | None) -> None:
        self._transport, self._ttl, self._timeout = transport, ttl, timeout
        self._grant: Grant | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        return Lease, (self._transport, self._ttl, self._timeout)

    @property
    def id(self) -> int:
        """The id of the lease, for `Client.put`. Raises Error unless it has been acquired."""
        if self._grant is None:
            raise Error(f"{self._description} is not acquired; use it in a `with` statement")
        return self._grant.id

    @property
    def held(self) -> bool:
        """Whether this process still holds it, as far as the cluster has confirmed."""
        grant = self._grant
        return grant is not None and grant.is_valid

    def acquire(self) -> None:
        """Blocks until it is held.

        Raises:
            TimeoutError: After its `timeout`, another client still holds the lock, or no node has responded.
            Error: This object has acquired it already.
        """
        self._hold(self._acquire(Acquisition()))

    def _acquire(self, acquisition: Acquisition) -> Grant:
        if self._grant is not None and self._grant.process == os.getpid():
            raise Error(f"{self._description} is already acquired")
        with time_limit(self._timeout) as deadline:
            try:
                return self._obtain(acquisition, deadline)
            except BaseException:
                acquisition.abandon()
                raise

    def _obtain(self, acquisition: Acquisition, deadline: float) -> Grant:
        return acquisition.new_grant(self._transport, self._ttl)

    def _hold(self, grant: Grant | None) -> None:
        self._grant = grant

    def release(self) -> None:
        """Releases it, if it is held. If no node is available, it ends after its `ttl`."""
        grant = self._grant
        self._hold(None)
        if grant is not None:
            grant.revoke()

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Returns True once it may have been lost or was released, or False after `timeout` seconds."""
        grant, end = self._grant, math.inf if timeout is None else _now() + timeout
        while grant is not None and not grant.is_lost:
            if _now() >= end:
                return False
            stop_if_cancelled()
            grant.ended.wait(min(min(end, grant.valid_until) - _now(), WAKE_SECONDS))
        return True

    async def lost(self) -> None:
        """The same as `wait_lost`, for async programs."""
        await in_thread(self.wait_lost)

    def __enter__(self) -> Self:
        self.acquire()
        return self

    def __exit__(self, *_: object) -> None:
        self.release()

    async def __aenter__(self) -> Self:
        acquisition = Acquisition()
        try:
            self._hold(await in_thread(lambda: self._acquire(acquisition)))
        except asyncio.CancelledError:
            await in_thread(lambda: acquisition.abandon(0))
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await in_thread(self.release)

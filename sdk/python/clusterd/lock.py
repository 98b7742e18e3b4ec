"""Cluster-wide locks. Each acquisition has its own lease, which a thread renews."""

from __future__ import annotations

import asyncio
import contextlib
import os
import threading
import time
from typing import Any

from .errors import Error
from .threads import in_thread
from .transport import (
    FAILURES, Transport, backoff, duration, encode, is_temporary, poll_seconds, quote, read_json, time_limit,
    with_query,
)


class Lock:
    """Waits in the same queue as `clusterctl lock`.

    A holder that is paused or partitioned for `ttl` seconds loses the lock. Check `held`, and pass the fencing `token`
    to the resource that the lock protects. A forked child does not hold its parent's lock, and cannot release it.
    Give each thread a Lock object of its own.
    """

    def __init__(self, transport: Transport, name: str, ttl: float, timeout: float | None) -> None:
        self.name = name
        self.token: int | None = None
        self._transport = transport
        self._ttl = ttl
        self._timeout = timeout
        self._lease: _Lease | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        return Lock, (self._transport, self.name, self._ttl, self._timeout)

    @property
    def held(self) -> bool:
        """Whether this process is sure that it still holds the lock."""
        lease = self._lease
        return lease is not None and lease.process == os.getpid() and _now() < lease.valid_until

    def acquire(self) -> None:
        """Blocks until the lock is held.

        Raises:
            TimeoutError: Another client still holds it after the lock's `timeout`, or no node has responded.
            Error: This object has acquired it already.
        """
        if self._lease is not None and self._lease.process == os.getpid():
            raise Error(f"lock {self.name} is already acquired")
        with time_limit(self._timeout) as deadline, contextlib.ExitStack() as on_failure:
            lease = _Lease(self._transport, self._ttl)
            on_failure.callback(lease.revoke)
            while True:
                wait = poll_seconds(deadline)
                path = with_query(f"/v1/locks/{quote(self.name)}/acquire", wait=duration(wait))
                response = self._transport.request("POST", path, encode({"lease": lease.id}), wait=wait)
                if response["held"]:
                    self._lease, self.token = lease, response["token"]
                    on_failure.pop_all()
                    return
                if time.monotonic() >= deadline:
                    raise TimeoutError(f"lock {self.name} is held by another client")

    def release(self) -> None:
        """Releases the lock, if it is held. If no node is available, the lock is free after its `ttl`."""
        lease, self._lease, self.token = self._lease, None, None
        if lease is not None:
            lease.revoke()

    def __enter__(self) -> Lock:
        self.acquire()
        return self

    def __exit__(self, *_: object) -> None:
        self.release()

    async def __aenter__(self) -> Lock:
        acquiring = in_thread(self.acquire)
        try:
            await asyncio.shield(acquiring)
        except asyncio.CancelledError:  # The thread cannot be interrupted, so give up the lock when it arrives.
            acquiring.add_done_callback(lambda _: acquiring.exception() or in_thread(self.release))
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await in_thread(self.release)


def _now() -> float:
    """A lease also expires while this machine is suspended, so prefer the clock that counts that time."""
    return time.clock_gettime(time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME") else time.monotonic()


class _Lease:
    def __init__(self, transport: Transport, ttl: float) -> None:
        self._transport = transport
        self._ttl = ttl
        self._revoked = threading.Event()
        self.process = os.getpid()
        # The cluster counts from the arrival of a request, so counting from its sending is safe.
        self.valid_until = _now() + ttl
        self.id: int = transport.write("POST", "/v1/leases", encode({"ttl": duration(ttl)}))["id"]
        threading.Thread(target=self._renew, name=f"clusterd lease {self.id}", daemon=True).start()

    def _renew(self) -> None:
        failures = 0
        while not self._revoked.wait(backoff(failures) if failures else self.valid_until - _now() - self._ttl * 2 / 3):
            node, sent = self._transport.node, _now()
            try:
                with self._transport.open(
                    node, "POST", f"/v1/leases/{self.id}/renew", timeout=self._ttl / 4
                ) as response:
                    read_json(response)
                self.valid_until, failures = sent + self._ttl, 0
            except FAILURES as error:
                if not is_temporary(error):
                    self.valid_until = 0.0
                    return
                self._transport.fail_over(node)
                failures += 1

    def revoke(self) -> None:
        if self.process != os.getpid():
            return
        self._revoked.set()
        with contextlib.suppress(Error):  # Then the lease has expired, or soon will.
            self._transport.write("DELETE", f"/v1/leases/{self.id}")

"""Lets a client wait for any number of results over a bounded number of connections.

The first waits each hold a request open, which is fastest. The others share a thread that asks the node which of them
have finished.
"""

import contextvars
import copy
import math
import os
import threading
import time
import weakref
from concurrent.futures import Future
from typing import Any, Callable

from .errors import UnavailableError, UnavailableInTime
from .json_text import encode
from .suspending import Suspending
from .transport import GRACE_SECONDS, Transport, duration, poll_seconds, with_query

type Row = dict[str, Any]

HELD_MAX = 64
TURNS_MAX = 32
IDS_MAX = 1000
TICK_SECONDS = 1 / 128
INTERVAL_MAX_SECONDS = 0.5
OPTIONAL = {"Clusterd-Wait": "optional"}  # A node with too many waits then responds at once.
PENDING = object()  # It has not finished by the deadline.


class Waiter:
    def __init__(self, deadline: float, kind: str = "", id: int = 0) -> None:
        self.deadline, self.kind, self.id = deadline, kind, id
        self.since = self.due = time.monotonic()
        self.future: Future[Any] = Future()

    def postpone(self, now: float) -> None:
        """The interval is at most an eighth of the time waited. As a power of two, it makes checks fall together."""
        interval = min(2 ** math.floor(math.log2(max((now - self.since) / 8, TICK_SECONDS))), INTERVAL_MAX_SECONDS)
        self.due = min(now - now % interval + interval, self.deadline)


class Line:
    """Waiters in the order of their arrival. Each stays until it is settled, cancelled or late."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._waiters: dict[Waiter, None] = {}

    def _settle(self, waiter: Waiter, outcome: object) -> None:
        with self._lock:
            if waiter in self._waiters:
                del self._waiters[waiter]
                waiter.future.set_result(outcome)

    def _stay(self, waiter: Waiter) -> Suspending[Any]:
        left = waiter.deadline + GRACE_SECONDS - time.monotonic()
        try:
            yield waiter.future, left if left < threading.TIMEOUT_MAX else None
        finally:
            self._settle(waiter, UnavailableInTime("no node responded in time"))
        if isinstance(outcome := waiter.future.result(), Exception):
            raise copy.copy(outcome) from outcome.__cause__  # Each caller needs a traceback of its own.
        return outcome


class Turns(Line):
    """Limits the requests in progress that do not wait."""

    _taken = 0

    def take[T](self, transport: Transport, deadline: float, send: Callable[[], T]) -> Suspending[T]:
        waiter = Waiter(deadline)
        try:
            with self._lock:
                self._waiters[waiter] = None
                self._admit()
                must_wait = not waiter.future.done()
            if must_wait:
                yield from self._stay(waiter)
            return self._send(transport, send)
        finally:
            with self._lock:
                self._settle(waiter, False)
                if waiter.future.result() is True:
                    self._taken -= 1
                    self._admit()

    def _admit(self) -> None:
        if self._waiters and self._taken < TURNS_MAX:
            self._taken += 1
            self._settle(next(iter(self._waiters)), True)

    def _send[T](self, transport: Transport, send: Callable[[], T]) -> T:
        try:
            return send()
        except UnavailableError as error:
            # Those in the line have waited through the same outage, and must not each begin their own retries.
            for waiter in () if isinstance(error, TimeoutError) else self._waiters.copy():
                if time.monotonic() - waiter.since >= transport.retry_for:
                    self._settle(waiter, error)
            raise


class Watched(Line):
    """The waits that have no connection. Their thread ends with the last one."""

    _is_running = False
    _due = 0.0  # No check is due before this time.

    def watch(self, transport: Transport, waiter: Waiter) -> Suspending[Any]:
        with self._lock:
            if not self._is_running:
                run = contextvars.Context().run  # The timeout of this caller does not apply to the others.
                threading.Thread(target=run, args=(self._run, transport), name="clusterd-waits", daemon=True).start()
            self._waiters[waiter], self._due, self._is_running = None, 0.0, True
        return (yield from self._stay(waiter))

    def _run(self, transport: Transport) -> None:
        while True:
            time.sleep(TICK_SECONDS)
            if (now := time.monotonic()) < self._due:
                continue
            waiters = self._waiters.copy()
            try:
                due = [each for each in reversed(waiters) if each.due <= now]
                for kind in {each.kind for each in due}:
                    alike = [each for each in due if each.kind == kind]
                    for first in range(0, len(alike), IDS_MAX):
                        self._check(transport, kind, alike[first:first + IDS_MAX])
            except Exception as error:
                for waiter in waiters:
                    self._settle(waiter, error)
            with self._lock:
                if not self._waiters:
                    self._is_running = False
                    return
                self._due = min(each.due for each in self._waiters.copy())

    def _check(self, transport: Transport, kind: str, batch: list[Waiter]) -> None:
        asked = time.monotonic()
        response = transport.request("POST", f"/v1/finished/{kind}", encode({"ids": [each.id for each in batch]}))
        outcomes, now = {item["id"]: item["outcome"] for item in response["items"]}, time.monotonic()
        for waiter in batch:
            if waiter.id in outcomes:
                self._settle(waiter, outcomes[waiter.id])
                outcomes[waiter.id] = None  # Another wait for this id reads its own copy.
            elif asked >= waiter.deadline:
                self._settle(waiter, PENDING)
            else:
                waiter.postpone(now)


class Shared:
    """What the waits of one transport in one process share."""

    def __init__(self) -> None:
        self.held = threading.Semaphore(HELD_MAX)
        self.writes, self.reads = Turns(), Turns()  # Results do not queue behind starts.
        self.watched = Watched()


_shared: weakref.WeakKeyDictionary[Transport, dict[int, Shared]] = weakref.WeakKeyDictionary()


class Wait:
    """The requests of one call that waits for a result."""

    def __init__(self, transport: Transport, deadline: float) -> None:
        self._transport, self.deadline = transport, deadline
        by_process = {} if transport.is_simulated else _shared.setdefault(transport, {})
        self._shared = by_process.get(os.getpid()) or by_process.setdefault(os.getpid(), Shared())

    def _hold[T](self, send: Callable[[float], T]) -> T | None:
        if not self._shared.held.acquire(blocking=False):
            return None
        try:
            return send(poll_seconds(self.deadline))
        finally:
            self._shared.held.release()

    def _get(self, path: str, wait: float, headers: dict[str, str] | None = None) -> Row:
        return dict(self._transport.request("GET", with_query(path, wait=duration(wait)), None, headers, wait=wait))

    def write[T](self, send: Callable[[float], T]) -> Suspending[T]:
        """Sends a start or a request. `send` gets the seconds for which it may hold its connection."""
        if (response := self._hold(send)) is not None:
            return response
        return (yield from self._shared.writes.take(self._transport, self.deadline, lambda: send(0)))

    def read(self, path: str) -> Suspending[Row]:
        """Returns the current state."""
        return self._shared.reads.take(self._transport, self.deadline, lambda: self._get(path, 0))

    def next(self, kind: str, known: Row, is_pending: Callable[[Row], bool]) -> Suspending[Row]:
        """Waits for a while, and returns a later state of `known`, which may still be pending."""
        path, waiter = f"/v1/{kind}/{known['id']}", Waiter(self.deadline, kind, int(known["id"]))
        if waiter.id >= 1 << 63:  # The node refuses this id, which must not fail the shared request.
            return (yield from self.read(path))
        if row := self._hold(lambda wait: self._get(path, wait, OPTIONAL)):
            has_waited = time.monotonic() >= min(waiter.since + GRACE_SECONDS, self.deadline - TICK_SECONDS)
            if not is_pending(row) or has_waited or self._transport.is_simulated:
                return row
        outcome = yield from self._shared.watched.watch(self._transport, waiter)
        if outcome is PENDING:
            return row or known
        return dict(outcome) if outcome else (yield from self.read(path))

"""Sends HTTP requests to a cluster. It reuses connections, prefers the leader, and retries when a node fails."""

import asyncio
import contextlib
import contextvars
import datetime
import json
import math
import os
import queue
import random
import re
import socket
import ssl
import threading
import time
import urllib.parse
import weakref
from pathlib import Path
from typing import Any, Callable, ContextManager, Iterator, Mapping, Sequence

from .connection import Connection, Response
from .contexts import Trust
from .errors import APIError, UnavailableError, UnavailableInTime
from .json_text import nul_in, parse_json
from .local import current_url
from .logs import Public, log
from .loop import note_request
from .monitor import INTERVAL_SECONDS, Monitor

type Seconds = float | datetime.timedelta

POLL_SECONDS = 20.0
CONNECT_SECONDS = 3.0
CONNECT_ANY_SECONDS = 2.0  # The same for a client that has other addresses to try.
RESPONSE_SECONDS = 15.0  # A node waits up to 10 s for a leader before it responds.
GRACE_SECONDS = 1.0  # For the response to a wait that ends with the timeout of its call.
IDLE_SECONDS = 30.0  # A node closes idle connections after 60 s.
IDLE_CONNECTIONS = 128
CHECK_SECONDS = 1.0  # How often an active client checks who leads, and how long a node may take to say it.
NODE_HEADER = "Clusterd-Node"
_WARNING = re.compile(r'199 - "([^"]*)"')
PADDING = {"Clusterd-Padding": "x" * 1500}  # A probe and its response then need packets of full size.
UNAVAILABLE_HEADER = "Clusterd-Unavailable"
MISSES_MAX = 64  # Attempts in a row that do not reach a node, after which it is taken to have left its load balancer.
GATEWAY_SECONDS = 2.0  # The same for a proxy's errors, which may be slow. A worker has 3 s to replace a dead node.
FAILURES = (OSError, APIError)

_jitter = random.SystemRandom()  # Leaves the program's own random sequence alone.
_transports: weakref.WeakSet[Transport] = weakref.WeakSet()
_deadline = contextvars.ContextVar("clusterd_deadline", default=math.inf)


def generated_key() -> str:
    """An idempotency key that only this call's retries use. Its ending lets a busy cluster forget it early."""
    return os.urandom(16).hex() + ".generated"


def quote(segment: str | int) -> str:
    text = str(segment)
    return text if not text or (text.isascii() and text.isalnum()) else urllib.parse.quote(text, safe="")


def protect_path(target: str) -> str:
    """Moves the values that a proxy could change from the path to `segment` parameters."""
    path, _, query = target.partition("?")
    if "%2F" not in path and "/." not in path:
        return target
    allows_slashes = path.startswith(("/v1/kv/", "/v1/locks/"))

    def is_fragile(segment: str) -> bool:
        parts = segment.split("%2F")
        if len(parts) == 1:
            return segment in (".", "..")
        return not allows_slashes or any(part in ("", ".", "..") for part in parts)

    segments = path.split("/")
    if not any(map(is_fragile, segments)):
        return target
    moved = [segment for segment in segments if segment == "-" or is_fragile(segment)]
    parameters = [f"segment={segment}" for segment in moved] + ([query] if query else [])
    return "/".join("-" if segment in moved else segment for segment in segments) + "?" + "&".join(parameters)


def with_query(path: str, **parameters: Any) -> str:
    given = [
        f"{name}={urllib.parse.quote(value, safe='') if isinstance(value, bytes) else quote(value)}"
        for name, value in parameters.items() if value is not None
    ]
    return f"{path}?{'&'.join(given)}" if given else path


def milliseconds(length: Seconds) -> int:
    seconds = length.total_seconds() if isinstance(length, datetime.timedelta) else length
    try:
        return max(round(seconds * 1000), 0)
    except (TypeError, ValueError, OverflowError) as error:
        message = f"a duration must be a finite number of seconds or a datetime.timedelta, not {length!r}"
        raise type(error)(message) from None


def duration(length: Seconds) -> str:
    return f"{milliseconds(length)}ms"


def timestamp(time: datetime.datetime) -> int:
    if time.utcoffset() is None:
        raise ValueError(f"the time {time} has no time zone; give it one, such as timezone.utc")
    return round(time.timestamp() * 1000)


@contextlib.contextmanager
def time_limit(timeout: float | None) -> Iterator[float]:
    """Bounds all requests in the block, with their retries. Yields the deadline on the monotonic clock."""
    token = _deadline.set(min(_deadline.get(), math.inf if timeout is None else time.monotonic() + max(timeout, 0)))
    try:
        yield _deadline.get()
    finally:
        _deadline.reset(token)


def poll_seconds(deadline: float) -> float:
    return max(min(POLL_SECONDS, deadline - time.monotonic()), 0)


def is_temporary(error: Exception) -> bool:
    if isinstance(error, APIError):
        return error.status in (408, 421, 429, 502, 503, 504)  # A proxy sends 502 and 504.
    return isinstance(error, FAILURES) and not isinstance(error, ssl.SSLCertVerificationError)


def is_gateway_error(error: APIError) -> bool:
    """Whether a proxy says that it got no response from a node. A node's own 503 has a code."""
    return error.status in (502, 504) or (error.status == 503 and "code" not in error.problem)


def backoff(failures: int) -> float:
    """Returns the seconds to wait after this number of consecutive failures."""
    return min(0.02 * (1 << min(failures, 6)), 1.0) * _jitter.uniform(0.5, 1.0)


def read_json(response: Response) -> Any:
    """A proxy may cut a body short or send a page of its own. Such a response counts as lost."""
    response.body = response.read()
    try:
        return parse_json(response.body)
    except ValueError:
        kind = response.getheader("Content-Type", "none")
        raise ConnectionError(f"the response is cut short or is not JSON (Content-Type: {kind:.100})") from None


def refusal(response: Response, body: bytes) -> APIError:
    status = response.status
    if 300 <= status < 400 and (target := response.getheader("Location")):
        return APIError(status, {"detail": f"HTTP status {status}: a redirect to {target:.300}; check the URL"})
    with contextlib.suppress(ValueError):
        if isinstance(problem := json.loads(body), dict):
            return APIError(status, problem)
    # A proxy explains a refusal in the title of a page, or in a line of text.
    is_text = response.getheader("Content-Type").startswith("text/plain")
    found = re.search(rb"(.{1,200})" if is_text else rb"(?i)<title>([^<]{1,200})", body)
    cause = re.sub(rb"[^!-~]+", b" ", found[1]).strip().decode() if found else ""
    return APIError(status, {"detail": f"HTTP status {status}: {cause}"} if cause else {})


class Node:
    """One address, with its idle connections. With a data directory, each new connection looks the address up there."""

    def __init__(self, url: str, context: ssl.SSLContext | None, directory: Path | None = None) -> None:
        self.directory, self._given_context = directory, context
        self._set_url(url)
        self._idle: list[tuple[Connection, float]] = []
        self.busy: set[socket.socket] = set()
        self.readers: set[Callable[[], None]] = set()  # Each interrupts a request on an event loop.
        self._lock = threading.Lock()
        self.keep_until = 0.0  # Until then, failures are those of the connections that its monitor has replaced.
        self._probes: Node | None = None
        self._used = self._monitored = False
        self.is_scheme_known = directory is not None  # A response also proves the scheme right.

    def copy(self) -> Node:
        """Returns the same address, with connections of its own."""
        return Node(self.url, self._context)

    @property
    def probes(self) -> Node:
        """Has the monitor's connection."""
        self._probes = self._probes or self.copy()
        return self._probes

    def monitor(self, transport: Transport) -> None:
        with self._lock:
            self._used = True
            if not self._monitored:
                threading.Thread(target=Monitor(transport, self).run, name="clusterd-monitor", daemon=True).start()
                self._monitored = True

    def needs_monitor(self) -> bool:
        with self._lock:
            self._monitored, self._used = bool(self._used or self.busy or self.readers), False
            return self._monitored

    def _set_url(self, url: str) -> None:
        self.url = url if "://" in url else f"http://{url}"
        parts = urllib.parse.urlsplit(self.url)
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.port == 0:
            raise ValueError(f"{url!r} is not an http or https URL")
        if "@" in parts.netloc:
            raise ValueError(f"the URL of {parts.hostname} has a user name; remove it, and pass a token instead")
        self.prefix = parts.path.rstrip("/")
        self._host = parts.netloc
        self._context = (self._given_context or ssl.create_default_context()) if parts.scheme == "https" else None

    def locate(self) -> tuple[str, ssl.SSLContext | None]:
        """Returns the host and port for a new connection, and its TLS settings."""
        with self._lock:
            if self.directory and (url := current_url(self.directory)) != self.url:
                self._set_url(url)
            return self._host, self._context

    def connect(self, timeout: float) -> Connection:
        while idle := self._take_idle():
            if time.monotonic() - idle[1] < IDLE_SECONDS and idle[0].is_usable():
                return idle[0]
            idle[0].close()
        return Connection(*self.locate(), timeout)

    def _take_idle(self) -> tuple[Connection, float] | None:
        with self._lock:
            return self._idle.pop() if self._idle else None

    def release(self, connection: Connection) -> None:
        if len(self._idle) < IDLE_CONNECTIONS:
            self._idle.append((connection, time.monotonic()))
        else:
            connection.close()

    def close(self) -> None:
        while idle := self._take_idle():
            idle[0].close()

    def disown(self) -> None:
        """After a fork, closes this process's copies of the sockets. The parent goes on using them."""
        for inherited in [connection.sock for connection, _ in self._idle] + list(self.busy):
            with contextlib.suppress(OSError):
                os.close(inherited.detach())
        self._idle, self.busy, self._lock = [], set(), threading.Lock()
        self.readers, self._monitored = set(), False
        if self._probes:
            self._probes.disown()

    def interrupt(self) -> None:
        """Makes the requests in progress fail, so that they are repeated elsewhere."""
        for busy in self.busy.copy():
            with contextlib.suppress(OSError):
                socket.socket.shutdown(busy, socket.SHUT_RDWR)  # Leaves the TLS state to the thread that reads.
        for interrupt in self.readers.copy():
            interrupt()


class Interruption:
    """Ends the requests of an async call that was cancelled, or of a relay that was stopped."""

    def __init__(self) -> None:
        self.requested = False
        self._socket: socket.socket | None = None
        self._lock = threading.RLock()

    def request(self) -> None:
        with self._lock, contextlib.suppress(OSError):
            self.requested = True
            if self._socket:
                socket.socket.shutdown(self._socket, socket.SHUT_RD)  # What is being sent still arrives whole.

    def apply_to(self, current: socket.socket | None) -> None:
        with self._lock:
            self._socket = current
            if self.requested:
                self.request()


interruption: contextvars.ContextVar[Interruption | None] = contextvars.ContextVar("clusterd_stop", default=None)


def _is_interrupted() -> bool:
    return (current := interruption.get()) is not None and current.requested


class Exchange:
    """One use of a connection. Its `with` block gets the response, and then frees or closes the connection."""

    response: Response

    def __init__(self, node: Node, timeout: float) -> None:
        self._node = node
        self.connection = node.connect(timeout)
        node.busy.add(self.connection.sock)
        if current := interruption.get():
            current.apply_to(self.connection.sock)

    def __enter__(self) -> Response:
        return self.response

    def __exit__(self, error: object, *_: object) -> None:
        self._node.busy.discard(self.connection.sock)
        if current := interruption.get():
            current.apply_to(None)
        if error is None and self.response.frees_connection and not _is_interrupted():
            self._node.release(self.connection)
        else:
            self.connection.close()


class Transport:
    """Requests go to one node until it fails, its monitor finds that it cannot serve, or another is found to lead.

    Threads may share a transport. A copy that is forked or pickled opens its own connections.
    """

    is_simulated = False
    namespace = ""

    def __init__(
        self, urls: Sequence[str], token: str, retry_for: float, context: ssl.SSLContext | None,
        directory: Path | None = None, cluster: str = "", namespace: str = "",
    ) -> None:
        if not urls:
            raise ValueError("at least one URL is required")
        self.token, self.retry_for, self._context, self._cluster = token, retry_for, context, cluster
        self.namespace = namespace
        self._nodes = [Node(url, context, directory) for url in urls]
        self.node = self._nodes[0]
        self.leader: Node | None = None  # The node that led at the last check, unless it has failed since.
        self._follows = len(self._nodes) > 1
        self._used = False
        self._follower: threading.Thread | None = None
        self._lock = threading.Lock()
        self._process = os.getpid()
        _transports.add(self)

    def __reduce__(self) -> tuple[Any, ...]:
        if self._context is not None and not isinstance(self._context, Trust):
            raise TypeError("a client with an ssl_context cannot be pickled; create the client in the other process")
        urls = [node.url for node in self._nodes]
        directory = self.node.directory
        return Transport, (urls, self.token, self.retry_for, self._context, directory, self._cluster, self.namespace)

    def target(self, node: Node, path: str) -> str:
        """Returns the path to send."""
        return node.prefix + (f"/ns/{self.namespace}" if self.namespace else "") + protect_path(path)

    def introduce(self, definition: Any) -> None:
        """Precedes the start of this function. A simulation needs it, because no worker has declared it there."""

    def common_headers(self) -> dict[str, str]:
        headers = {"Authorization": f"Bearer {self.token}"}
        return {**headers, "Clusterd-Cluster": self._cluster} if self._cluster else headers

    def notice_fork(self) -> None:
        """Also called before each request, because a server written in C may fork without telling Python."""
        if self._process != os.getpid():
            self._lock, self._follower = threading.Lock(), None
            for node in self._nodes:
                node.disown()
            self._process = os.getpid()

    def close(self) -> None:
        self.notice_fork()
        self._used = False
        for node in self._nodes:
            node.close()
            node.probes.close()

    @property
    def nodes(self) -> Sequence[Node]:
        return self._nodes

    @property
    def connect_seconds(self) -> float:
        return CONNECT_ANY_SECONDS if len(self._nodes) > 1 else CONNECT_SECONDS

    def monitor(self, node: Node) -> None:
        """Precedes each request to this node."""
        if len(self._nodes) > 1:
            self.notice_fork()
            node.monitor(self)

    def serves(self, node: Node) -> bool:
        """Whether the node says that it can serve requests that need the cluster."""
        try:
            with self._attempt(node, "GET", "/v1/health", None, PADDING, CONNECT_SECONDS, any_status=True) as response:
                read_json(response)
                return response.status == 200 and not response.getheader(UNAVAILABLE_HEADER)
        except FAILURES:
            return False

    def is_candidate(self, node: Node) -> bool:
        """The same as `serves`, on a new connection."""
        with contextlib.closing(node.copy()) as copy:
            return self.serves(copy)

    def move(self, failed: Node, target: Node) -> None:
        """Repeats the requests of a node at the target, which may be itself. Idle connections may be silent too."""
        for node in self._nodes:
            node.close()
            if not (node.busy or node.readers):
                node.probes.close()
        if self.leader is failed:
            self.leader = None
        if self.node is failed:
            self.node = target
        if target is failed:
            failed.keep_until = time.monotonic() + INTERVAL_SECONDS
        failed.interrupt()

    def fail_over(self, failed: Node) -> None:
        failed.close()
        if self.leader is failed:
            self.leader = None
        if self.node is failed and time.monotonic() >= failed.keep_until:
            self.node = self._nodes[(self._nodes.index(failed) + 1) % len(self._nodes)]

    def _note_use(self, method: str, path: str) -> None:
        note_request(method, path)
        self.notice_fork()
        if not self._follows:
            return
        with self._lock:
            self._used = True
            if not (self._follower and self._follower.is_alive()):
                self._follower = threading.Thread(target=self._follow, name="clusterd-leader", daemon=True)
                self._follower.start()

    def _follow(self) -> None:
        """Runs in a thread while the client is in use, so that no request waits for a check."""
        while True:
            time.sleep(CHECK_SECONDS)
            with self._lock:
                if not (self._follows and (self._used or any(node.busy for node in self._nodes))):
                    self._follower = None
                    return
                self._used = False
            self._check(self.node, CHECK_SECONDS)

    def _check(self, current: Node, patience: float) -> None:
        leads = self._leads(current, patience)
        if leader := current if leads else self._find_leader([node for node in self._nodes if node is not current]):
            self.node = self.leader = leader
            if leads is None:
                current.interrupt()

    def _leads(self, node: Node, patience: float = CHECK_SECONDS) -> bool | None:
        """Returns None if the node does not respond."""
        try:
            with self._attempt(node, "GET", "/v1/status", None, None, patience) as response:
                return bool(read_json(response)["state"] == "primary")
        except APIError as error:
            if error.status == 403:  # This token may not read the status.
                self._follows = False
            return False
        except (ValueError, LookupError, TypeError):
            return False
        except FAILURES:
            return None

    def _find_leader(self, nodes: Sequence[Node]) -> Node | None:
        answers: queue.SimpleQueue[Node | None] = queue.SimpleQueue()

        def ask(node: Node) -> None:
            answers.put(node if self._leads(node) and self.serves(node) else None)

        for node in nodes:
            threading.Thread(target=ask, args=[node], daemon=True).start()
        return next(filter(None, (answers.get() for _ in nodes)), None)

    def identify(self, node: Node, timeout: float) -> str:
        """Returns the id of a node at this address, or "" if a proxy removes that header."""
        self._note_use("GET", "/v1/health")
        self.monitor(node)
        with self._attempt(node, "GET", "/v1/health", None, None, timeout, any_status=True) as response:
            identity = response.getheader(NODE_HEADER, "")
            if not identity and response.status in (502, 503, 504):
                raise refusal(response, response.read())
            if response.status == 200:
                read_json(response)  # A proxy's own page lacks the header too.
            else:
                response.read()
            return identity

    def open(
        self, node: Node, method: str, path: str, body: bytes | None = None, headers: Mapping[str, str] | None = None,
        timeout: float = RESPONSE_SECONDS, end: float = math.inf,
    ) -> ContextManager[Response]:
        """Makes one attempt, and yields a successful response. `timeout` and `end` are as for Connection.request."""
        self._note_use(method, path)
        self.monitor(node)
        return self._attempt(node, method, path, body, headers, timeout, end)

    def _attempt(
        self, node: Node, method: str, path: str, body: bytes | None, headers: Mapping[str, str] | None,
        timeout: float, end: float = math.inf, any_status: bool = False,
    ) -> Exchange:
        share = (end - time.monotonic()) / min(len(self._nodes), 2)  # Leaves time for another node.
        exchange = Exchange(node, min(timeout, self.connect_seconds, max(share, 0.001)))
        try:
            all_headers = {**self.common_headers(), **(headers or {})}
            target = self.target(node, path)
            response = exchange.response = exchange.connection.request(method, target, body, all_headers, timeout, end)
            node.is_scheme_known = True
            if response.status != 200 and not any_status:
                raise refusal(response, response.read())
        except BaseException as error:
            exchange.__exit__(type(error))
            raise
        return exchange

    def retry[T](self, attempt: Callable[[Node], T]) -> T:
        """Calls `attempt` until it succeeds or fails permanently, for up to `retry_for` seconds of failures."""
        outage = None
        while True:
            node = self.node
            try:
                return attempt(node)
            except FAILURES as error:
                if _is_interrupted():
                    raise asyncio.CancelledError from None
                outage = outage or Outage(self)
                time.sleep(outage.note(node, error))

    def request(
        self, method: str, path: str, body: bytes | None = None, headers: Mapping[str, str] | None = None, *,
        wait: float = 0.0, read: Callable[[Response], Any] = read_json,
    ) -> Any:
        """Sends a request that is safe to repeat. `wait` is the time for which it asks the node to block."""
        end = _deadline.get() + GRACE_SECONDS

        def attempt(node: Node) -> Any:
            check = None
            try:
                if self._follows and end - time.monotonic() < 5 * CHECK_SECONDS:  # The regular check comes too late.
                    check = threading.Timer(CHECK_SECONDS / 4, self._check, (node, CHECK_SECONDS / 4))
                    check.start()
                with self.open(node, method, path, body, headers, wait + RESPONSE_SECONDS, end) as response:
                    return read(response)
            except APIError as error:
                if body and "\\u0000" in str(error):  # The node names only the position of a byte.
                    with contextlib.suppress(ValueError):
                        error.args = (f"{error}; {fault}",) if (fault := nul_in(parse_json(body))) else error.args
                raise
            finally:
                if check:
                    check.cancel()

        return self.retry(attempt)

    def write(
        self, method: str, path: str, body: bytes | None = None, headers: Mapping[str, str] | None = None,
        wait: float = 0.0,
    ) -> Any:
        """Sends a request that changes something. Its idempotency key makes it take effect once."""
        return self.request(method, path, body, {"Idempotency-Key": generated_key(), **(headers or {})}, wait=wait)


class Outage:
    """Counts the consecutive failures of one request."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._deadline, self._failures = 0.0, 0

    def note(self, node: Node, error: Exception) -> float:
        """Moves on to the next node, and returns the seconds to wait. Raises if the request should not be repeated."""
        if not is_temporary(error):
            raise error
        nodes = len(self._transport._nodes)
        self._transport.fail_over(node)
        self._deadline = self._deadline or time.monotonic() + self._transport.retry_for
        self._failures += 1
        left = _deadline.get() - time.monotonic()
        if left <= (0 if self._failures >= nodes else -GRACE_SECONDS):
            raise UnavailableInTime(f"no node responded in time; the last one tried was {node.url}: {error}") from error
        if time.monotonic() >= self._deadline and self._failures >= nodes:
            if isinstance(error, APIError):
                raise UnavailableError(f"{error} (no node is available; the last one tried was {node.url})") from error
            hint = ""
            if isinstance(error, ConnectionResetError) and node.url.startswith("http:") and not node.is_scheme_known:
                hint = "; if it serves TLS, use https://, and otherwise check that the node runs"
            raise UnavailableError(f"no node is available; the last one tried was {node.url}: {error}{hint}") from error
        return min(backoff(self._failures // nodes), max(left, 0))


class Pinned:
    """Sends requests that must all reach one node, although their address may be that of a load balancer.

    Each request names the node. Any other node refuses it, and it is then repeated on another connection.
    It is also repeated after a gateway error, because the node that is down may be another one.
    """

    def __init__(self, transport: Transport, node: Node, needed: bool = True) -> None:
        self.node = node
        self._transport = transport
        self._unanswered_at = math.inf
        self._identity: str | None = None if needed else ""
        self._lock = threading.Lock()

    def is_same(self, other: Pinned) -> bool:
        """Whether both have reached one node. A node whose id a proxy hides is known by its address."""
        return self._identity == other._identity and (bool(self._identity) or self.node is other.node)

    def may_have_lost_response(self, seconds_ago: float) -> bool:
        """Says once that a request was repeated, at least this long ago, although the node may have responded."""
        if is_due := time.monotonic() - self._unanswered_at >= seconds_ago:
            self._unanswered_at = math.inf
        return is_due

    def post(self, path: str, body: bytes, timeout: float, note: Callable[[Any, bytes], None] | None = None) -> Any:
        """`note` gets the decoded response and its text."""
        if self._identity is None:
            identity = self._transport.identify(self.node, min(timeout, RESPONSE_SECONDS))
            with self._lock:  # Of several threads, the first one decides.
                self._identity = self._identity or identity
        headers = {NODE_HEADER: self._identity} if self._identity else None
        misses, give_up_at = 0, math.inf
        while True:
            try:
                with self._transport.open(self.node, "POST", path, body, headers, timeout) as response:
                    if warning := _WARNING.search(response.getheader("Warning")):
                        log.warning("%s", Public(warning[1]))
                    decoded = read_json(response)
                    if note:
                        note(decoded, response.body)
                    return decoded
            except APIError as error:
                misses, now = misses + 1, time.monotonic()
                if self._identity and is_gateway_error(error) and now < give_up_at:
                    give_up_at = min(give_up_at, now + GATEWAY_SECONDS)
                    self._unanswered_at = min(self._unanswered_at, now)
                elif error.status in (404, 409) and give_up_at < math.inf:  # The node had this part of an upload.
                    raise ConnectionError(f"a proxy lost a response, and the repeat was refused: {error}") from error
                elif error.status != 421:
                    raise
                if misses == MISSES_MAX:
                    raise


def _after_fork() -> None:
    for transport in list(_transports):
        transport.notice_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)

"""The SDK's HTTP/1.1: the head of a request, the reader of a response, and a blocking connection.

The SDK does not use http.client, which spends several times as long on the headers of a request as a node spends on
the whole request. A response that is malformed or cut short raises ConnectionError.
"""

import contextlib
import functools
import re
import select
import socket
import ssl
import time
import urllib.parse
from typing import Callable, Mapping

READ_BYTES = 1 << 16
HEAD_BYTES = 1 << 18  # The limit for the headers of a response, and for a line between its chunks.
CUT_SHORT = "the response is cut short"

_BAD_TARGET = re.compile(r"[\x00-\x20\x7f]")
_NAME = re.compile(r"[^:\s][^:\r\n]*")
_END_OF_HEAD = re.compile(rb"\n\r?\n")
_END_OF_LINE = re.compile(rb"\n")
_STATUS = re.compile(r"HTTP/1\.(\d) +([1-9]\d\d)\b")


def _bad_header(name: str) -> ValueError:
    return ValueError(f"the header {name!r} has an invalid name, or a line break in its value")


@functools.lru_cache(maxsize=256)
def _added_headers(host: str, *names: str) -> str:
    """Checks the names of a request's headers, and returns the lines that the request still needs."""
    for name in names:
        if not _NAME.fullmatch(name):
            raise _bad_header(name)
    usual = {"Host": host if host.isascii() else host.encode("idna").decode(), "Accept-Encoding": "identity"}
    return "".join(f"{name}: {value}\r\n" for name, value in usual.items() if name.lower() not in map(str.lower, names))


def request_head(method: str, host: str, target: str, body: bytes | None, headers: Mapping[str, str]) -> bytes:
    if _BAD_TARGET.search(target):
        raise ValueError(f"a URL cannot contain spaces or control characters: {target!r}")
    lines = _added_headers(host, *headers)
    for name, value in headers.items():
        if "\n" in (line := f"{name}: {value}") or "\r" in line:
            raise _bad_header(name)
        lines += line + "\r\n"
    if body is not None or method in ("POST", "PUT", "PATCH"):
        lines += f"Content-Length: {len(body or b'')}\r\n"
    return f"{method} {target} HTTP/1.1\r\n".encode("ascii") + lines.encode("latin-1") + b"\r\n"


@functools.lru_cache(maxsize=64)
def _parse_head(head: bytes) -> tuple[int, Mapping[str, str], bool, bool, int | None]:
    """Returns the status, the headers, whether the connection stays open, whether chunks follow, and the length.

    The results are cached, because most responses to one kind of request have the same head.
    """
    first, *lines = head.decode("latin-1").split("\n")
    found = _STATUS.match(first)
    if not found:
        raise ConnectionError(f"the response is not HTTP: {first[:100]!r}")
    headers: dict[str, str] = {}
    for line in lines:
        name, _, value = line.partition(":")
        headers[name.lower()] = value
    keeps_open = found[1] != "0" and "close" not in headers.get("connection", "").lower()
    has_chunks = headers.get("transfer-encoding", "").strip().lower() == "chunked"
    length = "0" if has_chunks else headers.get("content-length", "").strip()
    return int(found[2]), headers, keeps_open, has_chunks, int(length) if length.isdecimal() else None


def address_of(host: str, context: ssl.SSLContext | None) -> tuple[str, int]:
    """Splits the host of a URL into its name and its port."""
    parts = urllib.parse.urlsplit(f"//{host}")
    return parts.hostname or "", parts.port or (443 if context else 80)


class Connection:
    def __init__(self, host: str, context: ssl.SSLContext | None, timeout: float) -> None:
        name, port = address_of(host, context)
        with contextlib.ExitStack() as opening:
            plain = opening.enter_context(socket.create_connection((name, port), timeout))
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.sock = context.wrap_socket(plain, server_hostname=name) if context else plain
            opening.pop_all()
        self._host = host

    def close(self) -> None:
        self.sock.close()

    def is_usable(self) -> bool:
        """A proxy closes idle connections when it is reloaded. An open one has nothing to read."""
        if not hasattr(select, "poll"):
            return not select.select([self.sock], [], [], 0)[0]
        events = select.poll()
        events.register(self.sock, select.POLLIN)
        return not events.poll(0)

    def request(
        self, method: str, target: str, body: bytes | None, headers: Mapping[str, str], timeout: float,
        end: float = float("inf"),
    ) -> Response:
        """`timeout` is the longest silence, and `end` the monotonic time by which the response must have been read."""
        head = request_head(method, self._host, target, body, headers)
        self._timeout, self._end = timeout, end
        try:
            if body and len(body) > READ_BYTES:
                self._limited().sendall(head)
                self._limited().sendall(body)
            else:
                self._limited().sendall(head + (body or b""))
        except (BrokenPipeError, ConnectionResetError):
            pass  # A node that refuses a large body closes the connection, and its response gives the reason.
        return Response(self._receive, method)

    def _receive(self, size: int) -> bytes:
        return self._limited().recv(size)

    def _limited(self) -> socket.socket:
        if (timeout := min(self._timeout, self._end - time.monotonic())) <= 0:
            raise socket.timeout("timed out")
        if self.sock.gettimeout() != timeout:
            self.sock.settimeout(timeout)
        return self.sock


class Response:
    """Creating it reads the status and the headers. If `receive` raises during `read1`, that can be repeated."""

    body = b""  # Its text, once that has been read as JSON.

    def __init__(self, receive: Callable[[int], bytes], method: str) -> None:
        self._receive = receive
        self._buffer = b""
        self.status = 100
        while self.status < 200:
            self.status, self._headers, self._keeps_open, has_chunks, left = _parse_head(self._read_until(_END_OF_HEAD))
        self._has_chunks = has_chunks  # More of them follow.
        self._left = left  # The bytes that remain of the body or of its chunk, if that is known.
        if method == "HEAD" or self.status in (204, 304):
            self._has_chunks, self._left = False, 0

    def getheader(self, name: str, default: str = "") -> str:
        return self._headers[name.lower()].strip() if name.lower() in self._headers else default

    @property
    def frees_connection(self) -> bool:
        """Whether the connection can carry another request now."""
        return self._keeps_open and self._left == 0 and not self._has_chunks and not self._buffer

    def read(self) -> bytes:
        """Returns the rest of the body."""
        if self._left == len(self._buffer) and not self._has_chunks:
            body, self._buffer, self._left = self._buffer, b"", 0
            return body
        parts = []
        while data := self.read1(READ_BYTES):
            parts.append(data)
        return b"".join(parts)

    def read1(self, limit: int) -> bytes:
        """Returns the next bytes of the body as soon as there are any, or none at its end."""
        if self._left == 0 and self._has_chunks:
            self._begin_chunk()
        if self._left == 0:
            return b""
        size = limit if self._left is None else min(limit, self._left)
        data = self._buffer or self._receive(max(size, READ_BYTES))
        data, self._buffer = data[:size], data[size:]
        if self._left is not None:
            if not data:
                raise ConnectionError(CUT_SHORT)
            self._left -= len(data)
        return data

    def _begin_chunk(self) -> None:
        line = self._read_line() or self._read_line()  # The first may only end the previous chunk.
        digits = line.partition(b";")[0].strip()
        if not re.fullmatch(rb"[0-9a-fA-F]+", digits):
            raise ConnectionError(CUT_SHORT)
        self._left = int(digits, 16)
        if self._left == 0:
            self._has_chunks = False
            while self._read_line():  # A trailer.
                pass

    def _read_line(self) -> bytes:
        return self._read_until(_END_OF_LINE).strip()

    def _read_until(self, end: re.Pattern[bytes]) -> bytes:
        while not (self._buffer and (found := end.search(self._buffer))):
            if len(self._buffer) > HEAD_BYTES:
                raise ConnectionError("the headers of the response are too long")
            data = self._receive(READ_BYTES)
            if not data:
                raise ConnectionResetError("the node closed the connection before the end of its response")
            self._buffer += data
        text, self._buffer = self._buffer[:found.start()], self._buffer[found.end():]
        return text

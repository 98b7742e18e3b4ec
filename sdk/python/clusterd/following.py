"""Follows a route of server-sent events across node failures, with blocking calls or on an event loop.

Both readers resume after the id of the last message, and end at the event `end`.
"""

import asyncio
import time
from typing import Any, AsyncIterator, Awaitable, Callable, Iterator

from .connection import READ_BYTES, Response, address_of, request_head
from .json_text import parse_json
from .loop import in_workflow, nondeterminism
from .threads import in_thread, notify
from .transport import FAILURES, Node, Outage, Transport, refusal, with_query

SILENCE_SECONDS = 40.0  # A node sends a comment every 15 s.
AFTER_HEADER = "Clusterd-After"


class Feed:
    """A route, and how far it has been read."""

    def __init__(self, path: str, after: int | None, convert: Callable[[Any], Any], **query: Any) -> None:
        self.ended = False
        self._convert = convert
        self._path = path
        self._after = after
        self._query = query
        self._partial = bytearray()
        self._fields: dict[bytes, bytes] = {}

    def restart(self) -> str:
        """Returns the target of a new request."""
        self._partial.clear()
        self._fields = {}
        return with_query(self._path, **self._query, after=self._after)

    def connected(self, response: Response) -> None:
        """Notes where the node has begun, if it says so, so that a new request misses nothing."""
        content_type, after = response.getheader("Content-Type"), response.getheader(AFTER_HEADER)
        if not content_type.startswith("text/event-stream"):  # It is a proxy's own page.
            raise ConnectionError(f"the response is not an event stream (Content-Type: {content_type or 'none':.100})")
        if self._after is None and after:
            self._after = int(after)

    def read(self, data: bytes) -> Iterator[Any]:
        """Yields each message that these bytes complete."""
        self._partial += data
        if b"\n" not in data:
            return
        *lines, rest = bytes(self._partial).split(b"\n")
        self._partial[:] = rest
        for line in lines:
            name, _, value = line.rstrip(b"\r").partition(b":")
            if name:
                earlier = self._fields[name] + b"\n" if name == b"data" and name in self._fields else b""
                self._fields[name] = earlier + value.removeprefix(b" ")
            elif line in (b"", b"\r"):
                fields, self._fields = self._fields, {}
                if fields.get(b"event") == b"end":
                    self.ended = True
                    return
                if b"id" in fields and fields.get(b"data"):
                    self._after = int(fields[b"id"])
                    yield self._convert(parse_json(fields[b"data"]))


def follow(transport: Transport, feed: Feed) -> Iterator[Any]:
    outage = Outage(transport)
    while True:
        node = transport.node
        try:
            with transport.open(node, "GET", feed.restart(), timeout=SILENCE_SECONDS) as response:
                feed.connected(response)
                outage = Outage(transport)
                while data := response.read1(READ_BYTES):
                    yield from feed.read(data)
                    if feed.ended:
                        return
            raise ConnectionError("the node closed the connection")
        except FAILURES as error:
            time.sleep(outage.note(node, error))


async def follow_async(transport: Transport, prepare: Callable[[], Feed], blocks: bool) -> AsyncIterator[Any]:
    """`prepare` gets a thread if it `blocks`."""
    if in_workflow():
        raise nondeterminism("a workflow function cannot use a client; do this inside ctx.run")
    feed, outage = await in_thread(prepare) if blocks else prepare(), Outage(transport)
    while True:
        node, connection = transport.node, _Connection()
        try:
            transport.monitor(node)
            node.readers.add(connection.interrupt)
            feed.connected(await connection.get(transport, node, feed.restart()))
            outage = Outage(transport)
            while data := await connection.read():
                for message in feed.read(data):
                    yield message
                if feed.ended:
                    return
            raise ConnectionError("the node closed the connection")
        except FAILURES as error:
            delay = outage.note(node, error)
        finally:
            node.readers.discard(connection.interrupt)
            connection.close()
        await asyncio.sleep(delay)


async def _within[T](seconds: float, work: Awaitable[T]) -> T:
    try:
        return await asyncio.wait_for(work, seconds)
    except (TimeoutError, asyncio.IncompleteReadError, asyncio.LimitOverrunError) as error:
        raise ConnectionError("the node stopped responding") from error


class _Connection:
    """One GET request on an event loop. It hands the bytes that arrive to a Response, so it needs no thread."""

    _reader: asyncio.StreamReader
    _writer: asyncio.StreamWriter | None = None
    _arrived: bytes | None = None

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()

    def interrupt(self) -> None:
        notify(self._loop, self.close)

    async def get(self, transport: Transport, node: Node, target: str) -> Response:
        host, context = node.locate()
        headers = {**transport.common_headers(), "Connection": "close"}
        head = request_head("GET", host, transport.target(node, target), None, headers)
        opening = asyncio.open_connection(*address_of(host, context), ssl=context)
        self._reader, writer = await _within(transport.connect_seconds, opening)
        self._writer = writer
        writer.write(head)
        self._arrived = await _within(SILENCE_SECONDS, self._reader.readuntil(b"\r\n\r\n"))
        self._response = Response(self._receive, "GET")
        if self._response.status != 200:
            body = b""
            while len(body) < READ_BYTES and (data := await self.read()):
                body += data
            raise refusal(self._response, body)
        return self._response

    def _receive(self, _: int) -> bytes:
        data, self._arrived = self._arrived, None
        if data is None:
            raise BlockingIOError
        return data

    async def read(self) -> bytes:
        """Returns the next bytes of the body, or none at its end."""
        while True:
            try:
                return self._response.read1(READ_BYTES)
            except BlockingIOError:
                self._arrived = await _within(SILENCE_SECONDS, self._reader.read(READ_BYTES))

    def close(self) -> None:
        if self._writer is not None:
            self._writer.transport.abort()

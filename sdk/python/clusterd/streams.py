"""Carries the chunks that steps and workflow functions write to the cluster.

Each attempt or activation has an Output, to which any thread may write. The worker's Sender keeps one request in
flight, and gathers the chunks of all outputs meanwhile. A result is reported only when its output is empty.
"""

import asyncio
import collections
import functools
import threading
from typing import Any, Callable, Iterator, NamedTuple

from .coding import Coder
from .errors import Error, NonRetryableError, UnavailableError
from .json_text import encode, encode_value, parse_json
from .sending import always, pack_bare
from .threads import Mailbox, in_thread
from .transport import Transport

NAME_BYTES = 128
CHUNK_BYTES = 256 << 10
UNSENT_BYTES = 64 << 20
REQUEST_BATCHES = 1000
REQUEST_BYTES = 2 << 20


class Chunk(NamedTuple):
    """A value that was written to a stream.

    `position` counts from 1. `ref` and `attempt` name the writer: for one `ref`, the chunks of a higher attempt replace
    those of the lower ones. The function itself has the ref 0.
    """

    value: Any
    position: int
    ref: int
    attempt: int


class Stream:
    """A named sequence of chunks that belongs to an instance. Clients read it with Client.stream."""

    def __init__(
        self, name: str, write: Callable[[str, bytes], None], close: Callable[[], None] | None = None,
        refuses: Callable[[], bool] = always,
    ) -> None:
        if not isinstance(name, str) or not 1 <= len(name.encode()) <= NAME_BYTES or "\0" in name:
            raise NonRetryableError(
                f"the name of a stream must be text of 1 to {NAME_BYTES} bytes, but is {name!r:.200}"
            )
        self._name = name
        self._write = write
        self._close = close
        self._refuses = refuses

    def write(self, value: Any) -> None:
        """Appends a chunk, without waiting for the cluster.

        Raises:
            TypeError: The value has no JSON form.
            NonRetryableError: It has more than 256 KiB, or the stream is full or closed.
        """
        text = encode_value(value if type(value) is str else pack_bare(value, "the chunk", self._refuses))
        if len(text) > CHUNK_BYTES:
            raise NonRetryableError(f"a chunk may have {CHUNK_BYTES} bytes, but this one has {len(text)}; divide it")
        self._write(self._name, text)

    def close(self) -> None:
        """Ends the stream for its readers and writers. It then no longer counts towards the limit of 100 streams."""
        if self._close is None:
            raise NonRetryableError("a step may be retried, so it cannot close a stream; use ctx.stream(name).close()")
        self._close()


class Written(NamedTuple):
    stream: str
    text: bytes
    offset: int
    seq: int | None = None  # Only the chunks of a function have it.


class Refusal(NamedTuple):
    reason: str  # "stale" or "limit" from the cluster, or "error".
    message: str


class Output:
    """The unsent chunks of one attempt or activation. `call` is None until the cluster knows of the attempt."""

    refusal: Refusal | None = None
    _bytes = 0
    _announced = False  # The sender knows that it has chunks.
    _emptied: asyncio.Future[None] | None = None
    _is_open = False  # It has the next two, which most attempts never need.
    _chunks: collections.deque[Written]
    _lock: threading.Lock

    def __init__(self, sender: Sender | None, call: str | None = None) -> None:
        self.call = call
        self.count = 0
        self.on_write: Callable[[], None] | None = None
        self._sender = sender
        self._late: str | None = None  # What happens to a write after the end: "dropped" or "refused".

    def _open(self) -> None:
        if not self._is_open:
            vars(self).setdefault("_chunks", collections.deque())  # Any thread may be the first.
            vars(self).setdefault("_lock", threading.Lock())
            self._is_open = True

    def write(self, stream: str, text: bytes) -> None:
        if self._sender is None:
            raise NonRetryableError("a pool program cannot write to a stream; start it as a worker of its own")
        self._open()
        with self._lock:
            if self._bytes > UNSENT_BYTES:
                self._refuse(Refusal("limit", f"more than {UNSENT_BYTES} bytes of chunks wait for the cluster"))
            if self.refusal and self.refusal.reason == "limit":
                raise NonRetryableError(self.refusal.message)
            if self._late == "refused":
                raise Error(f"cannot write to the stream {stream}, because the step has ended")
            if not self.refusal and not self._late:
                self.add(Written(stream, text, self.count))

    def add(self, chunk: Written) -> None:
        self._open()
        if self._sender and self._sender.coder.changes(chunk.text):
            chunk = chunk._replace(text=self._sender.coder.wrap_text(chunk.text))
        self._chunks.append(chunk)
        self._bytes += len(chunk.text)
        self.count += 1
        if self._sender and not self._announced:
            self._announced = True
            self._sender.mailbox.send(Output._offer, self)

    def _offer(self) -> None:
        if self.on_write:
            self.on_write()
        if self._sender and self.call is not None and self._chunks:
            self._sender.enqueue(self)

    def send_to(self, call: str | None) -> None:
        self.call = call
        if self._is_open:
            self._offer()

    def close(self, abandoned: bool = False) -> None:
        """The code of an abandoned attempt may go on, and is not disturbed."""
        self._late = self._late or ("dropped" if abandoned else "refused")
        if self._is_open:
            with self._lock:  # A write that has missed the end adds its chunk before this returns.
                pass

    async def flush(self) -> Refusal | None:
        if self._announced:
            self._emptied = asyncio.get_running_loop().create_future()
            try:
                await self._emptied
            except asyncio.CancelledError:
                self.settle(Refusal("stale", "the call was cancelled"))
                raise
        return self.refusal

    def take(self) -> Iterator[bytes]:
        """Removes chunks, and yields them as the batches of a request."""
        while self._chunks:
            with self._lock:
                if not self._chunks:
                    return
                first, texts, size = self._chunks[0], [], 0
                while self._chunks and size < CHUNK_BYTES:
                    if (self._chunks[0].stream, self._chunks[0].seq) != (first.stream, first.seq):
                        break
                    texts.append(self._chunks.popleft().text)
                    size += len(texts[-1]) + 1
                self._bytes -= size - len(texts)
            members = {"call": self.call, "offset": first.offset, "stream": first.stream}
            head = encode(members if first.seq is None else {**members, "seq": first.seq})
            yield b'%b,"values":[%b]}' % (head[:-1], b",".join(texts))

    def _refuse(self, refusal: Refusal) -> None:
        self.refusal, self._bytes = self.refusal or refusal, 0
        self._chunks.clear()

    def settle(self, refusal: Refusal | None) -> None:
        """The cluster has responded to what was taken."""
        with self._lock:
            if refusal:
                self._refuse(refusal)
            self._announced = more = bool(self._chunks)
        if more:
            self._offer()
        elif self._emptied and not self._emptied.done():
            self._emptied.set_result(None)


class Sender:
    def __init__(self, transport: Transport, worker: str, coder: Coder) -> None:
        self.coder = coder
        self.mailbox = Mailbox(asyncio.get_running_loop())
        self._transport = transport
        self._worker = worker
        self._waiting: dict[Output, None] = {}
        self._task: asyncio.Future[None] | None = None

    def enqueue(self, output: Output) -> None:
        self._waiting[output] = None
        if self._task is None or self._task.done():
            self._task = asyncio.ensure_future(self._send_all())

    async def _send_all(self) -> None:
        while self._waiting:
            outputs, owned = self._gather()
            refusals = await self._send([batch for _, batch in owned]) if owned else {}
            first = {owned[index][0]: refusals[index] for index in sorted(refusals, reverse=True)}
            for output in outputs:
                output.settle(first.get(output))

    def _gather(self) -> tuple[list[Output], list[tuple[Output, bytes]]]:
        """Returns the outputs that take part in the next request, and its batches with their owners."""
        outputs, owned, size = [], [], 0
        for output in list(self._waiting):
            del self._waiting[output]
            outputs.append(output)
            for batch in output.take():
                owned.append((output, batch))
                size += len(batch)
                if size >= REQUEST_BYTES or len(owned) == REQUEST_BATCHES:
                    return outputs, owned
        return outputs, owned

    def _post(self, body: bytes) -> Any:
        if self.coder.has_wrapped_hashes:
            message = parse_json(body)
            for batch in message["batches"]:
                batch["values"] = [self.coder.list_references(value) for value in batch["values"]]
            body = encode(message)
        return self._transport.request("POST", "/v1/workers/chunks", body)

    async def _send(self, batches: list[bytes]) -> dict[int, Refusal]:
        body = b'{"worker":%b,"batches":[%b]}' % (encode(self._worker), b",".join(batches))
        post = functools.partial(self._post, body)
        while True:
            try:
                refused = (await in_thread(post))["refused"]
                return {each["batch"]: Refusal(each["reason"], each["message"]) for each in refused}
            except UnavailableError:
                continue  # A worker outlasts any outage. The cluster skips the chunks that it has already.
            except Exception as error:
                return dict.fromkeys(range(len(batches)), Refusal("error", f"cannot write to a stream: {error}"))

"""Makes the calls of plain HTTP and of the Python SDK. clients.py describes the requests and replies."""

import asyncio
import http.client
import json
import os
import sys
import time
import traceback
import warnings
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from functools import partial
from itertools import islice
from pathlib import Path
from urllib.parse import quote

import clusterd
import kit

warnings.filterwarnings("ignore", ".*cannot be placed")  # Some rows run such jobs on purpose.
codec = None
if "BENCH_KEY" in os.environ:
    from encrypted import codec
client, async_client = clusterd.Client(codec=codec), clusterd.AsyncClient(codec=codec)
node = http.client.HTTPConnection(os.environ["BENCH_NODE"])
baseline = http.client.HTTPConnection("127.0.0.1", int(os.environ["BENCH_SQLITE_PORT"]))
runner = asyncio.Runner()
HEADERS = {"Authorization": f"Bearer {os.environ['BENCH_TOKEN']}"}


def exchange(connection: http.client.HTTPConnection, method: str, path: str, body: bytes) -> object:
    try:
        connection.request(method, path, body, HEADERS)
        response = connection.getresponse()
    except ConnectionError:  # The server has closed an idle connection.
        connection.close()
        connection.request(method, path, body, HEADERS)
        response = connection.getresponse()
    content = response.read()
    if response.status != 200:
        raise RuntimeError(content.decode())
    return json.loads(content) if response.headers.get_content_type() == "application/json" else content


def pages(path: str) -> list[object]:
    items, after = [], ""
    while True:
        page = exchange(node, "GET", path + after, b"")
        assert isinstance(page, dict)
        items += page["items"]
        if page["next"] is None or page.get("more") is False:
            return items
        after = f"{'&' if '?' in path else '?'}after={quote(str(page['next']))}"


def sdk(method: str, arguments: list[object], options: dict[str, int]) -> object:
    """Calls a method, reads the first `take` items of an iterator, and enters and leaves a lock or a lease."""
    take = options.pop("take", None)
    result = getattr(kit if method.startswith("kit.") else client, method.removeprefix("kit."))(*arguments, **options)
    if isinstance(result, Iterator):
        return list(islice(result, take))
    if isinstance(result, AbstractContextManager):
        with result:
            return "held"
    return result


async def async_sdk(method: str, arguments: list[object], options: dict[str, int]) -> object:
    """Does the same with the client for async programs."""
    take = options.pop("take", None)
    result = getattr(async_client, method)(*arguments, **options)
    if isinstance(result, AsyncIterator):
        items = []
        async for item in result:
            items.append(item)
            if len(items) == take:
                break
        return items
    if isinstance(result, AbstractAsyncContextManager):
        async with result:
            return "held"
    return await result


async def timed(call: Callable[[], Awaitable[object]]) -> tuple[float, object]:
    began = time.perf_counter()
    result = await call()
    return time.perf_counter() - began, result


def prepare(words: list[str]) -> Callable[[], object]:
    match words:
        case ["sqlite", statements, times]:
            return lambda: [exchange(baseline, "POST", "/", statements.encode()) for _ in range(int(times))]
        case ["http", "PAGES", path]:
            return partial(pages, path)
        case ["http", method, path, body] if body.startswith("<"):
            return lambda: exchange(node, method, path, Path(body[1:]).read_bytes())
        case ["http", method, path, *rest]:
            return partial(exchange, node, method, path, "".join(rest).encode())
        case _:
            return partial(sdk, *json.loads(words[1]))


def measure(words: list[str]) -> tuple[float, object]:
    """The time of an async call is taken inside the event loop, which an async program has running already."""
    if words[0] == "async":
        return runner.run(timed(partial(async_sdk, *json.loads(words[1]))))
    call = prepare(words)
    began = time.perf_counter()
    result = call()
    return time.perf_counter() - began, result


def serve(request: bytes) -> None:
    try:
        failed, (seconds, result) = 0, measure(request.decode().split("\x1f"))
    except Exception as error:
        failed, seconds, result = 1, 0, "".join(traceback.format_exception_only(error))
    output = result if isinstance(result, bytes) else str(result).encode()
    sys.stdout.buffer.write(f"{failed} {seconds} 0 0 {len(output)}\n".encode() + output)
    sys.stdout.buffer.flush()


received = b""
while part := os.read(0, 1 << 20):
    received += part
    if received.endswith(b"\0"):
        serve(received[:-1])
        received = b""

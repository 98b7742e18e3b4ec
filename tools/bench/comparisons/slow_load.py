"""The client of slow.sh: `slow_load.py URL SECONDS LOAD...` prints the median milliseconds of each load.

A load is `writes`, which is five writes of a key in a row, or the name of a workflow. The loads take turns of half a
second on one connection, so that a change in the machine's speed affects all alike, until each has run for SECONDS.
It uses a bare socket, because the time of an HTTP library would count five times in `writes`.
"""

import os
import re
import socket
import statistics
import sys
import time
from urllib.parse import urlsplit

TURNS_PER_SECOND = 2
LENGTH = re.compile(rb"\r\nContent-Length: (\d+)\r\n")


def requests_of(load: str, host: str) -> tuple[list[bytes], re.Pattern[bytes]]:
    """Returns the requests of one operation, and what each response must contain."""
    rest = (
        f" HTTP/1.1\r\nHost: {host}\r\nAuthorization: Bearer {os.environ['TOKEN']}\r\n"
        'Content-Type: application/json\r\nContent-Length: 7\r\n\r\n{"n":1}'
    )
    if load == "writes":
        return [f"PUT /v1/kv/floor{rest}".encode()] * 5, re.compile(rb'"version":')
    return [f"POST /v1/workflows/{load}/start?wait=30s{rest}".encode()], re.compile(rb'{"n": ?4}')


def exchange(connection: socket.socket, request: bytes, expected: re.Pattern[bytes]) -> None:
    connection.sendall(request)
    response = b""
    while part := connection.recv(65536):
        response += part
        head, end, body = response.partition(b"\r\n\r\n")
        length = LENGTH.search(head + end)
        if end and length and len(body) >= int(length[1]):
            break
    if not response.startswith(b"HTTP/1.1 200") or not expected.search(response):
        sys.exit(f"slow_load.py: unexpected response {response!r}")


def main(url: str, seconds: str, *loads: str) -> None:
    address = urlsplit(url)
    times: dict[str, list[float]] = {load: [] for load in loads}
    with socket.create_connection((address.hostname, address.port or 80), timeout=40) as connection:
        for load in loads * (int(seconds) * TURNS_PER_SECOND):
            requests, expected = requests_of(load, address.netloc)
            until = time.monotonic() + 1 / TURNS_PER_SECOND
            while (begun := time.monotonic()) < until:
                for request in requests:
                    exchange(connection, request, expected)
                times[load].append(time.monotonic() - begun)
    print(*(statistics.median(times[load]) * 1000 for load in loads))


main(*sys.argv[1:])

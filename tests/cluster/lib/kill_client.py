"""Runs a client through a relay to a node's Unix socket, and kills it when the node responds to its Nth request.

Usage: kill_client.py SOCKET N COMMAND...
A repeated request, such as a poll, counts once. Prints "killed", or "ended" if the client had fewer requests.
"""

import os
import selectors
import socket
import struct
import subprocess
import sys
import tempfile

HEADER = struct.Struct("<IHHIII")  # src/wire/frame.h
REQUEST, RESPONSE = 3, 4


def body_of(message: bytes) -> bytes:
    """Drops the numbers before the body, such as the timeout, which differ between two equal requests."""
    while message[0] in (8, 16, 24, 32, 40):
        message = message[1:].lstrip(bytes(range(128, 256)))[1:]
    return message


def relay(listener: socket.socket, target: str, number: int, client: "subprocess.Popen[bytes]") -> str:
    selector = selectors.DefaultSelector()
    selector.register(listener, selectors.EVENT_READ)
    seen = set()
    last = None
    while client.poll() is None:
        for key, _ in selector.select(0.05):
            if key.data is None:
                near, far = listener.accept()[0], socket.socket(socket.AF_UNIX)
                far.connect(target)
                selector.register(near, selectors.EVENT_READ, (near, far))
                selector.register(far, selectors.EVENT_READ, (far, near))
                continue
            source, sink = key.data
            try:
                header = source.recv(HEADER.size, socket.MSG_WAITALL)
                _, kind, _, stream, size, payload = HEADER.unpack(header)
                rest = source.recv(size + payload, socket.MSG_WAITALL) if size + payload else b""
                if kind == RESPONSE and (source, stream) == last:
                    client.kill()
                    return "killed"
                if kind == REQUEST and last is None:
                    seen.add(body_of(rest))
                    last = (sink, stream) if len(seen) == number else None
                sink.sendall(header + rest)
            except (struct.error, ConnectionError):
                selector.unregister(source)
    return "ended"


def main() -> None:
    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_UNIX) as listener:
        path = os.path.join(directory, "socket")
        listener.bind(path)
        listener.listen()
        command = [sys.argv[3], "--address", path, *sys.argv[4:]]
        with subprocess.Popen(command, stdout=sys.stderr, env={**os.environ, "TMPDIR": directory}) as client:
            print(relay(listener, sys.argv[1], int(sys.argv[2]), client))


main()

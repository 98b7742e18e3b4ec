"""A relay on loopback that records, and on request alters, the traffic of a test's own nodes.

    relay.py serve WORK NAME...   Relays TCP and UDP to the node in WORK/NAME, from the address in WORK/NAME.relay.
    relay.py replay FILE ADDRESS  Sends a recording again, and prints the number of bytes of the reply.
    relay.py stall FILE ADDRESS   Opens 1,000 connections that stall in a handshake taken from the recording, and
                                  prints how long it takes until the node has closed them all.

Recordings are in WORK/traffic, one file for each direction of a connection and one for each node's datagrams. The file
WORK/NAME.mode changes what is sent to the node: "alter" flips a bit after the handshake, "repeat" sends those bytes
twice, and "downgrade" breaks the first TLS record, so that the node replies in plain text.
"""

import itertools
import resource
import selectors
import socket
import sys
import threading
import time
from pathlib import Path
from typing import Callable

LOOPBACK = "127.0.0.1"
HANDSHAKE_WRITES = 2  # the ClientHello, and Finished with the hello frame
STALLED = 1000
numbers = itertools.count()


def spawn(function: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=function, args=arguments, daemon=True).start()


def address_of(text: str) -> tuple[str, int]:
    return LOOPBACK, int(text.split()[0].rpartition(":")[2])


def open_port() -> tuple[socket.socket, socket.socket]:
    while True:
        tcp = socket.create_server((LOOPBACK, 0))
        udp = socket.socket(type=socket.SOCK_DGRAM)
        try:
            udp.bind(tcp.getsockname())
            return tcp, udp
        except OSError:
            tcp.close()
            udp.close()


class Relay:
    def __init__(self, work: Path, name: str) -> None:
        self.work, self.name = work, name
        self.tcp, self.udp = open_port()
        spawn(self.accept)
        spawn(self.forward_datagrams)
        (work / f"{name}.relay").write_text(f"{LOOPBACK}:{self.tcp.getsockname()[1]}\n")

    def node(self) -> tuple[str, int]:
        return address_of((self.work / self.name / "endpoint").read_text())

    def record(self, suffix: str, data: bytes) -> None:
        with open(self.work / "traffic" / f"{self.name}.{suffix}", "ab") as file:
            file.write(data)

    def change(self, data: bytes, count: int) -> bytes:
        try:
            mode = (self.work / f"{self.name}.mode").read_text().strip()
        except FileNotFoundError:
            return data
        if mode == "downgrade" and count == 0 and data.startswith(b"\x16\x03") and data[5] == 1:
            return b"\0" + data[1:]
        if mode == "alter" and count >= HANDSHAKE_WRITES:
            return data[:-1] + bytes([data[-1] ^ 1])
        if mode == "repeat" and count >= HANDSHAKE_WRITES:
            return data + data
        return data

    def pump(self, source: socket.socket, sink: socket.socket, suffix: str) -> None:
        try:
            for count in itertools.count():
                data = source.recv(1 << 20)
                if not data:
                    break
                self.record(suffix, data)
                sink.sendall(self.change(data, count) if suffix.endswith(".in") else data)
        except OSError:
            pass  # a reset ends the connection like an end of file
        try:
            sink.shutdown(socket.SHUT_WR)
        except OSError:
            pass

    def accept(self) -> None:
        while True:
            client, _ = self.tcp.accept()
            try:
                node = socket.create_connection(self.node())
            except OSError:
                client.close()
                continue
            number = next(numbers)
            for source, sink, direction in ((client, node, "in"), (node, client, "out")):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                spawn(self.pump, source, sink, f"{number:05}.{direction}")

    def forward_datagrams(self) -> None:
        upstream: dict[tuple[str, int], socket.socket] = {}
        while True:
            data, sender = self.udp.recvfrom(65536)
            self.record("udp", data)
            if sender not in upstream:
                upstream[sender] = socket.socket(type=socket.SOCK_DGRAM)
                upstream[sender].bind((LOOPBACK, 0))
                spawn(self.return_datagrams, upstream[sender], sender)
            try:
                upstream[sender].sendto(data, self.node())
            except OSError:
                pass  # the node has not started yet

    def return_datagrams(self, upstream: socket.socket, sender: tuple[str, int]) -> None:
        while True:
            data = upstream.recv(65536)
            self.record("udp", data)
            self.udp.sendto(data, sender)


def replay(recording: bytes, address: tuple[str, int]) -> None:
    with socket.create_connection(address, timeout=20) as connection:
        connection.sendall(recording)
        connection.shutdown(socket.SHUT_WR)
        size = 0
        try:
            while data := connection.recv(65536):
                size += len(data)
        except ConnectionResetError:
            pass
    print(size)


def stall(recording: bytes, address: tuple[str, int]) -> None:
    """A tenth each send nothing and half a ClientHello. The others send all of it, which costs a key exchange."""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(2 * STALLED, hard), hard))
    hello = recording[: 5 + int.from_bytes(recording[3:5], "big")]
    selector = selectors.DefaultSelector()
    connections = [socket.create_connection(address) for _ in range(STALLED)]
    started = time.monotonic()
    for number, connection in enumerate(connections):
        try:
            connection.sendall({0: b"", 1: hello[: len(hello) // 2]}.get(number % 10, hello))
        except OSError:
            pass  # already closed to make room
        selector.register(connection, selectors.EVENT_READ)
    print(STALLED, "connections", flush=True)
    while selector.get_map():
        events = selector.select(60)
        if not events:
            sys.exit(f"{len(selector.get_map())} connections are still open")
        for key, _ in events:
            assert isinstance(key.fileobj, socket.socket)
            try:
                closed = not key.fileobj.recv(65536)
            except ConnectionResetError:
                closed = True
            if closed:
                selector.unregister(key.fileobj)
    print(round(time.monotonic() - started))


def main() -> None:
    command, path, *rest = sys.argv[1:]
    if command == "serve":
        (Path(path) / "traffic").mkdir(exist_ok=True)
        for name in rest:
            Relay(Path(path), name)
        threading.Event().wait()
    else:
        {"replay": replay, "stall": stall}[command](Path(path).read_bytes(), address_of(rest[0]))


if __name__ == "__main__":
    main()

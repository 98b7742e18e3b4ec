"""The DNS server's sockets and its answers without a quorum. tests/cluster/jobs/dns.sh checks the records with dig."""

import select
import socket
import struct
import unittest
from contextlib import suppress

from harness import SLOWNESS, Node, NodeTest, until

LOOPBACK = "7f000001.addr.clusterd"


def query(name: str, number: int = 1) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return struct.pack(">6H", number, 0, 1, 0, 0, 0) + labels + struct.pack(">BHH", 0, 1, 1)


def framed(message: bytes) -> bytes:
    return struct.pack(">H", len(message)) + message


def outcome(reply: bytes) -> tuple[int, int]:
    """Returns the status and the number of answers."""
    return reply[3] & 15, int.from_bytes(reply[6:8], "big")


def read_reply(connection: socket.socket) -> bytes:
    return connection.recv(int.from_bytes(connection.recv(2, socket.MSG_WAITALL), "big"), socket.MSG_WAITALL)


def port_of(node: Node) -> int:
    return int(node.line("dns-endpoint").rsplit(":", 1)[1])


def ask(host: str, port: int, name: str) -> tuple[int, int]:
    """A connected socket, like a resolver, accepts only a reply from the address that it asked."""
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.settimeout(30 * SLOWNESS)
        client.connect((host, port))
        client.send(query(name))
        return outcome(client.recv(512))


def has_ipv6() -> bool:
    with suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        return True
    return False


class Dns(NodeTest):
    def connect(self, port: int, data: bytes = b"", host: str = "127.0.0.1") -> socket.socket:
        connection = socket.create_connection((host, port), timeout=30 * SLOWNESS)
        self.addCleanup(connection.close)
        connection.sendall(data)
        return connection

    def test_every_kind_of_address(self) -> None:
        cases = {"127.0.0.9": ["127.0.0.9"], "localhost": ["localhost"]}
        if has_ipv6():
            cases["[::1]"] = ["::1"]
        if [name for _, name in socket.if_nameindex()] == ["lo"]:  # A wildcard must not open a port to a real network.
            cases["0.0.0.0"] = ["127.0.0.1", "127.0.0.9"]
            if has_ipv6():
                cases["[::]"] = ["::1", "127.0.0.9"]
            else:
                print("\nskipped: this machine has no IPv6", flush=True)
        for number, (listen, hosts) in enumerate(cases.items()):
            node = self.start(f"n{number}", "--dns", f"{listen}:0")
            port = port_of(node)
            for host in hosts:
                host = node.line("dns-endpoint").rsplit(":", 1)[0].strip("[]") if host == "localhost" else host
                self.assertEqual(ask(host, port, LOOPBACK), (0, 1), (listen, host))
                self.assertEqual(outcome(read_reply(self.connect(port, framed(query(LOOPBACK)), host))), (0, 1))

    def test_connections(self) -> None:
        node = self.start("tcp", "--dns", "127.0.0.1:0")
        node.await_ready()
        port = port_of(node)
        pipelined = self.connect(port, b"".join(framed(query("none.service.clusterd", n)) for n in range(30)))
        pipelined.shutdown(socket.SHUT_WR)
        self.assertEqual(sorted(read_reply(pipelined)[1] for _ in range(30)), list(range(30)))
        self.assertEqual(pipelined.recv(1), b"")
        self.assertEqual(outcome(read_reply(self.connect(port, framed(query(LOOPBACK)[:-3])))), (1, 0))
        self.assertEqual(self.connect(port, struct.pack(">H", 4097)).recv(1), b"")

        idle = [self.connect(port) for _ in range(128)]
        slow = self.connect(port, framed(query(LOOPBACK)))
        self.assertEqual(outcome(read_reply(slow)), (0, 1))
        self.assertTrue(select.select(idle[:1], [], [], 0)[0], "the oldest connection has made room")
        slow.send(struct.pack(">H", 4000))

        def send_a_byte_until_closed() -> bool:
            with suppress(OSError):
                slow.send(b"a")
            return bool(select.select([slow], [], [], 0.2)[0])

        until(send_a_byte_until_closed)
        self.assertEqual({connection.recv(1) for connection in idle}, {b""})

    def test_without_a_quorum(self) -> None:
        first = self.start("a", "--expect", "3", "--dns", "127.0.0.1:0")
        others = [self.start(name, "--expect", "3", "--join", first.line("endpoint")) for name in "bc"]
        first.await_ready()
        task = f'["sh", "-c", "while [ -d {self.root} ]; do sleep 1; done"]'
        first.post("/v1/jobs", f'job db {{ type = service nodes = "a" ports = ["sql"] exec = {task} }}')
        until(lambda: first.sql("SELECT 1 FROM endpoint"))
        for node in others:
            node.kill()
        until(lambda: first.get("/v1/cluster/info")["state"] == "inactive")
        self.assertEqual(ask("127.0.0.1", port_of(first), "db.service.clusterd"), (0, 1))
        self.assertEqual(ask("127.0.0.1", port_of(first), "other.service.clusterd"), (2, 0))
        first.kill()


if __name__ == "__main__":
    unittest.main()

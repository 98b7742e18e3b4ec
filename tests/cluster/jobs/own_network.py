"""The servers and clients of own_network.sh. The first argument names one of the functions."""

import concurrent.futures
import socket
import socketserver
import sys
import time


class LateEcho(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        request = self.rfile.read()
        time.sleep(0.1 * (len(request) % 8))
        self.wfile.write(request)


def echo_after_end(host: str, port: int) -> None:
    socketserver.ThreadingTCPServer.request_queue_size = 32
    socketserver.ThreadingTCPServer.allow_reuse_address = True
    socketserver.ThreadingTCPServer((host, port), LateEcho).serve_forever()


def half_close(host: str, port: int) -> None:
    def is_echoed(size: int) -> bool:
        request = bytes(i % 251 for i in range(size))
        with socket.create_connection((host, port), 15) as connection:
            connection.sendall(request)
            connection.shutdown(socket.SHUT_WR)
            return connection.makefile("rb").read() == request

    sizes = [*range(1, 16), 1_000_000]
    print(sum(concurrent.futures.ThreadPoolExecutor(len(sizes)).map(is_echoed, sizes)), "of", len(sizes))


def connect(host: str, port: int) -> None:
    try:
        socket.create_connection((host, port), 10).close()
        print("connected")
    except OSError as error:
        print(type(error).__name__)


def echo_datagrams(host: str, port: int) -> None:
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind((host, port))
    while True:
        server.sendto(*server.recvfrom(100))


def ask_datagram(host: str, port: int) -> None:
    """A connected socket takes a reply only from the address that it asked."""
    client = socket.socket(type=socket.SOCK_DGRAM)
    client.settimeout(1)
    client.bind((sys.argv[4] if len(sys.argv) > 4 else "0.0.0.0", 0))
    client.connect((host, port))
    client.send(b"datagram")
    try:
        print(client.recv(100).decode())
    except OSError as error:
        print(type(error).__name__)


globals()[sys.argv[1]](sys.argv[2], int(sys.argv[3]))

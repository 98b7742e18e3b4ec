"""Servers and clients for the tests of cluster networks. A client prints the answer, or the name of its error.

    serve PORT [HOST OTHER]   answers TCP and UDP with "ALLOCATION CLIENT", and then echoes the connection
    http PORT                 answers every request with its allocation
    name_server ADDRESS       answers every query, over UDP and TCP, with the address 192.0.2.7
    ask HOST PORT [COUNT]     prints the distinct answers
    ask_udp HOST PORT [FROM]  FROM is the client's own port
    bulk HOST PORT            sends 1 MB and gets it back
    segment HOST PORT         prints the size of the largest packets of a connection
    hold HOST PORT            echoes a line every 50 ms over one connection, and counts them in the file `echoes`
    idle HOST PORT            opens a connection, prints the answer, and then waits without sending until it ends
    load HOST PORT            sends requests until the file `enough` exists, and prints "FAILED of SENT"
    sink PORT                 accepts connections, and waits for the end of each
    knock HOST PORT LEAST     connects at least LEAST times and until the file `enough` exists; prints "FAILED of TRIED"
    ping HOST
    resolve NAME
    bind PORT
"""

import contextlib
import os
import socket
import struct
import sys
import threading
import time
import urllib.request
from typing import Callable

ALLOCATION = os.environ.get("CLUSTERD_ALLOCATION", "host")


def accept(host: str, port: int, handle: Callable[[socket.socket, str], None]) -> None:
    def run(connection: socket.socket, client: str) -> None:
        with connection:
            try:
                handle(connection, client)
            except OSError:
                pass

    listener = socket.create_server((host, port), backlog=512)
    while True:
        connection, client = listener.accept()
        threading.Thread(target=run, args=(connection, client[0]), daemon=True).start()


def answer_datagrams(host: str, port: int, answer: Callable[[bytes, str], bytes]) -> None:
    datagrams = socket.socket(type=socket.SOCK_DGRAM)
    datagrams.bind((host, port))

    def run() -> None:
        while True:
            question, client = datagrams.recvfrom(4096)
            datagrams.sendto(answer(question, client[0]), client)

    threading.Thread(target=run, daemon=True).start()


def serve(port: str, host: str = "0.0.0.0", other_port: str = "") -> None:
    def handle(connection: socket.socket, client: str) -> None:
        connection.sendall(f"{ALLOCATION} {client}\n".encode())
        while data := connection.recv(65536):
            connection.sendall(data)

    answer_datagrams(host, int(port), lambda _, client: f"{ALLOCATION} {client}".encode())
    if other_port:
        threading.Thread(target=accept, args=(host, int(other_port), handle), daemon=True).start()
    accept(host, int(port), handle)


def http(port: str) -> None:
    def handle(connection: socket.socket, _: str) -> None:
        connection.recv(65536)
        connection.sendall(f"HTTP/1.0 200 OK\r\n\r\n{ALLOCATION}".encode())

    accept("0.0.0.0", int(port), handle)


def name_server(host: str) -> None:
    def answer(query: bytes, _: str = "") -> bytes:
        question = query[12:query.index(b"\0", 12) + 5]
        record = bytes.fromhex("c00c 0001 0001 00000000 0004 c0000207") if question[-3] == 1 else b""
        return query[:2] + bytes([0x81, 0x80, 0, 1, 0, len(record) > 0, 0, 0, 0, 0]) + question + record

    def handle(connection: socket.socket, _: str) -> None:
        reply = answer(connection.recv(4096)[2:])
        connection.sendall(len(reply).to_bytes(2, "big") + reply)

    answer_datagrams(host, 53, answer)
    accept(host, 53, handle)


def connect(host: str, port: str) -> socket.socket:
    return socket.create_connection((host, int(port)), timeout=float(os.environ.get("PATIENCE", "10")))


def ask(host: str, port: str, count: str = "1") -> None:
    answers = set()
    for _ in range(int(count)):
        with connect(host, port) as connection:
            answers.add(connection.makefile().readline().strip())
    print("\n".join(sorted(answers)))


def ask_udp(host: str, port: str, own_port: str = "0") -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as datagrams:
        datagrams.settimeout(2)
        datagrams.bind(("0.0.0.0", int(own_port)))
        datagrams.connect((host, int(port)))
        datagrams.send(b"?")
        print(datagrams.recv(4096).decode())


def bulk(host: str, port: str) -> None:
    data = b"plain text " * 100000
    with connect(host, port) as connection:
        reader = connection.makefile("rb")
        reader.readline()
        threading.Thread(target=connection.sendall, args=(data,), daemon=True).start()
        print("intact" if reader.read(len(data)) == data else "damaged")


def segment(host: str, port: str) -> None:
    with connect(host, port) as connection:
        print(connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG) + 52)  # IP, TCP and timestamps


def hold(host: str, port: str) -> None:
    with connect(host, port) as connection, open("echoes", "w", buffering=1) as echoes:
        connection.settimeout(60)
        reader = connection.makefile("rb")
        reader.readline()
        while True:
            connection.sendall(b"line\n")
            echoes.write(reader.readline().decode())
            time.sleep(0.05)


def idle(host: str, port: str) -> None:
    with connect(host, port) as connection:
        connection.settimeout(300)
        reader = connection.makefile()
        print(reader.readline().strip(), flush=True)
        print(reader.readline() or "closed")


def load(host: str, port: str) -> None:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    failed = sent = 0
    while not os.path.exists("enough") and sent < 50000:
        sent += 1
        try:
            opener.open(f"http://{host}:{port}/", timeout=20).read()
        except OSError as error:
            failed += 1
            print(time.strftime("%T"), error, file=sys.stderr)
        time.sleep(0.01)
    print(failed, "of", sent)


def ping(host: str) -> None:
    with socket.socket(type=socket.SOCK_DGRAM, proto=socket.IPPROTO_ICMP) as echoes:
        echoes.settimeout(10)
        echoes.sendto(bytes([8, 0, 0, 0, 0, 0, 0, 0]), (host, 0))
        echoes.recv(4096)
        print("answered")


def resolve(name: str) -> None:
    print(" ".join(sorted({str(found[4][0]) for found in socket.getaddrinfo(name, None)})))


def bind(port: str) -> None:
    socket.create_server(("0.0.0.0", int(port))).close()
    print("bound")


def sink(port: str) -> None:
    listener = socket.create_server(("", int(port)), backlog=4096)
    while True:
        with listener.accept()[0] as connection, contextlib.suppress(OSError):
            connection.recv(1)


def knock(host: str, port: str, least: str) -> None:
    failed = tried = 0
    while tried < int(least) or not os.path.exists("enough"):
        with socket.socket() as client:
            client.settimeout(8)
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # It leaves no TIME_WAIT.
            failed += client.connect_ex((host, int(port))) != 0
        tried += 1
        time.sleep(0.0005)
    print(failed, "of", tried)


if __name__ == "__main__":
    try:
        globals()[sys.argv[1]](*sys.argv[2:])
    except OSError as failure:
        print(type(failure).__name__)
        sys.exit(1)

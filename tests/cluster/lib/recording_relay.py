"""Relays one loopback port from 127.0.0.2 to 127.0.0.1, and appends what passes to files.

    recording_relay.py PORT PREFIX

TCP goes to PREFIX.tcp. UDP goes to PREFIX.udp, one datagram per line in hexadecimal, and is delivered twice.
"""
import contextlib
import socket
import sys
import threading

PORT, PREFIX = int(sys.argv[1]), sys.argv[2]
FRONT, BACK = ("127.0.0.2", PORT), ("127.0.0.1", PORT)


def copy(source: socket.socket, target: socket.socket) -> None:
    with open(PREFIX + ".tcp", "ab", buffering=0) as record, contextlib.suppress(OSError):
        while data := source.recv(65536):
            record.write(data)
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def relay_datagrams(front: socket.socket) -> None:
    with open(PREFIX + ".udp", "a", buffering=1) as record:
        while True:
            data = front.recv(65536)
            record.write(data.hex() + "\n")
            front.sendto(data, BACK)
            front.sendto(data, BACK)


def main() -> None:
    datagrams = socket.socket(type=socket.SOCK_DGRAM)
    datagrams.bind(FRONT)
    listener = socket.create_server(FRONT)
    threading.Thread(target=relay_datagrams, args=(datagrams,), daemon=True).start()
    print("listening", flush=True)
    while True:
        client = listener.accept()[0]
        try:
            server = socket.create_connection(BACK)
        except OSError:
            client.close()
            continue
        for pair in (client, server), (server, client):
            threading.Thread(target=copy, args=pair, daemon=True).start()


main()

"""Relays TCP and UDP from 127.0.0.1 to the same port of 127.0.0.2, with a delay in each direction. Prints the port.

Usage: delay_relay.py MILLISECONDS
"""

import asyncio
import socket
import sys
from typing import Any

DELAY = int(sys.argv[1]) / 1000
FRONT, BACK = "127.0.0.1", "127.0.0.2"


async def pump(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    loop = asyncio.get_running_loop()

    def deliver(data: bytes) -> None:
        if not writer.is_closing():
            writer.write(data)

    try:
        while data := await reader.read(65536):
            loop.call_later(DELAY, deliver, data)
    except OSError:
        pass
    await asyncio.sleep(DELAY)
    writer.close()


async def relay_stream(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    await asyncio.sleep(2 * DELAY)  # the TCP handshake
    try:
        back_reader, back_writer = await asyncio.open_connection(BACK, writer.get_extra_info("sockname")[1])
    except OSError:
        writer.close()
        return
    await asyncio.gather(pump(reader, back_writer), pump(back_reader, writer))


def relay_datagrams(front: socket.socket) -> None:
    """Each sender gets a socket of its own towards the node, so that replies find their way back."""
    loop = asyncio.get_running_loop()
    backs: dict[Any, socket.socket] = {}

    def reply(sender: Any) -> None:
        loop.call_later(DELAY, front.sendto, backs[sender].recv(65536), sender)

    def forward() -> None:
        data, sender = front.recvfrom(65536)
        if sender not in backs:
            backs[sender] = socket.socket(type=socket.SOCK_DGRAM)
            backs[sender].bind((FRONT, 0))
            loop.add_reader(backs[sender], reply, sender)
        loop.call_later(DELAY, backs[sender].sendto, data, (BACK, front.getsockname()[1]))

    loop.add_reader(front, forward)


async def main() -> None:
    server = await asyncio.start_server(relay_stream, FRONT, 0)
    port = server.sockets[0].getsockname()[1]
    front = socket.socket(type=socket.SOCK_DGRAM)
    front.bind((FRONT, port))
    relay_datagrams(front)
    print(port, flush=True)
    await server.serve_forever()


asyncio.run(main())

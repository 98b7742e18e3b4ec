"""A network with latency, for kernels without netem.

    delay_packets.py MILLISECONDS DEVICE=ADDRESS...

Creates a TUN device for each IPv4 address. A packet that is sent through any of them arrives, after the delay, at the
device of its destination. The caller moves the devices into the hosts' namespaces.
"""

import collections
import contextlib
import fcntl
import os
import select
import socket
import struct
import sys
import time
from pathlib import Path

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
DESTINATION = slice(16, 20)  # in an IPv4 header


def create_device(name: str) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
    return device


def forward(devices: dict[bytes, int], delay: float) -> None:
    under_way: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        timeout = max(0, under_way[0][0] - time.monotonic()) if under_way else None
        for device in select.select(list(devices.values()), [], [], timeout)[0]:
            under_way.append((time.monotonic() + delay, os.read(device, 65536)))
        while under_way and under_way[0][0] <= time.monotonic():
            packet = under_way.popleft()[1]
            if packet[0] >> 4 == 4 and packet[DESTINATION] in devices:
                with contextlib.suppress(OSError):  # A device that is not up yet loses the packet.
                    os.write(devices[packet[DESTINATION]], packet)


if __name__ == "__main__":
    with contextlib.suppress(OSError):  # By default, the kernel may add 50 µs to each wait.
        Path("/proc/self/timerslack_ns").write_text("1")
    pairs = [argument.split("=") for argument in sys.argv[2:]]
    forward({socket.inet_aton(address): create_device(name) for name, address in pairs}, float(sys.argv[1]) / 1000)

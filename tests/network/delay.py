"""Copies Ethernet frames between two interfaces after a delay, for kernels without netem.

delay.py MILLISECONDS INTERFACE INTERFACE
"""
import collections
import select
import socket
import sys
import time

SOL_PACKET, PACKET_VNET_HDR, ETH_P_ALL = 263, 15, 3


def attach(interface):
    end = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    end.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)  # keeps offloaded checksums and segments intact
    end.bind((interface, ETH_P_ALL))
    return end


delay = int(sys.argv[1]) / 1000
ends = [attach(name) for name in sys.argv[2:]]
waiting = collections.deque()
print("ready", flush=True)
while True:
    for source in select.select(ends, [], [], max(0, waiting[0][0] - time.monotonic()) if waiting else None)[0]:
        frame, address = source.recvfrom(1 << 17)
        if address[2] != socket.PACKET_OUTGOING:
            waiting.append((time.monotonic() + delay, ends[source is ends[0]], frame))
    while waiting and waiting[0][0] <= time.monotonic():
        _, target, frame = waiting.popleft()
        target.send(frame)

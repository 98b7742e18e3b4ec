"""Keeps one WebSocket busy until a file exists. It prints "open", and then "intact", unless the connection is cut.

    websocket.py ADDRESS HOST PATH ROOT_CERTIFICATE STOP_FILE
"""

import os
import socket
import ssl
import sys
import time

FRAME = b"\x81\x81\0\0\0\0!"
address, host, path, root, stop_file = sys.argv[1:]
context = ssl.create_default_context(cafile=root)
with context.wrap_socket(socket.create_connection((address, 443), 60), server_hostname=host) as connection:
    connection.sendall(f"GET {path} HTTP/1.1\r\nHost: {host}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                       "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n".encode())
    reader = connection.makefile("rb")
    assert b" 101 " in reader.readline()
    while reader.readline().strip():
        pass
    print("open", flush=True)
    last = False
    while not last:
        last = os.path.exists(stop_file)
        connection.sendall(FRAME)
        assert reader.read(len(FRAME)) == FRAME
        time.sleep(0.1)
print("intact")

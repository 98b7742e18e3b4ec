"""Places orders at shop.localhost through each address until a file exists, and prints a line for each attempt.

    orders.py ROOT_CERTIFICATE STOP_FILE ADDRESS...

A line is "TIME ADDRESS ok ITEM ID RELEASE" or "TIME ADDRESS failed ITEM REASON". Each order has an item of its own,
and is repeated with the same idempotency key until it is acknowledged. ORDER_PAUSE is the time between attempts.
"""

import http.client
import os
import socket
import ssl
import sys
import threading
import time
import uuid
from contextlib import closing

HOST = "shop.localhost"
PAUSE_SECONDS = float(os.environ.get("ORDER_PAUSE", "0.5"))
root, stop_file, *addresses = sys.argv[1:]
context = ssl.create_default_context(cafile=root)


def attempt(address: str, item: str) -> tuple[bool, str]:
    try:
        with closing(http.client.HTTPConnection(HOST)) as connection:
            connection.sock = context.wrap_socket(socket.create_connection((address, 443), 5), server_hostname=HOST)
            connection.request("POST", "/orders", item, {"Idempotency-Key": item})
            response = connection.getresponse()
            body = " ".join(response.read().decode().split())
            return (True, body) if response.status == 200 else (False, f"{response.status} {body[:80]}")
    except (OSError, http.client.HTTPException) as error:
        return False, repr(error)


def place_orders(address: str) -> None:
    item = uuid.uuid4().hex
    while not os.path.exists(stop_file):
        is_done, text = attempt(address, item)
        os.write(1, f"{time.time():.3f} {address} {'ok' if is_done else 'failed'} {item} {text}\n".encode())
        if is_done:
            item = uuid.uuid4().hex
        time.sleep(PAUSE_SECONDS)


for each in addresses:
    threading.Thread(target=place_orders, args=[each]).start()

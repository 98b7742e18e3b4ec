"""Commits rows straight to the database of examples/stack, and tells the test of each one that was acknowledged.

    writer.py write           in a task with the image of the shop
    writer.py record FILE     in the test; appends lines "TIME ADDRESS ok ITEM", as orders.py does

The rows are large, so that a full disk matters at once. Nothing is cancelled, because that would report success for a
commit that waits for a standby. A connection that does not answer is given up with its process.
"""

import os
import signal
import socket
import sys
import time
import uuid

TEST = ("10.77.0.1", 9999)
ANSWER_SECONDS = 3
channel = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)


def write() -> None:
    from database import connect  # type: ignore[import-not-found]

    while True:
        if os.fork() != 0:
            os.wait()
            time.sleep(0.2)
            continue
        try:
            signal.alarm(ANSWER_SECONDS)
            connection = connect()
            connection.autocommit = True
            while True:
                signal.alarm(ANSWER_SECONDS)
                item = uuid.uuid4().hex
                connection.execute("INSERT INTO commits VALUES (%s, %s)", [item, os.urandom(1500)])
                channel.sendto(item.encode(), TEST)
                time.sleep(0.1)
        except Exception as error:
            print(error, flush=True)
        os._exit(1)


def record(path: str) -> None:
    channel.bind(TEST)
    with open(path, "a", buffering=1) as file:
        while True:
            item, (address, _) = channel.recvfrom(100)
            file.write(f"{time.time():.3f} {address} ok {item.decode()}\n")


if sys.argv[1] == "write":
    write()
else:
    record(sys.argv[2])

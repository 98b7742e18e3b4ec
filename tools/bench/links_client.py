"""The client of links.sh at one server: links_client.py SYSTEM NAME

It starts a write of 2,000 bytes every 0.1 s, whether or not the last has ended, and creates NAME.ready at the first
success. It prints the longest time without a success in the 30 s after the file `begun` has appeared.
"""
import base64
import http.client
import json
import os
import sys
import threading
import time
from pathlib import Path

SECONDS, TIMEOUT = 30, 2
system, name = sys.argv[1:]
successes: list[float] = []


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def write() -> None:
    value = encode(os.urandom(1500))
    port, method, path, body = {
        "clusterd": (9180, "PUT", f"/v1/kv/{name}", value),
        "etcd": (2379, "POST", "/v3/kv/put",
                 json.dumps({"key": encode(name.encode()), "value": encode(value.encode())})),
        "nomad": (4646, "PUT", f"/v1/var/{name}", json.dumps({"Items": {"value": value}})),
    }[system]
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)
    try:
        headers = {"Authorization": "Bearer " + Path(name, "token").read_text().strip()} if system == "clusterd" else {}
        connection.request(method, path, body, headers)
        if connection.getresponse().status < 300:
            successes.append(time.monotonic())
            Path(f"{name}.ready").touch()
    except (OSError, http.client.HTTPException):
        pass
    finally:
        connection.close()


begin = time.monotonic()
while (end := time.monotonic()) < begin + SECONDS:
    if not Path("begun").exists():
        begin = end
    threading.Thread(target=write, daemon=True).start()
    time.sleep(0.1)
times = [begin, *sorted(at for at in successes if begin < at < end), end]
longest = max(later - earlier for earlier, later in zip(times, times[1:]))
print(f"{'>' if end - times[-2] > TIMEOUT else ''}{longest:.1f}")

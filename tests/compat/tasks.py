"""A program that was written for release 0.5. tasks.js is the same in JavaScript, and stored_0.5_lib.sh drives both.

released/0.5 has instances of these functions, so they must never change. The worker `first` leaves them unfinished, and
`second` completes them. `begin` and `finish` are their clients. Values have SIZE bytes, and KEY encrypts them.
"""

import os
import sys
import time
from pathlib import Path

import clusterd

ROLE = sys.argv[1]
TEXT = "private " * (int(os.environ["SIZE"]) // 8)
DECADE = 3650 * 86400
FIRST_KEY = Path("idempotency-Py")
codec = None
if os.environ["KEY"]:
    from clusterd.encryption import Encryption

    codec = Encryption(os.environ["KEY"])
client = clusterd.Client(codec=codec)
worker = clusterd.Worker(client)


@worker.task("PyRepeat")
def echo(text: str) -> str:
    return text


@worker.task("PyCharge")
def charge() -> str:
    key = clusterd.current_call().idempotency_key
    if ROLE == "first":
        FIRST_KEY.write_text(key)
        time.sleep(3600)
    return key


@worker.workflow("PyCarry")
async def carry(ctx: clusterd.Context, text: str) -> list[str]:
    made = await ctx.run("make", lambda: ROLE + text)
    return [made, await ctx.signal("early", str), await ctx.signal("resume", str)]


if ROLE == "begin":
    assert client.run(echo, TEXT, key="done-Py") == TEXT
    client.start(echo, "early", key="debounced-Py", debounce=DECADE)
    client.start(charge, key="charge-Py")
    client.signal(client.start(carry, TEXT, key="carry-Py"), "early", TEXT)
elif ROLE == "finish":
    assert client.run(echo, TEXT, key="done-Py") == TEXT
    assert client.run(echo, "late", key="debounced-Py", debounce=0.001) == "late"
    assert client.run(charge, key="charge-Py") == FIRST_KEY.read_text()
    client.signal(client.start(carry, TEXT, key="carry-Py"), "resume", "now")
    assert client.run(carry, TEXT, key="carry-Py") == ["first" + TEXT, TEXT, "now"]
else:
    worker.run()

"""The worker program of the tests. It serves steps.flow."""

import asyncio
import os
import signal
import threading
import time
from pathlib import Path

import clusterd

client = clusterd.Client() if "RETURNED_FILE" in os.environ else None
worker = clusterd.Worker(client, concurrency=8)


def break_connections():
    """Creates a file when the client has found the leader again."""
    while client.transport.leader:
        client.transport.node.interrupt()
        time.sleep(0.05)
    while not client.transport.leader:
        time.sleep(0.005)
    Path(os.environ["RETURNED_FILE"]).touch()


signal.signal(signal.SIGUSR2, lambda *_: threading.Thread(target=break_connections, daemon=True).start())


@worker.process
def double(n):
    print('{"call": "printed by the function"')
    return 2 * n


@worker.process
async def flaky():
    attempt = clusterd.current_call().attempt
    if attempt < 2:
        raise ValueError("not yet")
    return attempt


@worker.process
def fatal():
    raise clusterd.NonRetryableError("no \0 way \ud800")


@worker.process
async def slow(ms):
    await asyncio.sleep(ms / 1000)
    call = clusterd.current_call()
    return f"{call.instance}/{call.ref}"


@worker.process
async def steady(ms):
    return await slow(ms)


@worker.process
def block(marker):
    Path(marker).write_text("started")
    if clusterd.current_call().cancelled.wait(30):
        Path(marker).write_text("cancelled")
    return "done"


@worker.process
def bad(kind):
    return {"nan": float("nan"), "nul": "\0", "huge": "x" * 40_000_000}[kind]


@worker.process
def upper(file):
    call = clusterd.current_call()
    result = call.directory / "upper.txt"
    result.write_text(call.input_file(file).read_text().upper())
    return call.output_file(result)


worker.run()

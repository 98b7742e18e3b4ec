"""The worker of test_disposable.py. It appends what happens to the file EVENTS, and OPTIONS has its arguments."""

import asyncio
import json
import os
import signal
import time

import clusterd
from clusterd.encryption import Encryption

kept = []


def note(*event):
    with open(os.environ["EVENTS"], "a") as file:
        file.write(json.dumps(event) + "\n")


def wait_for(gate):
    while gate and not os.path.exists(f"{os.environ['EVENTS']}.{gate}"):
        time.sleep(0.01)


class Hook(clusterd.Middleware):
    def failed(self, failure):
        note("failed", failure.name, failure.cause, failure.attempt, failure.will_retry, str(failure.error))


key = os.environ.get("KEY")
client = clusterd.Client(codec=Encryption(key) if key else None)
worker = clusterd.Worker(client, middleware=[Hook()], **json.loads(os.environ.get("OPTIONS", "{}")))


def work(name: str, gate: str = "", crash: bool = False, leak: int = 0) -> int:
    note("began", name)
    wait_for(gate)
    if crash:
        os.kill(os.getpid(), signal.SIGKILL)
    kept.append(b"x" * leak)
    return os.getpid()


worker.task("Work", retries=1, backoff=0.001)(work)
worker.task("Once", retries=0)(work)
worker.task("Hang", retries=0, timeout=0.2)(work)
worker.task("HangTwice", retries=1, timeout=0.2, backoff=2)(work)


@worker.workflow
async def runs(ctx, name: str, gate: str) -> int:
    return await ctx.run("work", work, name, gate, retries=1, backoff=0.001)


@worker.task(retries=0)
def parse(text: str) -> int:
    clusterd.current_call().logger.warning("parsing %s", text)
    return int(text)


@worker.task
async def stray(text: str) -> None:
    asyncio.get_running_loop().call_soon(int, text)
    await asyncio.sleep(0.01)


@worker.workflow
async def counts(ctx) -> int:
    ctx.log("got", number := await ctx.signal("number", int))
    return await ctx.run("parse", int, f"private-{number}", retries=0)


try:
    worker.run()
finally:
    note("returned")
    wait_for(os.environ.get("CLEAN_UP"))

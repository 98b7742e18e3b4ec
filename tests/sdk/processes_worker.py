"""The worker of test_processes.py. It appends what happens to the file EVENTS, and OPTIONS has its arguments."""

import asyncio
import contextlib
import ctypes
import decimal
import json
import logging
import multiprocessing
import os
import resource
import signal
import subprocess
import sys
import threading
import time

import clusterd
from clusterd.encryption import Encryption

resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
while os.path.exists(f"{os.environ['EVENTS']}.slow-import"):
    time.sleep(0.01)


def note(*event):
    with open(os.environ["EVENTS"], "a") as file:
        file.write(json.dumps(event) + "\n")


class Hook(clusterd.Middleware):
    def __init__(self):
        self.unpicklable = threading.Lock()

    def step(self, call):
        note("began", call.instance, os.getpid())
        return contextlib.nullcontext()

    def failed(self, failure):
        note("failed", failure.instance, failure.cause, type(failure.error).__name__, bool(failure.error.__traceback__))


client = clusterd.Client(codec=Encryption(os.environ["KEY"]) if "KEY" in os.environ else None)
worker = clusterd.Worker(client, middleware=[Hook()], **json.loads(os.environ["OPTIONS"]))


@worker.task(retries=0)
def work(gate: str = "") -> int:
    while gate and not os.path.exists(f"{os.environ['EVENTS']}.{gate}"):
        time.sleep(0.01)
    return os.getpid()


@worker.task(retries=0, timeout=5)
def short() -> str:
    return "done"


@worker.task(retries=0)
def set_timers() -> list:
    return [signal.setitimer(each, 600)[0] for each in (signal.ITIMER_REAL, signal.ITIMER_VIRTUAL, signal.ITIMER_PROF)]


@worker.task(retries=0)
def close_output() -> None:
    print("still open")
    sys.stdout.close()
    sys.stderr.close()
    raise KeyError("its own error")


def misbehave(how: str, seconds: int = 600, detach: bool = False) -> None:
    call = clusterd.current_call()
    logging.info("about to %s", how)
    descendant = subprocess.Popen(["sleep", str(seconds)], start_new_session=detach)
    note("has", call.instance, [os.getpid(), descendant.pid], str(call.directory))
    if how == "crash":
        ctypes.string_at(0)
    (ctypes.PyDLL(None) if how == "lock" else time).sleep(seconds)


worker.task("Misbehave", retries=0)(misbehave)
worker.task("Limited", retries=0, timeout=1)(misbehave)


@worker.task(retries=0)
def parse(text: str) -> int:
    with multiprocessing.Pool(1) as pool:
        return pool.apply(int, [text])


@worker.step
async def echo(text: str) -> list:
    await asyncio.sleep(0)
    clusterd.current_call().stream("out").write(text[:5])
    return [text, os.getpid(), decimal.getcontext().prec, client.start(work)]


@worker.workflow
async def both(ctx, text: str) -> list:
    return [await ctx.run("here", os.getpid), *await ctx.call(echo, text)]


def fork() -> int:
    process = multiprocessing.get_context("fork").Process(target=time.sleep, args=[600])
    process.start()
    return process.pid


@worker.workflow
async def leave_fork(ctx) -> int:
    return await ctx.run("fork", fork)


@worker.workflow
async def stuck(ctx) -> None:
    await ctx.run("stuck", time.sleep, 600, timeout=0.1, retries=0)


if __name__ == "__main__":
    decimal.getcontext().prec = 7
    worker.run()

"""Runs the async steps of all simulations and test nodes on one event loop, so that they can share connections.

The loop runs in another thread, because the test may be running one itself. Users that overlap get a loop each.
"""

import asyncio
import atexit
import concurrent.futures
import contextlib
import os
from typing import Any, Awaitable, Iterator

from ..step_loop import containing_exits

_Shared = tuple[concurrent.futures.Executor, asyncio.AbstractEventLoop]
_idle: dict[int, list[_Shared]] = {}  # By the id of the process.


@contextlib.contextmanager
def shared_loop() -> Iterator[_Shared]:
    idle = _idle.setdefault(os.getpid(), [])
    try:
        thread, loop = idle.pop()
    except IndexError:
        thread, loop = concurrent.futures.ThreadPoolExecutor(1), asyncio.new_event_loop()
        atexit.register(lambda: None if loop.is_running() else loop.close())
    try:
        yield thread, loop
    finally:
        idle.append((thread, loop))


def run_async(step: Awaitable[Any]) -> Any:
    exits: list[SystemExit] = []  # A loop that a test node has used would not stop for one.

    async def wait() -> Any:
        try:
            with containing_exits():
                return await step
        except SystemExit as error:
            exits.append(error)

    with shared_loop() as (thread, loop):
        task: asyncio.Task[object] = loop.create_task(wait())
        result = thread.submit(lambda: loop.run_until_complete(task)).result()
    if exits:
        raise exits[0]
    return result

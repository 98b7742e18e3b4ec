"""Runs the async steps of all simulations on one event loop, as a worker does, so that they can share connections.

The loop has its own thread, because the test may be running another. Simulations that overlap get a loop each.
"""

from __future__ import annotations

import asyncio
import atexit
import concurrent.futures
import os
from typing import Any, Awaitable

from ..step_loop import containing_exits

_idle: dict[int, list[tuple[concurrent.futures.Executor, asyncio.AbstractEventLoop]]] = {}  # By the id of the process.


def run_async(step: Awaitable[Any]) -> Any:
    async def wait() -> Any:
        with containing_exits():
            return await step

    idle = _idle.setdefault(os.getpid(), [])
    try:
        thread, loop = idle.pop()
    except IndexError:
        thread, loop = concurrent.futures.ThreadPoolExecutor(1), asyncio.new_event_loop()
        atexit.register(loop.close)
    try:
        task: asyncio.Task[object] = loop.create_task(wait())
        return thread.submit(lambda: loop.run_until_complete(task)).result()
    finally:
        idle.append((thread, loop))

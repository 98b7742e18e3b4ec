"""Names operations and source lines for the messages of a function that cannot continue."""

import asyncio
import sys
import traceback
from typing import Any, Iterable, Mapping

CLIENT_WRITE = ("the function writes through a client at {}, which every replay would repeat, so the request was not "
                "sent; move it into ctx.run, or use ctx.start or ctx.send")
DIRECT_CALL = ("the function calls the step {0} directly at {1}, which every replay would repeat, so the step did not "
               "run; use `await ctx.call({0}, ...)`")
OTHER_ARGUMENTS = ("; a replay must compute the same arguments, so use ctx.now, ctx.random and ctx.uuid, sort each "
                   "set, and read other data in a step; `workflow retry --force` accepts a recorded difference")


def line_of(frames: Iterable[Any]) -> str:
    """Names the innermost frame that belongs to the user's code."""
    for frame in reversed(list(frames)):
        if str(frame.f_globals.get("__package__")).partition(".")[0] not in (__package__, "asyncio", "contextlib"):
            return f"{frame.f_code.co_filename}:{frame.f_lineno}"
    return "an unknown line"


def calling_line() -> str:
    return line_of(reversed([frame for frame, _ in traceback.walk_stack(sys._getframe())]))


def label(operation: Mapping[str, Any]) -> str:
    op = "signals" if "batch_max" in operation else str(operation["op"])
    return op + ("" if operation["name"] == operation["op"] else f" \"{operation['name']}\"")


def waiting_line(task: asyncio.Task[Any] | None) -> str:
    frames = []
    coroutine: Any = task and task.get_coro()
    while getattr(coroutine, "cr_frame", None):
        frames.append(coroutine.cr_frame)
        coroutine = coroutine.cr_await
    return line_of(frames)

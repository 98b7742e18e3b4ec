"""Everything that the SDK knows about asyncio beyond its documentation. No other file may use such knowledge.

If a name is missing in some version of Python, a function here falls back to public interfaces or to a default, which
costs speed or a warning. `_set_running_loop` needs no fallback: asyncio exports it for other event loops.
"""

import asyncio
import contextlib
import contextvars
import inspect
import traceback
from types import FrameType
from typing import Any, Callable, Sequence

GATHER = ("_done_callback",)
RELAYS = (*GATHER, "_inner_done_callback", "_log_on_exception", "_on_completion")


def _find_running_loop() -> asyncio.AbstractEventLoop | None:
    with contextlib.suppress(RuntimeError):
        return asyncio.get_running_loop()
    return None


running_loop: Callable[[], asyncio.AbstractEventLoop | None]
running_loop = getattr(asyncio, "_get_running_loop", _find_running_loop)


def run_as(loop: Any, function: Callable[[], None]) -> None:
    """Calls `function` with `loop` as the running loop, even if another one is running in this thread."""
    outer = running_loop()
    task = asyncio.current_task(outer) if outer and hasattr(asyncio, "_leave_task") else None
    if task:
        asyncio._leave_task(task.get_loop(), task)
    asyncio._set_running_loop(loop)
    try:
        function()
    finally:
        asyncio._set_running_loop(outer)
        if task:
            asyncio._enter_task(task.get_loop(), task)


def catch_exits(loop: Any, handles: Callable[[SystemExit], bool]) -> None:
    """Calls `handles` in the context of a callback that has raised SystemExit. If it returns True, the loop goes on.

    It has no effect on the callbacks of `add_signal_handler`, or on a loop of another library.
    """
    def run_once() -> None:
        try:
            type(loop)._run_once(loop)
        except SystemExit as error:
            owners = (frame.f_locals.get("self") for frame, _ in traceback.walk_tb(error.__traceback__))
            handle = next((each for each in owners if isinstance(each, asyncio.Handle)), None)
            context = getattr(handle, "_context", contextvars.Context())
            if handle in getattr(loop, "_signal_handlers", {}).values() or not context.run(handles, error):
                raise

    if hasattr(type(loop), "_run_once"):
        vars(loop).setdefault("_run_once", run_once)


def silence_destruction(task: Any) -> None:
    task._log_destroy_pending = False


def has_unretrieved_exception(future: Any) -> bool:
    return getattr(future, "_log_traceback", False)


def peek_exception(future: Any) -> BaseException | None:
    """Returns the exception of a future without marking it as retrieved, or None."""
    return getattr(future, "_exception", None)


def may_be_awaited(future: Any) -> bool:
    return bool(getattr(future, "_callbacks", True))


def gathered(future: Any) -> Sequence[Any]:
    """Returns the futures that were given to the `gather` that made this one."""
    return getattr(future, "_children", ())


def gather_of(callback: Any) -> asyncio.Future[Any] | None:
    """Returns the future of the `gather` that has added this callback to a task, or None."""
    if getattr(callback, "__name__", None) in GATHER and callback.__module__ == "asyncio.tasks":
        return inspect.getclosurevars(callback).nonlocals.get("outer")
    return None


def is_relay(frame: FrameType, names: Sequence[str] = RELAYS) -> bool:
    """Whether this is gather, shield or wait, which only passes an outcome on to its own future."""
    return frame.f_code.co_name in names and frame.f_globals.get("__name__") == "asyncio.tasks"


def has_lost_wait(frame: FrameType) -> bool:
    """Whether this is a `wait` for the first of several futures, which removes its callbacks as it returns."""
    return is_relay(frame, ("_wait",)) and frame.f_locals.get("return_when") != asyncio.ALL_COMPLETED


def relayed_to(frame: FrameType) -> asyncio.Future[Any] | None:
    return frame.f_locals.get("outer")


def as_completed_argument(frame: FrameType | None) -> Any:
    """If `as_completed` is creating a task, returns what it was given."""
    while frame is not None and frame.f_globals.get("__name__") == "asyncio.tasks":
        if frame.f_code.co_name == "as_completed":
            return frame.f_locals.get("fs")
        frame = frame.f_back
    return None


def default_executor(loop: asyncio.AbstractEventLoop) -> Any:
    return getattr(loop, "_default_executor", None)


def is_made_by_asyncio(executor: object) -> bool:
    return getattr(executor, "_thread_name_prefix", None) == "asyncio"

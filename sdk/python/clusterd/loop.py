"""The deterministic event loop on which a workflow function runs.

It has no clock, sockets or threads. It runs callbacks in the order in which they were scheduled until none is left, and
its timers are operations of the workflow. asyncio's tasks, gather, wait_for, TaskGroup, locks and queues work on it
unchanged, and do the same on every replay.
"""

from __future__ import annotations

import asyncio
import collections
import contextlib
import contextvars
import itertools
import math
import sys
import weakref
from types import FrameType
from typing import TYPE_CHECKING, Any, Callable, NoReturn, TypeVar

from .errors import NondeterminismError

T = TypeVar("T")

DROP_ROUNDS = 20
CONTEXT_DEPTH = 20
HANDLED = "_clusterd_handled"
RELAYS = ("_done_callback", "_inner_done_callback", "_log_on_exception", "_on_completion")

_ends = itertools.count()


def in_workflow() -> bool:
    return isinstance(asyncio.events._get_running_loop(), Loop)


def note_handling() -> None:
    """Marks the exception whose `except` or `finally` block is starting work, which counts as compensating for it."""
    error = sys.exc_info()[1]
    if error is not None:
        error.__dict__[HANDLED] = True


def in_cleanup() -> bool:
    """Whether the running code handles a cancellation, or belongs to a task that such code has started."""
    error = sys.exc_info()[1]
    for _ in range(CONTEXT_DEPTH):
        if error is None or isinstance(error, (asyncio.CancelledError, asyncio.TimeoutError)):
            break
        error = error.__context__
    return isinstance(error, asyncio.CancelledError) or getattr(asyncio.current_task(), "cleans_up", False)


def handles_failure() -> bool:
    """Whether the running code handles an error other than a timeout, or belongs to a task that such code started."""
    error = sys.exc_info()[1]
    if error is None:
        return getattr(asyncio.current_task(), "handles_failure", False)
    return not isinstance(error, (TimeoutError, asyncio.TimeoutError))


def end_of(future: Any) -> float:
    """Orders futures by when they ended."""
    if not asyncio.Future.done(future):
        return math.inf
    children = getattr(future, "_children", None)  # Those of a gather.
    return max(map(end_of, children)) if children else getattr(future, "_end", math.inf)


def is_gather(frame: FrameType) -> bool:
    return frame.f_code.co_name == "_done_callback" and frame.f_globals.get("__name__") == "asyncio.tasks"


def pass_on(future: Any, outer: asyncio.Future[Any] | None) -> BaseException | None:
    """Returns the exception of a future, which counts as noticed only when that of `outer` does."""
    error: BaseException | None = future._exception
    if error is None or not isinstance(future, _Watched):
        return asyncio.Future.exception(future)
    if outer is not None and not outer.done():
        future.outers += (outer,)
    return error


def is_unnoticed(future: Any) -> bool:
    """asyncio clears `_log_traceback` when somebody retrieves the exception."""
    return bool(future._log_traceback) and all(map(is_unnoticed, getattr(future, "outers", ())))


class _Watched(asyncio.Future[T]):
    """Keeps gather, shield, wait and a late `cancel` from marking an exception as retrieved."""

    outers: tuple[asyncio.Future[Any], ...] = ()

    def exception(self) -> BaseException | None:
        caller = sys._getframe(1)
        if caller.f_code.co_name in RELAYS and caller.f_globals.get("__name__") == "asyncio.tasks":
            return pass_on(self, caller.f_locals.get("outer"))
        return super().exception()

    def cancel(self, msg: Any = None) -> bool:
        return not asyncio.Future.done(self) and super().cancel(msg)


class Future(_Watched[T]):
    """asyncio keeps futures in sets. Hashing by age instead of address makes their order repeatable."""

    def __init__(self, loop: Loop) -> None:
        self._age = loop.next_age()
        super().__init__(loop=loop)

    def __hash__(self) -> int:
        return self._age

    def set_result(self, result: T) -> None:
        super().set_result(result)
        self._end = next(_ends)

    def set_exception(self, exception: Any) -> None:
        super().set_exception(exception)
        self._end = next(_ends)


class Task(_Watched[T], asyncio.Task[T]):
    cleans_up = False
    handles_failure = False
    signal: str | None = None  # The name of the last signal that it has received.
    _end = math.inf

    def __init__(self, coroutine: Any, loop: Loop, **options: Any) -> None:
        self._age = loop.next_age()
        super().__init__(coroutine, loop=loop, **options)
        self._log_destroy_pending = False

    def __hash__(self) -> int:
        return self._age


def _not_durable(what: str) -> Callable[..., NoReturn]:
    def refuse(*_: Any, **__: Any) -> NoReturn:
        raise NondeterminismError(
            f"a workflow function cannot use {what}, because a replay could not repeat it; do this inside ctx.run"
        )

    return refuse


async def _await(future: asyncio.Future[T]) -> T:
    return await future


async def _close(generator: Any) -> None:
    with contextlib.suppress(RuntimeError):  # It yields again.
        await generator.aclose()


if TYPE_CHECKING:
    _Base = Any  # The abstract methods that are missing here raise NotImplementedError.
else:
    _Base = asyncio.AbstractEventLoop


class Loop(_Base):  # type: ignore[misc]
    """`start_timer` gets a number of seconds, and returns a future for their end.

    asyncio keeps the tasks of all loops in one set, so `seed`, the first hash, should differ between instances.
    """

    run_in_executor = call_soon_threadsafe = _not_durable("threads")
    getaddrinfo = getnameinfo = create_connection = create_unix_connection = _not_durable("the network")
    create_server = create_datagram_endpoint = sock_connect = sock_recv = sock_sendall = _not_durable("the network")
    add_reader = add_writer = add_signal_handler = _not_durable("files or signals")
    subprocess_exec = subprocess_shell = _not_durable("child processes")

    def __init__(self, start_timer: Callable[[float], asyncio.Future[Any]], seed: int) -> None:
        self.seconds = 0.0
        self.halted = False
        self.errors: list[dict[str, Any]] = []
        self._start_timer = start_timer
        self._age = seed
        self._ready: collections.deque[asyncio.Handle] = collections.deque()
        self._timers: dict[int, asyncio.Future[Any]] = {}
        self._tasks: dict[asyncio.Task[Any], None] = {}
        self._failed: list[Task[Any]] = []
        # Holding them keeps the garbage collector from closing one at a time that a replay could not repeat.
        self._generators: dict[Any, asyncio.Task[Any] | None] = {}
        self._ordered: weakref.WeakKeyDictionary[Any, asyncio.Task[Any]] | None = None

    def next_age(self) -> int:
        self._age += 1
        return self._age

    def run_until_idle(self) -> None:
        """May be called while another loop is running in this thread."""
        outer = asyncio.events._get_running_loop()
        outer_task = asyncio.current_task(outer) if outer else None
        if outer_task:
            asyncio.tasks._leave_task(outer_task.get_loop(), outer_task)
        asyncio.events._set_running_loop(self)
        hooks = sys.get_asyncgen_hooks()
        sys.set_asyncgen_hooks(self._add_generator, lambda _: None)
        try:
            while self._ready and not self.halted:
                handle = self._ready.popleft()
                if not handle.cancelled():
                    handle._run()
        finally:
            sys.set_asyncgen_hooks(*hooks)
            asyncio.events._set_running_loop(outer)
            if outer_task:
                asyncio.tasks._enter_task(outer_task.get_loop(), outer_task)

    def _add_generator(self, generator: Any) -> None:
        count = len(self._generators)
        if count & (count - 1) == 0:
            self._generators = {each: task for each, task in self._generators.items() if each.ag_frame}
        self._generators[generator] = asyncio.current_task(self)

    def abandoned_generators(self) -> list[Any]:
        """Returns the unfinished async generators of this task and of those that have ended, oldest first."""
        return [
            each for each, task in self._generators.items()
            if each.ag_frame and each.ag_await is None and (not task or task.done() or task is asyncio.current_task())
        ]

    def has_tasks(self) -> bool:
        return any(not task.done() for task in self._tasks) or any(each.ag_frame for each in self._generators)

    def unwind(self) -> None:
        """Ends the tasks by cancelling them, so that the garbage collector finds no suspended coroutine."""
        for _ in range(DROP_ROUNDS):
            while self._generators and not self._tasks:
                self._new_task(_close(self._generators.popitem()[0]))
                self.run_until_idle()
            if not self._tasks:
                break
            for task in list(self._tasks):
                task.cancel()
            self.run_until_idle()

    def time(self) -> float:
        return self.seconds

    def call_soon(
        self, callback: Callable[..., Any], *args: Any, context: contextvars.Context | None = None
    ) -> asyncio.Handle:
        handle = asyncio.Handle(callback, args, self, context)
        self._ready.append(handle)
        return handle

    def call_later(
        self, delay: float, callback: Callable[..., Any], *args: Any, context: contextvars.Context | None = None
    ) -> asyncio.TimerHandle:
        handle = asyncio.TimerHandle(self.seconds + delay, callback, args, self, context)
        if delay == float("inf"):
            return handle

        def fire(timer: asyncio.Future[Any]) -> None:
            self._timers.pop(id(handle), None)
            if not timer.cancelled() and not handle.cancelled():
                handle._run()

        self._timers[id(handle)] = timer = self._start_timer(max(delay, 0))
        timer.add_done_callback(fire)
        return handle

    def call_at(
        self, when: float, callback: Callable[..., Any], *args: Any, context: contextvars.Context | None = None
    ) -> asyncio.TimerHandle:
        return self.call_later(when - self.seconds, callback, *args, context=context)

    def _timer_handle_cancelled(self, handle: asyncio.TimerHandle) -> None:
        timer = self._timers.pop(id(handle), None)
        if timer is not None:
            timer.cancel()

    def create_future(self) -> asyncio.Future[Any]:
        return Future(self)

    def create_task(self, coroutine: Any, **options: Any) -> asyncio.Task[Any]:
        given = _as_completed_argument(sys._getframe(1))
        if given is None:
            return self._new_task(coroutine, **options)
        # as_completed starts its coroutines in the order of their addresses. Start them in the caller's order instead.
        if not isinstance(given, (list, tuple)):
            raise NondeterminismError("in a workflow function, give asyncio.as_completed a list, whose order is fixed")
        if self._ordered is None or coroutine not in self._ordered:
            self._ordered = weakref.WeakKeyDictionary(
                {item: self._new_task(item) for item in dict.fromkeys(given) if not asyncio.isfuture(item)}
            )
        return self._ordered.pop(coroutine)

    def _new_task(self, coroutine: Any, **options: Any) -> asyncio.Task[Any]:
        options = {name: value for name, value in options.items() if value is not None and name != "eager_start"}
        task: Task[Any] = Task(_await(coroutine) if asyncio.isfuture(coroutine) else coroutine, self, **options)
        if asyncio.isfuture(coroutine):  # An operation. Cancelling the task must reach it even before the task starts.
            task.add_done_callback(lambda _: coroutine.cancel())
        note_handling()
        task.cleans_up = in_workflow() and in_cleanup()
        task.handles_failure = in_workflow() and handles_failure()
        self._tasks[task] = None
        task.add_done_callback(self._forget)
        return task

    def _forget(self, task: Task[Any]) -> None:
        del self._tasks[task]
        task._end = next(_ends)
        if task._log_traceback:
            self._failed.append(task)

    def unnoticed_errors(self) -> list[BaseException]:
        """Returns the exceptions of the tasks that have failed since the last call, and that nobody has awaited."""
        failed, self._failed = self._failed, []
        last = [task for task in self._tasks if task.done()] if self.halted else []  # Their callbacks have not run.
        return [error for task in (*failed, *last) if is_unnoticed(task) and (error := task.exception())]

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """The garbage collector reports exceptions that nobody retrieved, at any time, so those must have no effect."""
        if "handle" in context:
            self.errors.append(context)

    def get_debug(self) -> bool:
        return False

    def get_task_factory(self) -> None:
        return None

    def is_running(self) -> bool:
        return True

    def is_closed(self) -> bool:
        return False


def _as_completed_argument(frame: FrameType | None) -> Any:
    while frame is not None and frame.f_globals.get("__name__") == "asyncio.tasks":
        if frame.f_code.co_name == "as_completed":
            return frame.f_locals["fs"]
        frame = frame.f_back
    return None

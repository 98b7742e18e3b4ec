"""The deterministic event loop on which a workflow function runs.

It has no clock, sockets or threads. It runs callbacks in the order in which they were scheduled until none is left, and
its timers are operations of the workflow. asyncio's tasks, gather, wait_for, TaskGroup, locks and queues work on it
unchanged, and do the same on every replay.
"""

import asyncio
import contextlib
import contextvars
import itertools
import math
import sys
import weakref
from typing import Any, Callable, Generator, Iterable, NoReturn, Protocol, cast

from . import asyncio_private
from .errors import NondeterminismError, StepError, WorkflowError
from .logs import warn
from .worker_loop import BareLoop, Handle

DROP_ROUNDS = 20
CONTEXT_DEPTH = 20
PRUNE_AT_LEAST = 16
READING_POSTS = ("/v1/sql", "/v1/finished/")
HANDLED = "_clusterd_handled"

_ends = itertools.count()


def in_workflow() -> bool:
    return isinstance(asyncio_private.running_loop(), Loop)


def note_request(method: str, path: str) -> None:
    """Precedes each request of a client. Raises NondeterminismError if a workflow function must not send it."""
    if isinstance(loop := asyncio_private.running_loop(), Loop):
        loop.owner.note_request(method not in ("GET", "HEAD") and not path.startswith(READING_POSTS))


def note_direct_call(step: str) -> None:
    """Precedes each call of a step's function. Raises NondeterminismError if a workflow function makes it."""
    if isinstance(loop := asyncio_private.running_loop(), Loop):
        loop.owner.note_direct_call(step)


def nondeterminism(message: str) -> NondeterminismError:
    """Returns the error to raise. It is logged as well, because a library may catch every exception."""
    warn(message)
    return NondeterminismError(message)


def handled_error(loop: Loop) -> BaseException | None:
    """The exception whose `except` or `finally` block is running, or has started the running task."""
    return sys.exc_info()[1] or getattr(asyncio.current_task(loop), "handled_error", None)


def note_handling(loop: Loop, ref: int) -> None:
    """Notes an operation in each exception that is being handled."""
    error = handled_error(loop)
    for _ in range(CONTEXT_DEPTH):
        if error is None:
            break
        error.__dict__.setdefault(HANDLED, []).append(ref)
        error = error.__context__


def handling(loop: Loop) -> tuple[bool, bool]:
    """Whether the running code handles a cancellation, and whether it handles an error other than a timeout.

    A task inherits both from the code that has started it.
    """
    error, task = sys.exc_info()[1], asyncio.current_task(loop)
    cleans_up, handles_failure = getattr(task, "handling", (False, False))
    if error is not None:
        handles_failure = not isinstance(error, TimeoutError)
        for _ in range(CONTEXT_DEPTH):
            if error is None or isinstance(error, (asyncio.CancelledError, TimeoutError)):
                break
            error = error.__context__
        cleans_up = cleans_up or isinstance(error, asyncio.CancelledError)
    return cleans_up, handles_failure


def is_in_loser(task: asyncio.Task[Any] | None) -> bool:
    """Whether this task, or an unfinished one that has started it, was cancelled or has lost a race."""
    while isinstance(task, Task) and (task.done() or not task.dismissed):
        task = task.parent
    return task is not None


def end_of(future: Any) -> float:
    """Orders futures by when they ended."""
    if not asyncio.Future.done(future):
        return math.inf
    return max(map(end_of, asyncio_private.gathered(future)), default=getattr(future, "_end", math.inf))


def _has_failed(future: Any) -> bool:
    """A cancelled gather has an exception too, which does not count."""
    return isinstance(asyncio_private.peek_exception(future), Exception)


def pass_on(future: Any, outer: asyncio.Future[Any] | None) -> BaseException | None:
    """Returns the exception of a future, which counts as noticed only when that of `outer` does."""
    error = asyncio_private.peek_exception(future)
    if error is None or not isinstance(future, Future):
        return asyncio.Future.exception(future)
    # A gather drops the errors after its first. That hides nothing if the history shows them.
    is_recorded = isinstance(error, (StepError, WorkflowError))
    if outer is not None and (not outer.done() or (is_recorded and _has_failed(outer))):
        future.outers += (outer,)
    elif outer is not None and _has_failed(outer):
        future.dismissed = True
    return error


def is_unnoticed(future: Any) -> bool:
    return asyncio_private.has_unretrieved_exception(future) and all(map(is_unnoticed, getattr(future, "outers", ())))


def _is_unseen(future: Any) -> bool:
    """Like `is_unnoticed`, but the function must also still want the outcome."""
    is_wanted = asyncio_private.has_unretrieved_exception(future) and not getattr(future, "dismissed", False)
    return is_wanted and all(map(_is_unseen, getattr(future, "outers", ())))


def dismiss(losers: Iterable[Any]) -> None:
    for each in losers:
        each.dismissed = True


class Future[T](asyncio.Future[T]):
    """Keeps gather, shield, wait and a late `cancel` from marking an exception as retrieved.

    asyncio keeps futures in sets. Hashing by age instead of address makes their order repeatable.
    """

    outers: tuple[asyncio.Future[Any], ...] = ()
    dismissed = False  # It was cancelled or has lost a race, so its error does not fail the instance.
    _age: int
    _end = math.inf

    def __init__(self, *coroutine: Any, loop: Loop, **options: Any) -> None:
        self._age = next(loop.ages)
        super().__init__(*coroutine, loop=loop, **options)

    def __hash__(self) -> int:
        return self._age

    def exception(self) -> BaseException | None:
        caller = sys._getframe(1)
        if asyncio_private.is_relay(caller):
            return pass_on(self, asyncio_private.relayed_to(caller))
        return super().exception()

    def cancel(self, msg: Any = None) -> bool:
        self.dismissed = True
        return not asyncio.Future.done(self) and super().cancel(msg)

    def remove_done_callback(self, callback: Any, /) -> int:
        if not asyncio.Future.done(self) and asyncio_private.has_lost_wait(sys._getframe(1)):
            self.dismissed = True
        return super().remove_done_callback(callback)

    def set_result(self, result: T) -> None:
        super().set_result(result)
        self._end = next(_ends)

    def set_exception(self, exception: Any) -> None:
        super().set_exception(exception)
        self._end = next(_ends)


class Task[T](Future[T], asyncio.Task[T]):
    handling = False, False
    handled_error: BaseException | None = None
    parent: asyncio.Task[Any] | None = None  # The task that has started it.
    gather_callback: Any = None

    def has_value(self) -> bool:
        has_returned = self.done() and not self.cancelled() and not asyncio_private.peek_exception(self)
        return has_returned and super().result() is not None

    def result(self) -> T:
        cast(Loop, self.get_loop()).carriers.pop(self, None)
        return super().result()

    def __await__(self) -> Generator[Any, None, T]:
        yield from super().__await__()
        return self.result()

    def add_done_callback(self, callback: Any, /, **options: Any) -> None:
        if getattr(callback, "__name__", None) in asyncio_private.GATHER:
            self.gather_callback = callback
        super().add_done_callback(callback, **options)


def _not_durable(what: str) -> Callable[..., NoReturn]:
    def refuse(*_: Any, **__: Any) -> NoReturn:
        raise nondeterminism(
            f"a workflow function cannot use {what}, because a replay could not repeat it; do this inside ctx.run"
        )

    return refuse


def _ignore(_: object) -> None:
    pass


async def _await[T](future: asyncio.Future[T]) -> T:
    return await future


async def _close(generator: Any) -> None:
    with contextlib.suppress(RuntimeError):  # It yields again.
        await generator.aclose()


class Owner(Protocol):
    ended: bool
    seq: int

    def changed(self, name: str) -> bool:
        ...

    def note_request(self, writes: bool) -> None:
        ...

    def note_direct_call(self, step: str) -> None:
        ...

    def start_timer(self, seconds: float) -> asyncio.Future[Any]:
        ...


class Loop(BareLoop):
    """asyncio keeps the tasks of all loops in one set, so `seed`, the first hash, should differ between instances."""

    run_in_executor = call_soon_threadsafe = _not_durable("threads")
    getaddrinfo = getnameinfo = create_connection = create_unix_connection = _not_durable("the network")
    create_server = create_datagram_endpoint = sock_connect = sock_recv = sock_sendall = _not_durable("the network")
    add_reader = add_writer = add_signal_handler = _not_durable("files or signals")
    subprocess_exec = subprocess_shell = _not_durable("child processes")

    def __init__(self, owner: Owner, seed: int) -> None:
        super().__init__()
        self.seconds = 0.0
        self.ages = itertools.count(seed + 1)
        self.error: BaseException | None = None  # The first that a callback has raised.
        self.owner = owner
        self._tasks: dict[asyncio.Task[Any], None] = {}
        # The tasks whose unread result may be all that is left of a signal, with the ref and position of its outcome.
        self.carriers: dict[Task[Any], tuple[int, int]] = {}
        self._failed: list[asyncio.Task[Any]] = []
        self._failures: list[asyncio.Future[Any]] = []  # The operations and tasks whose errors may be unseen.
        self._prune_at = PRUNE_AT_LEAST
        # The failed tasks of each awaited gather(..., return_exceptions=True) that still waits for others.
        self._collected: dict[asyncio.Future[Any], list[asyncio.Task[Any]]] = {}
        # Holding them keeps the garbage collector from closing one at a time that a replay could not repeat.
        self._generators: dict[Any, asyncio.Task[Any] | None] = {}
        self._ordered: weakref.WeakKeyDictionary[Any, asyncio.Task[Any]] | None = None

    def run_until_idle(self) -> None:
        """May be called while another loop is running in this thread."""
        hooks = sys.get_asyncgen_hooks()  # They belong to this thread.
        sys.set_asyncgen_hooks(self._add_generator, _ignore)
        try:
            asyncio_private.run_as(self, self._run_ready)
        finally:
            sys.set_asyncgen_hooks(*hooks)

    def _add_generator(self, generator: Any) -> None:
        count = len(self._generators)
        if count & (count - 1) == 0:
            self._generators = {each: task for each, task in self._generators.items() if each.ag_frame}
        self._generators[generator] = asyncio.current_task(self)

    def abandoned_generators(self) -> list[Any]:
        """Returns the unfinished async generators of this task and of those that have ended, oldest first."""
        if not self._generators:
            return []
        return [
            each for each, task in self._generators.items()
            if each.ag_frame and each.ag_await is None and (not task or task.done() or task is asyncio.current_task())
        ]

    def close_if_finished(self) -> bool:
        """Unless something must be unwound, breaks the reference cycles, which saves garbage collections."""
        if not all(map(Task.done, self._tasks)) or any(each.ag_frame for each in self._generators):
            return False
        self._tasks.clear()
        self._failures.clear()
        self.carriers.clear()
        self._ready.clear()
        return True

    def unwind(self) -> None:
        """Ends the tasks by cancelling them, so that the garbage collector finds no suspended coroutine."""
        for _ in range(DROP_ROUNDS):
            while self._generators and not self._tasks:
                self.start(_close(self._generators.popitem()[0]))
                self.run_until_idle()
            if not self._tasks:
                break
            for task in list(self._tasks):
                task.cancel()
            self.run_until_idle()

    def time(self) -> float:
        return self.seconds

    def call_later(
        self, delay: float, callback: Callable[..., Any], *args: Any, context: contextvars.Context | None = None
    ) -> Handle:
        context = contextvars.copy_context() if context is None else context
        handle = Handle(callback, args, context, self.seconds + delay)
        if delay != math.inf:
            timer = self.owner.start_timer(max(delay, 0))
            timer.add_done_callback(lambda _: None if timer.cancelled() else self._ready.appendleft(handle))
            handle.on_cancel = lambda _: timer.cancel()
        return handle

    def call_at(
        self, when: float, callback: Callable[..., Any], *args: Any, context: contextvars.Context | None = None
    ) -> Handle:
        return self.call_later(when - self.seconds, callback, *args, context=context)

    def create_future(self) -> asyncio.Future[Any]:
        return Future(loop=self)

    def create_task(self, coroutine: Any, **options: Any) -> asyncio.Task[Any]:
        given = asyncio_private.as_completed_argument(sys._getframe(1))
        if given is None:
            return self._new_task(coroutine, **options)
        # as_completed starts its coroutines in the order of their addresses. Start them in the caller's order instead.
        if not isinstance(given, (list, tuple)):
            raise nondeterminism("in a workflow function, give asyncio.as_completed a list, whose order is fixed")
        if self._ordered is None or coroutine not in self._ordered:
            self._ordered = weakref.WeakKeyDictionary(
                {item: self._new_task(item) for item in dict.fromkeys(given) if not asyncio.isfuture(item)}
            )
        return self._ordered.pop(coroutine)

    def _new_task(self, coroutine: Any, **options: Any) -> asyncio.Task[Any]:
        options = {name: value for name, value in options.items() if value is not None and name != "eager_start"}
        task = self.start(_await(coroutine) if asyncio.isfuture(coroutine) else coroutine, **options)
        if asyncio.isfuture(coroutine):  # An operation. Cancelling the task must reach it even before the task starts.
            task.add_done_callback(lambda _: coroutine.cancel())
        task.handling, task.handled_error = handling(self), handled_error(self)
        task.parent = asyncio.current_task(self)
        return task

    def start(self, coroutine: Any, **options: Any) -> Task[Any]:
        task: Task[Any] = Task(coroutine, loop=self, **options)
        asyncio_private.silence_destruction(task)
        self._tasks[task] = None
        task.add_done_callback(self._forget)
        return task

    def _forget(self, task: Task[Any]) -> None:
        del self._tasks[task]
        task._end = next(_ends)
        if task in self.carriers and not (task.has_value() and self.carriers[task][1] == self.owner.seq):
            del self.carriers[task]
        if is_unnoticed(task):
            self._failed.append(task)
            self.note_failure(task)
        else:
            task.gather_callback = None  # It is part of a reference cycle.

    def note_failure(self, future: asyncio.Future[Any]) -> None:
        if len(self._failures) >= self._prune_at:
            self._failures = list(filter(_is_unseen, self._failures))
            self._prune_at = 2 * len(self._failures) + PRUNE_AT_LEAST
        self._failures.append(future)

    def has_other_tasks(self) -> bool:
        return len(self._tasks) > 1

    def unseen_errors(self) -> list[BaseException]:
        """Returns the errors of the operations and tasks that the function has neither read nor given up."""
        if not self._failures and len(self._tasks) < 2:
            return []
        unseen = filter(_is_unseen, [*self._failures, *self._tasks])  # A task stays there until its callbacks have run.
        return [error for future in unseen if isinstance(error := asyncio_private.peek_exception(future), Exception)]

    def unnoticed_errors(self) -> list[BaseException]:
        """Returns the exceptions of the tasks that have failed since the last call, and that nobody has awaited."""
        if not self._failed and not self._collected and not self.halted:
            return []
        failed, self._failed = self._failed, []
        if self.halted:  # The callbacks of the last tasks have not run.
            failed += filter(is_unnoticed, self._tasks)
        lost = []
        for task in filter(is_unnoticed, failed):
            outer = asyncio_private.gather_of(getattr(task, "gather_callback", None))
            if outer is not None and not outer.done() and asyncio_private.may_be_awaited(outer):
                self._collected.setdefault(outer, []).append(task)
            else:
                lost.append(task)
        for outer in [each for each in self._collected if each.done() or self.halted]:
            tasks = self._collected.pop(outer)
            if not outer.done() or asyncio_private.peek_exception(outer):  # It will never return their errors.
                lost += filter(asyncio_private.has_unretrieved_exception, tasks)
        return [error for task in lost if (error := asyncio_private.peek_exception(task))]

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """The garbage collector reports exceptions that nobody retrieved, at any time, so those must have no effect."""
        if "handle" in context and self.error is None:
            self.error = context["exception"]

    def get_task_factory(self) -> None:
        return None

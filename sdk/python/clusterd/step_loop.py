"""Runs async steps on the program's own event loop, while the worker has another loop in another thread.

A step that blocks the program's loop therefore holds up only other async steps. Polls, heartbeats, timeouts, workflow
functions and steps in threads go on, and the worker can say which step is the cause.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import sys
import threading
import traceback
from typing import TYPE_CHECKING, Any, Callable, Coroutine, Iterator, TypeVar

from .asyncio_private import running_loop
from .logs import Public, log
from .signals import may_be_ctrl_c
from .threads import Mailbox, in_thread, notify
from .worker_loop import WorkerLoop

if TYPE_CHECKING:
    from .calls import Call

T = TypeVar("T")

TICK_SECONDS = 0.5
BLOCKED_TICKS = 4

_in_step = contextvars.ContextVar("clusterd_in_step", default=False)


async def _without_exit(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        return await coroutine
    except SystemExit as error:
        raise RuntimeError(f"a task of the step called sys.exit({error.code!r})") from error
    except KeyboardInterrupt as error:
        if may_be_ctrl_c(error):
            raise
        raise RuntimeError("a task of the step raised KeyboardInterrupt") from error


class _TaskFactory:
    def __init__(self, previous: Any) -> None:
        self.previous = previous
        self.users = 0

    def __call__(self, loop: asyncio.AbstractEventLoop, coroutine: Any, **options: Any) -> Any:
        create = self.previous or (lambda loop, given, **options: asyncio.Task(given, loop=loop, **options))
        if not (_in_step.get() and asyncio.iscoroutine(coroutine)):
            return create(loop, coroutine, **options)
        task = create(loop, _without_exit(coroutine), **options)
        task.add_done_callback(lambda _: coroutine.close())  # It may have been cancelled before it began.
        return task


@contextlib.contextmanager
def containing_exits() -> Iterator[None]:
    """Keeps sys.exit in a task that the current step starts from stopping the event loop, as asyncio would."""
    loop = asyncio.get_running_loop()
    installed: Any = loop.get_task_factory()
    factory = installed if isinstance(installed, _TaskFactory) else _TaskFactory(installed)
    loop.set_task_factory(factory)
    factory.users += 1
    _in_step.set(True)
    try:
        yield
    finally:
        factory.users -= 1
        if not factory.users and loop.get_task_factory() is factory:
            loop.set_task_factory(factory.previous)


class StepLoop:
    """Create it on the program's loop, and use it on the worker's."""

    def __init__(self, worker_loop: asyncio.AbstractEventLoop) -> None:
        self.blocked_by: str | None = None
        self._loop = asyncio.get_running_loop()
        self._to_program, self._to_worker = Mailbox(self._loop), Mailbox(worker_loop)
        self._thread = threading.get_ident()
        self._tasks: dict[Call, asyncio.Task[Any] | None] = {}
        self._ticks = 0

    def start(
        self, call: Call, context: contextvars.Context, work: Callable[[], Coroutine[Any, Any, T]],
        ended: Callable[[T | None], None],
    ) -> None:
        """`ended` is called on the worker's loop when the step's code has ended, with None if that was cancelled."""

        async def run() -> None:
            result = None
            try:
                self._tasks[call] = asyncio.current_task()
                with containing_exits():
                    result = None if call._is_cancelled else await work()
            finally:
                del self._tasks[call]
                self._to_worker.send(ended, result)

        self._tasks[call] = None
        self._to_program.send(context.run, lambda: self._loop.create_task(run()))

    def cancel(self, call: Call) -> None:
        self._to_program.send(lambda: (task := self._tasks.get(call)) and task.cancel())

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(TICK_SECONDS)
            if self._tasks:
                self._ticks += 1
                if self._ticks == 1:
                    notify(self._loop, self._respond)
                elif self._ticks == BLOCKED_TICKS + 1:
                    self._report()

    def _respond(self) -> None:
        self._ticks, self.blocked_by = 0, None

    def _report(self) -> None:
        current, tasks = asyncio.current_task(self._loop), self._tasks.copy()
        names = [call._describe() for call, task in tasks.items() if task is not None and task is current]
        self.blocked_by = names[0] if names else "code outside the steps, or a task that a step has started"
        place = "".join(traceback.format_stack(sys._current_frames().get(self._thread), 3)).rstrip()
        text = (
            f"the event loop is blocked by {self.blocked_by}, so all async steps of this worker wait; "
            f"use asyncio.to_thread, or make the step a plain function. It is at:\n{place}"
        )
        log.warning("%s", Public(text))
        for call in tasks:
            call.log.warn(text)


async def serve_beside(serve: Callable[[StepLoop], Coroutine[Any, Any, None]], ended: Callable[[], object]) -> None:
    """Runs `serve` on a new loop in another thread. That calls `ended` afterwards, even if this loop is blocked.

    Under gevent, threads are greenlets and share the running loop, so it uses this one.
    """
    loop: Any = await in_thread(running_loop) or WorkerLoop()
    steps = StepLoop(loop)
    serving = loop.create_task(serve(steps))
    serving.add_done_callback(lambda _: ended())
    finished = serving
    if isinstance(loop, WorkerLoop):
        loop.create_task(steps.watch())
        finished = in_thread(functools.partial(loop.serve, serving))
    try:
        await asyncio.shield(finished)
    except asyncio.CancelledError:
        notify(loop, serving.cancel)
        await asyncio.gather(finished, return_exceptions=True)
        raise

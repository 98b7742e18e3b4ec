"""Runs async steps on the program's own event loop, while the worker has another loop in another thread.

A step that blocks the program's loop therefore holds up only other async steps. Polls, heartbeats, timeouts, workflow
functions and steps in threads go on, and the worker can say which step is the cause.
"""

import asyncio
import contextlib
import functools
import sys
import threading
import traceback
from typing import Any, Callable, Coroutine, Iterator

from .asyncio_private import catch_exits, running_loop
from .logs import Public, log, warn
from .signals import is_from_handler, may_be_ctrl_c
from .step_threads import StepThreads, current_threads, separate_threads
from .threads import Mailbox, in_thread, notify
from .worker_loop import WorkerLoop
lazy from .calls import Attempt, Call

TICK_SECONDS = 0.5
BLOCKED_TICKS = 4
PATIENCE_SECONDS = 0.01  # The longest time for which a step that blocks can hold back the results of its batch.


async def _without_exit[T](coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        return await coroutine
    except SystemExit as error:
        raise RuntimeError(f"a task of the step called sys.exit({error.code!r})") from error
    except KeyboardInterrupt as error:
        if may_be_ctrl_c(error):
            raise
        raise RuntimeError("a task of the step raised KeyboardInterrupt") from error


def _log_exit_of_step(error: SystemExit) -> bool:
    """No attempt fails, because the callback may belong to a connection that another attempt is using by now."""
    if not current_threads.get() or is_from_handler(error):
        return False
    warn(f"a callback of the step called sys.exit({error.code!r}), which ends only that callback")
    log.error("a callback of a step called sys.exit, and the worker goes on", exc_info=error)
    return True


class _TaskFactory:
    """Keeps sys.exit in a task that a step starts from stopping the event loop, as asyncio would."""

    def __init__(self, previous: Any) -> None:
        self.previous = previous
        self.users = 0

    def __call__(self, loop: asyncio.AbstractEventLoop, coroutine: Any, **options: Any) -> Any:
        create = self.previous or (lambda loop, given, **options: asyncio.Task(given, loop=loop, **options))
        if not (current_threads.get() and asyncio.iscoroutine(coroutine)):
            return create(loop, coroutine, **options)
        task = create(loop, _without_exit(coroutine), **options)
        task.add_done_callback(lambda _: coroutine.close())  # It may have been cancelled before it began.
        return task

    @classmethod
    def use(cls, loop: asyncio.AbstractEventLoop) -> _TaskFactory:
        installed: Any = loop.get_task_factory()
        factory = installed if isinstance(installed, cls) else cls(installed)
        loop.set_task_factory(factory)
        factory.users += 1
        return factory

    def release(self, loop: asyncio.AbstractEventLoop) -> None:
        self.users -= 1
        if not self.users and loop.get_task_factory() is self:
            loop.set_task_factory(self.previous)


@contextlib.contextmanager
def containing_exits() -> Iterator[None]:
    """For a step that does not run on a StepLoop."""
    loop = asyncio.get_running_loop()
    factory = _TaskFactory.use(loop)
    current_threads.set(threads := StepThreads())
    try:
        yield
    finally:
        threads.end()
        factory.release(loop)


class StepLoop:
    """Create it on the program's loop, and use it on the worker's.

    Waking a thread costs more than a quick step. So the steps that start in one turn of the worker's loop go to the
    program's loop as a batch, and those of them that end without waiting come back together.
    """

    def __init__(self, worker_loop: asyncio.AbstractEventLoop) -> None:
        self.blocked_by: str | None = None
        self._loop = asyncio.get_running_loop()
        separate_threads(self._loop, is_new=False)
        catch_exits(self._loop, _log_exit_of_step)
        self._worker_loop, self._to_worker = worker_loop, Mailbox(worker_loop)
        self._batch: list[Attempt] = []
        self._is_in_batch = False  # The program's loop is beginning the steps of a batch.
        self._timer: asyncio.TimerHandle | None = None
        self._thread = threading.get_ident()
        self._tasks: dict[Call, asyncio.Task[Any] | None] = {}
        self._factory: _TaskFactory | None = None  # It is installed while there are tasks.
        self._ticks = 0
        self.starting: set[Call] = set()  # The steps that have not begun yet.
        self.on_begun: list[Callable[[None], None]] = []  # They are called on the worker's loop after each batch.

    def start(self, attempt: Attempt) -> None:
        """Resumes the attempt on the worker's loop when its code has ended, with None if that was cancelled."""
        self._tasks[attempt.call] = None
        self.starting.add(attempt.call)
        if not self._batch:
            self._worker_loop.call_soon(self._hand_over)
        self._batch.append(attempt)

    def _hand_over(self) -> None:
        batch, self._batch = self._batch, []
        if not self._timer and len(self._tasks) > 1:  # A single step can hold back no other.
            self._timer = self._worker_loop.call_later(PATIENCE_SECONDS, self._collect)
        notify(self._loop, self._begin_batch, batch)

    def _collect(self) -> None:
        is_due_again = self.starting or self._is_in_batch
        self._timer = self._worker_loop.call_later(PATIENCE_SECONDS, self._collect) if is_due_again else None
        self._to_worker.flush()

    def _begin_batch(self, batch: list[Attempt]) -> None:
        self._is_in_batch = True
        create: Callable[[Any], object] = self._loop.create_task
        try:
            for attempt in batch:
                attempt.runner.context.copy().run(create, self._run(attempt))
        finally:
            self._loop.call_soon(self._end_batch)

    def _end_batch(self) -> None:
        self._is_in_batch = False
        for listener in self.on_begun:
            self._to_worker.post((listener, None))
        self._to_worker.flush()

    async def _run(self, attempt: Attempt) -> None:
        call, loop, result, threads = attempt.call, self._loop, None, StepThreads()
        call._is_executing = True
        try:
            self._tasks[call] = asyncio.current_task(loop)
            self.starting.remove(call)
            if self._factory is None or loop.get_task_factory() is not self._factory:
                self._release_factory()
                self._factory = _TaskFactory.use(loop)
            current_threads.set(threads)
            if not call._is_cancelled:
                result = await attempt.work_async()
        finally:
            threads.end()
            del self._tasks[call]
            if not self._tasks:
                self._release_factory()
            call._is_executing = call._is_cancelled and bool(threads.running)
            if call._is_executing:
                threads.when_done(functools.partial(self._end_late, attempt, result))
            elif self._is_in_batch:
                self._to_worker.post((attempt.resume, result))
            elif self._tasks:
                self._to_worker.send(attempt.resume, result)
            else:
                self._to_worker.post((attempt.resume, result))
                self._to_worker.flush()

    def _end_late(self, attempt: Attempt, result: Any) -> None:
        attempt.call._is_executing = False
        self._to_worker.send(attempt.resume, result)

    def _release_factory(self) -> None:
        if self._factory is not None:
            self._factory.release(self._loop)
            self._factory = None

    def cancel(self, call: Call) -> None:
        notify(self._loop, lambda: (task := self._tasks.get(call)) and task.cancel())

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

"""Lets workflow functions take turns in a thread of their own, apart from the loop that serves their calls.

A function that loops or blocks therefore does not stop the worker's polls. If the watchdog cannot interrupt it, its
thread is left behind, and its instance is refused until that thread has returned.
"""

import asyncio
import functools
from typing import Awaitable, Callable

from .calls import RESUMPTION, Attempt, Call, Job
from .errors import Blocked
from .execution import Entry, Execution
from .threads import SerialThread

OUTCOMES_PER_TURN = 100
STALL_CHECK_SECONDS = 1.0


class FunctionThread(SerialThread):
    def __init__(self) -> None:
        super().__init__()
        self.stuck: dict[int, str] = {}  # The instances whose functions still block a thread, and where.
        self.users: set[Turns] = set()  # The jobs that have work in it.
        self.stall_check: asyncio.TimerHandle | None = None
        self.on_idle: Callable[[], None] = lambda: None  # Is called when the last of those jobs has gone on.

    def check_stalls(self, suspects: list[Turns]) -> None:
        """Gives up the functions that the watchdog had interrupted at the last check, and that still run."""
        interrupted = {job: watch for job in self.users if (watch := job.execution.stretch) and watch.stack}
        for job in interrupted.keys() & suspects:
            self.stuck[job.execution.instance] = interrupted[job].describe()
            job.resume(Blocked("stalled", interrupted[job].describe()))
        again = functools.partial(self.check_stalls, list(interrupted))
        self.stall_check = self._loop.call_later(STALL_CHECK_SECONDS, again) if self.users else None


class Turns(Job):
    """Serves one call of a workflow function."""

    execution: Execution
    waits_since: float

    def __init__(self, call: Call, thread: FunctionThread) -> None:
        Job.__init__(self, call)
        self.started: tuple[Attempt, ...] = ()  # The runs that it has started.
        self.awaited = 0  # The number of them for which its answer waits.
        self._thread = thread

    def deliver(
        self, execution: Execution, outcomes: list[Entry], last: Callable[[Execution], None] = Execution.conclude
    ) -> Awaitable[None]:
        """Empties `outcomes`, and then calls `last`. Other instances get a turn between the parts of a long replay.

        Raises Blocked.
        """
        thread = self._thread
        if execution.instance in thread.stuck:
            raise Blocked("stalled", thread.stuck[execution.instance])
        self.execution, self._outcomes, self._last = execution, outcomes, last
        execution.schedule = thread.call
        execution.users.append(self)
        thread.users.add(self)
        if not thread.stall_check:
            thread.check_stalls([])
        thread.call(self._take_turn, self._end_turn)
        return RESUMPTION

    def _take_turn(self) -> None:
        self.execution.deliver(*self._outcomes[:OUTCOMES_PER_TURN])
        del self._outcomes[:OUTCOMES_PER_TURN]
        if not self._outcomes:
            self._last(self.execution)

    def _end_turn(self, error: BaseException | None) -> None:
        if self._outcomes and error is None and self.result is None:
            return self._thread.call(self._take_turn, self._end_turn)
        self._thread.users.remove(self)
        if self._thread.stuck:
            self._thread.stuck.pop(self.execution.instance, None)
        self.execution.release(self)
        if error is None or isinstance(error, Exception):
            self.resume(error)
        else:
            self.resume(Blocked("error", f"the function raised {error!r}"))
        if not self._thread.users:
            self._thread.on_idle()

    def report(self, run: Attempt) -> None:
        """A run has ended, or has written chunks, which cannot be sent before the answer."""
        run.on_end = run.call._chunks.on_write = None
        if self.awaited:
            self.awaited -= 1
            if not self.awaited:
                self.resume()

"""Keeps a worker's child processes running, and gives each of them one attempt at a time."""

import asyncio
import collections
import contextlib
import decimal
import functools
import multiprocessing
import pickle
import threading
import time
from typing import Any, AsyncIterator, Callable

from .. import masking, surroundings
from ..attempt_context import shares_decimals
from ..calls import Attempt, Call, Result, Runner, failure
from ..definitions import Definition
from ..errors import Error
from ..logs import Public, log
from ..retirement import Limits, is_deployed
from ..threads import Mailbox, in_thread
from .changes import Original
from .child import Setup
from .main_module import package_main
from .program import Loader
from .supervisor import Child

RESTART_SECONDS = 1.0  # After a child has failed to start. It doubles with each further failure.
RESTART_SECONDS_MAX = 8.0
FAILED_STARTS_MAX = 3  # In a row, in one slot, before the worker may retire.
NOTICE_SECONDS = 0.5  # A slot is withdrawn at most this long before its attempt times out.
BUFFERED_BYTES = 4096  # Sending this much to an idle child never blocks.


class _ProgramDiffers(Exception):
    """Another start would not help."""


class ProcessRunner(Runner):
    """A call's timeout runs while it waits in the worker, so only children that can serve count as slots."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._mailbox = Mailbox(self.loop)
        self._living: set[Child] = set()
        self._offered: set[Child] = set()
        self._idle: list[Child] = []
        self._waiting: collections.deque[Attempt] = collections.deque()
        self._original = Original(self._definitions)
        self._lost_slots = 0  # They get no further child.
        self._closed = threading.Event()
        self._started: asyncio.Future[None] = self.loop.create_future()

    @contextlib.asynccontextmanager
    async def children(self, load: Loader, limits: Limits, is_stopped: Callable[[], bool]) -> AsyncIterator[None]:
        """Waits until all children are ready. Raises Error if one of them cannot load the program."""
        setup = pickle.dumps(Setup(
            load, package_main(), list(self._definitions), limits, masking.known_forms(), decimal.getcontext(),
            shares_decimals(), multiprocessing.get_start_method() or "spawn", surroundings.current(),
        ))
        threads = [in_thread(functools.partial(self._supervise, setup)) for _ in range(self._concurrency)]
        try:
            while not self._started.done() and not is_stopped():
                await asyncio.wait([self._started], timeout=0.2)
            if not self._started.cancel() and (error := self._started.exception()) and not is_stopped():
                raise error
            yield
        finally:
            self._started.cancel()
            self._closed.set()
            for child in self._living.copy():
                if child.attempt:
                    child.kill()
                child.stop()
            await asyncio.wait(threads)

    def _supervise(self, setup: bytes) -> None:
        """Runs in a thread for each slot."""
        failures, delay = 0, RESTART_SECONDS
        while not self._closed.is_set():
            try:
                problem = self._run_child(setup)
            except _ProgramDiffers as error:
                return self._tell(self._give_up_slot, str(error))
            except Exception as error:  # For example, the system allows no more processes.
                problem = self._original.lost_directory() or str(error)
            if not problem or self._closed.is_set():
                failures, delay = 0, RESTART_SECONDS
                continue
            failures += 1
            # Nothing may restart any other worker, and its unchanged program has started before, so the cause can pass.
            if failures >= FAILED_STARTS_MAX and ((change := self._original.change()) or is_deployed()):
                self._tell(self._cannot_start, problem)
                reason = f"{failures} starts of a child process in a row have failed"
                return self._tell(self._give_up_slot, f"{reason}, and {change}" if change else reason)
            self._tell(self._cannot_start, problem, delay)
            self._closed.wait(delay)
            delay = min(2 * delay, RESTART_SECONDS_MAX)

    def _run_child(self, setup: bytes) -> str | None:
        """Returns the reason if the child never became ready."""
        child, problem, was_ready = Child(), None, False
        self._living.add(child)
        try:
            if self._closed.is_set():
                child.stop()
            child.send(setup)
            for kind, value in child.messages():
                if kind == "result":
                    self._tell(self._take_result, child, *value)
                elif kind == "ready":
                    was_ready = True
                    self._tell(self._take_ready, child)
                elif kind == "imported":
                    self._original.compare_files(value)
                elif kind == "declared":
                    if name := self._original.differing_step(value):
                        child.kill()
                        raise _ProgramDiffers(f"the program now declares {name} differently than when it started")
                else:
                    problem = value
        finally:
            self._tell(self._withdraw, child)
            ending = child.finish()
            self._tell(self._take_exit, child, ending)
        return None if was_ready else problem or f"it {ending} while it imported the program"

    def _tell(self, method: Callable[..., None], *arguments: Any) -> None:
        self._mailbox.post((lambda _: method(*arguments), None))
        self._mailbox.flush()

    # The remaining methods run on the worker's loop.

    def _cannot_start(self, problem: str, delay: float | None = None) -> None:
        if self._started.done():
            retry = f"; trying again in {delay:g} s" if delay else ""
            log.error("cannot start a child process: %s%s", problem, Public(retry))
        else:
            self._started.set_exception(Error(f"cannot start a child process: {problem}"))

    def _give_up_slot(self, reason: str) -> None:
        self._lost_slots += 1
        if not self._started.done():
            self._cannot_start(reason)
        elif not self._closed.is_set():
            self.retire(reason, False)
            self._dispatch()

    def _take_ready(self, child: Child) -> None:
        self._idle.append(child)
        if child not in self._offered:
            self._offered.add(child)
            self.on_change()
            if len(self._offered) == self._concurrency and not self._started.done():
                self._started.set_result(None)
        self._dispatch()

    def _take_result(self, child: Child, result: Result, is_ready: bool) -> None:
        attempt = child.attempt
        if attempt and attempt.result is None:  # Otherwise it was abandoned, and ends with its process.
            child.attempt, attempt.call._is_reported = None, isinstance(result, dict)
            if is_ready and not child.is_killed:
                self._take_ready(child)
            else:
                self._withdraw(child)
            self.end(attempt, result)

    def _take_exit(self, child: Child, ending: str) -> None:
        self._living.remove(child)
        if attempt := child.attempt:
            if attempt.result is None:
                log.error("the child process that ran %s %s", attempt.call._describe(), Public(ending))
                attempt.call._has_crashed = True
            self.end(attempt, failure(f"its child process {ending}"))

    def _withdraw(self, child: Child) -> None:
        self._offered.discard(child)
        if child in self._idle:
            self._idle.remove(child)
        self.on_change()

    def _dispatch(self) -> None:
        while self._waiting and self._idle:
            child = self._idle.pop()
            child.attempt = self._waiting.popleft()
            if len(pickled := child.attempt.function()) <= BUFFERED_BYTES:
                child.send(pickled)
            else:
                in_thread(functools.partial(child.send, pickled))
        while self._waiting and self._lost_slots == self._concurrency:
            self._waiting.popleft().give_back()

    def _child_of(self, attempt: Attempt) -> Child | None:
        return next((each for each in self._living.copy() if each.attempt is attempt), None)

    @property
    def slots(self) -> int:
        return len(self._offered)

    @property
    def refuses_calls(self) -> bool:
        """The timeout of a call would run while a new child imports the program."""
        return not self._idle

    def _prepare(self, definition: Definition, call: Call) -> Attempt:
        """The function of this attempt only returns the message for the child, which runs all code of the program."""
        pickled = pickle.dumps(call._assignment)
        return Attempt(self, call, lambda: pickled, bytes)

    def _execute(self, attempt: Attempt) -> None:
        until = self.deadlines[attempt.call]
        self._timeouts.add(attempt, until - min(NOTICE_SECONDS, (until - time.monotonic()) / 2))
        self._waiting.append(attempt)
        self._dispatch()

    def _expire(self, attempt: Attempt) -> None:
        """The cluster refills a slot as soon as its call times out, when the next child would not have started yet."""
        if child := self._child_of(attempt):
            self._withdraw(child)

    def abandon(self, attempt: Attempt, result: Result) -> None:
        attempt.call._cancel()
        if child := self._child_of(attempt):
            child.kill()
            self._withdraw(child)
            self.abandoned.add(attempt.call)
            attempt.finish(result)
        else:
            self._waiting.remove(attempt)
            self.end(attempt, result)

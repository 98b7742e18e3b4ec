"""Tells `Middleware.failed` of a worker's failures. The hooks run in other threads, so they cannot hold up any call."""

import asyncio
import contextvars
import functools
import threading
from typing import Any, Sequence

from .attempt_context import separate
from .django_connections import released
from .errors import Error, WorkflowError
from .json_text import parse_json
from .logs import log
from .middleware import Failure, Middleware, with_failure_hook
from .threads import in_thread
lazy from .calls import Call, Result

PATIENCE_SECONDS = 5.0


class Reporter:
    def __init__(self, middleware: Sequence[Middleware]) -> None:
        self.hooks = with_failure_hook(middleware)
        self._running: set[asyncio.Future[None]] = set()

    def _report(self, failure: Failure) -> None:
        for hook in self.hooks:
            self._running.add(running := in_thread(functools.partial(_call, hook, failure)))
            running.add_done_callback(self._running.discard)

    async def finish(self) -> None:
        if self._running:
            await asyncio.wait(self._running, timeout=PATIENCE_SECONDS)

    def attempt_begins(self, call: Call) -> None:
        if call._assignment.get("crashes"):
            error = Error(f"the worker that ran {call.process} was lost")
            self._report(Failure("crash", error, call.process, call.instance, call.attempt - 1, True))

    def attempt_ended(self, call: Call, result: Result) -> None:
        if failure := failure_of_attempt(call, result):
            self._report(failure)

    def answer_taken(self, call: Call, answer: bytes) -> None:
        if call._assignment["input"]["activation"].get("check"):  # A trial.
            return
        if answer.startswith(b'{"blocked"'):
            error = Error(parse_json(answer)["blocked"]["message"])
            self._report(Failure("blocked", error, call.process, call.instance, None, True))
        elif b'"op":"fail"' in answer and (end := parse_json(answer)["commands"][-1])["op"] == "fail":
            raised: Any = call.log.raised or WorkflowError(call.instance, "failed", f"{end['type']}: {end['error']}")
            self._report(Failure("error", raised, call.process, call.instance, None, False))


def failure_of_attempt(call: Call, result: Result) -> Failure | None:
    """Returns what the hooks must be told, at most once for each call."""
    timed_out = call._has_timed_out or (isinstance(result, dict) and result.get("timed_out"))
    if isinstance(result, bytes) or call._is_reported or (call._is_cancelled and not timed_out):
        return None
    call._is_reported = True
    # A run that has no call yet is a first attempt with retries.
    left = call._assignment.get("retries_left", None if "call" in call._assignment else 1)
    is_free = result.get("type") == "UnreadableValueError"
    will_retry = result["retry"] and (is_free or (None if left is None else left > 0))
    error = TimeoutError(f"{call.process} has timed out") if timed_out else call.log.raised
    cause = "timeout" if timed_out else "crash" if call._has_crashed else "error"
    error = error or Error(result["error"])
    return Failure(cause, error, call.process, call.instance, call.attempt, will_retry)


def report_and_wait(hooks: Sequence[Middleware], failure: Failure) -> None:
    """For a child process, whose next attempt could end it before the hooks have finished."""
    for hook in hooks:
        thread = threading.Thread(target=contextvars.copy_context().run, args=(_call, hook, failure), daemon=True)
        thread.start()
        thread.join(PATIENCE_SECONDS)


def _call(hook: Middleware, failure: Failure) -> None:
    try:
        separate()
        with released():
            hook.failed(failure)
    except BaseException:
        log.exception("the method `failed` of a middleware has raised an exception")

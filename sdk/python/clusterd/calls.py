"""Runs the calls of a worker, whether they arrive over HTTP or as the lines of a pool program."""

from __future__ import annotations

import asyncio
import contextvars
import functools
import inspect
import logging
import math
import shutil
import tempfile
import threading
import time
import types
from pathlib import Path
from typing import Any, Awaitable, Callable, Mapping, Union

from . import failures
from .client import Client, File, StrPath
from .definitions import Definition
from .errors import (
    MESSAGE_CHARACTERS, APIError, Error, NondeterminismError, NonRetryableError, describe, leaves, storable
)
from .logs import Log, Outbox, current_log, log, step_logger
from .middleware import around_step
from .pauses import Pauses
from .records import ATOMS
from .roundtrip import is_plain, to_checked_json
from .signals import may_be_ctrl_c
from .step_loop import StepLoop
from .streams import Output, Sender, Stream
from .threads import ParallelThreads
from .timers import Timers
from .transport import VALUE_BYTES, encode
from .values import from_json

SLOT_WAIT_SECONDS = 0.1
SLOT_WAITS = 10
STUCK_SECONDS = 2.0
CANCELLED = "the call was cancelled"
PLAIN = ATOMS | {list, dict}

Result = Union[bytes, "dict[str, Any]"]  # The output as JSON, or the members that describe a failure.

_current: contextvars.ContextVar[Call] = contextvars.ContextVar("clusterd_call")


def origin_of(assignment: Mapping[str, Any]) -> dict[str, Any]:
    """Returns what a call says about the start of its instance."""
    return {name: assignment[name] for name in ("traceparent", "started_ms") if name in assignment}


class Call:
    """One attempt of a call.

    `instance` and `ref` are the same for every attempt, so together they make an idempotency key. `cancelled` is set
    when the result is no longer needed; a function that is not async should check it during long work. `traceparent` is
    the W3C trace context with which the instance was started, if any.
    """

    _worker = ""
    _scratch: tempfile.TemporaryDirectory[str] | None = None
    # Only a run has these: the context variables of its `ctx.run`, and the globals of its workflow function.
    _variables: Mapping[contextvars.ContextVar[Any], Any] = {}
    _scope: Mapping[str, Any] | None = None

    def __init__(
        self, assignment: Mapping[str, Any], client: Client | None, output: Log | None = None,
        chunks: Output | None = None,
    ) -> None:
        self.log = output or Log(None)
        self.process: str = assignment["process"]
        self.instance: int = assignment["instance"]
        self.ref: int = assignment["ref"]
        self.attempt: int = assignment["attempt"]
        self.traceparent: str | None = assignment.get("traceparent")
        self._assignment = assignment
        self._client = client
        self._chunks = chunks or Output(None)
        self._directory: str | None = assignment.get("directory")
        self._is_cancelled = False

    @property
    def cancelled(self) -> threading.Event:
        """Is set when the result is no longer needed."""
        # Few steps look at it, and it is costly to create. Any thread may be the first.
        event: threading.Event = self.__dict__.get("_event") or self.__dict__.setdefault("_event", threading.Event())
        return event

    def _cancel(self) -> None:
        self._is_cancelled = True
        self.cancelled.set()

    @property
    def logger(self) -> logging.LoggerAdapter[logging.Logger]:
        """Writes to this call's log at every level, from any thread."""
        return logging.LoggerAdapter(step_logger, {"clusterd_log": self.log})

    @property
    def directory(self) -> Path:
        """A directory for this call's files, which is deleted afterwards."""
        if self._directory is None:
            self._scratch = tempfile.TemporaryDirectory()
            self._directory = self._scratch.name
        return Path(self._directory)

    def stream(self, name: str) -> Stream:
        """Returns the instance's stream with this name. What the attempt writes is readable before its result is."""
        return Stream(name, self._chunks.write)

    def _make_link(self, members: Mapping[str, Any]) -> str:
        assert self._client is not None
        body = encode({"worker": self._worker, "call": self._chunks.call, **members})
        try:
            return str(self._client.transport.request("POST", "/v1/workers/links", body)["url"])
        except APIError as error:
            raise NonRetryableError(str(error)) if error.status == 400 else error from None

    def input_file(self, argument: File | str) -> Path:
        """Returns the local path of a File argument, after downloading it if necessary."""
        if isinstance(argument, str):
            return Path(argument)
        if self._client is None:
            raise NonRetryableError("the argument is not of type File")
        return self._client.download(argument, Path(tempfile.mkdtemp(dir=self.directory), Path(argument["name"]).name))

    def output_file(self, path: StrPath) -> File | str:
        """Returns the value that stands for a local file in a result, after uploading it if necessary."""
        if self._client is not None:
            return self._client.upload(path)
        if Path(path).resolve().is_relative_to(self.directory.resolve()):
            return str(Path(path).resolve())
        return str(shutil.copy(path, tempfile.mkdtemp(dir=self.directory)))

    def _describe(self) -> str:
        return f"the step {self.process} of workflow {self.instance}"

    def enter(self) -> None:
        for variable, value in self._variables.items():
            variable.set(value)
        _current.set(self)
        current_log.set(self.log)

    def close(self) -> None:
        if self._scratch is not None:
            self._scratch.cleanup()


def current_call() -> Call:
    """Returns the call that the running function is serving. Raises Error outside a step."""
    try:
        return _current.get()
    except LookupError:
        raise Error("current_call() must be called from a worker's function") from None


def failure(message: str, retry: bool = True) -> dict[str, Any]:
    return {"error": storable(message, MESSAGE_CHARACTERS), "retry": retry}


def failure_of(error: BaseException, scope: Mapping[str, Any] | None = None) -> dict[str, Any]:
    found = describe(error)
    final = any(isinstance(leaf, (NonRetryableError, NondeterminismError)) for leaf in leaves(error))
    described = {"error": found["message"], "type": found["type"], "traceback": found["traceback"], "retry": not final}
    return {**described, **failures.members_of(error, scope)}


def render(call_id: Any, result: Result, detailed: bool) -> bytes:
    """Pools and the nodes of older releases take no details of a failure."""
    if isinstance(result, bytes):
        return b'{"call":%b,"output":%b}' % (encode(call_id), result)
    if not detailed:
        prefix = f"{result['type']}: " if "type" in result else ""
        result = {"error": prefix + result["error"], "retry": result["retry"]}
    return encode({"call": call_id, **result})


def convert_output(convert: Callable[[Any], bytes], output: Any) -> Result:
    try:
        text = convert(output)
    except Exception as error:  # The step has had its effect, so nothing here may lead to another attempt.
        return failure(f"the result cannot be sent as JSON: {error}", retry=False)
    if len(text) > VALUE_BYTES:
        return failure(f"the result has {len(text)} bytes, more than any value_max allows; return a file", retry=False)
    return text


def encode_step_result(definition: Definition | None, output: Any) -> bytes:
    hint = definition.hints.get("return", object) if definition else Any
    is_simple = hint in (str, bool, float, type(None)) or (hint is int and type(output) is not float)
    if not is_simple and is_plain(output):
        from_json(output, hint, "the result")  # The cluster checks the simplest types.
    return encode(to_checked_json(output, hint, "the result"))


class Attempt(asyncio.Future[Result]):
    """The result of a step. Cancelling it gives a failure at once, and the code keeps its slot until it returns.

    `on_end` is called as soon as it has a result, which is cheaper than a callback of the future.
    """

    on_end: Callable[[], None] | None = None
    waiting: asyncio.Task[None] | None = None  # It waits for a slot, or for a node after a pause.
    is_running = False  # Its code is.

    def __init__(
        self, runner: Runner, call: Call, function: Callable[[], Any], convert: Callable[[Any], bytes],
        timeout: float | None, has_slot: bool,
    ) -> None:
        super().__init__(loop=runner.loop)
        self.call, self.function, self.convert = call, function, convert
        self.timeout, self.has_slot = timeout, has_slot
        self.context = contextvars.copy_context()
        self._runner = runner

    def cancel(self, msg: Any = None) -> bool:
        if self.done():
            return False
        self._runner.abandon(self, failure(CANCELLED))
        return True

    def work(self) -> Any:
        """Returns the result, or what the function has returned if that must be awaited."""
        self.call.enter()
        try:
            output = self.function()
            is_awaitable = type(output) not in PLAIN and inspect.isawaitable(output)
            return output if is_awaitable else convert_output(self.convert, output)
        except BaseException as error:
            return self._failed(error)

    async def work_async(self, awaitable: Awaitable[Any] | None) -> Result:
        try:
            return convert_output(self.convert, await (self.function() if awaitable is None else awaitable))
        except (asyncio.CancelledError, GeneratorExit):
            raise
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt) and may_be_ctrl_c(error):
                raise
            return self._failed(error)

    def _failed(self, error: BaseException) -> Result:
        if not isinstance(error, NonRetryableError):
            log.error("%s failed in workflow %d", self.call.process, self.call.instance, exc_info=error)
        return failure_of(error, self.call._scope)


class Runner:
    """Runs at most `concurrency` functions at a time. `finished` gets the id and the result of every call.

    Attributes:
        deadlines: The attempts whose code is running, with the time at which each times out.
        abandoned: Those of them that were cancelled or have timed out. They keep their slots until their code ends.
        on_change: Is called when the code of an abandoned attempt has ended, or a slot was added.
    """

    serve_workflow: Callable[[Definition, Mapping[str, Any], Call], Awaitable[Result]]

    def __init__(
        self,
        definitions: Mapping[str, Definition],
        concurrency: int,
        client: Client | None,
        finished: Callable[[Any, Result], None],
        steps: StepLoop,
        pauses: Pauses | None = None,
        worker: str = "",
    ) -> None:
        self.deadlines: dict[Call, float] = {}
        self.abandoned: set[Call] = set()
        self.on_change: Callable[[], None] = lambda: None
        self.loop = asyncio.get_running_loop()
        self._steps = steps
        self._threads = ParallelThreads()
        self._timeouts = Timers(self._expire)
        self._pauses = pauses
        self.running: dict[Any, tuple[Call, asyncio.Task[Result]]] = {}
        self.outbox = Outbox() if client else None
        self.sender = Sender(client.transport, worker) if client else None
        self._worker = worker
        self._definitions = definitions
        self._slots = asyncio.Semaphore(concurrency)
        self._concurrency = concurrency
        self._releases = 0
        self._stuck: set[Call] = set()
        self._spare = 0  # Slots that were added because all others were stuck.
        self._client = client
        self._finished = finished

    def start(self, assignment: Mapping[str, Any]) -> None:
        call_id = assignment["call"]
        call = Call(assignment, self._client, Log(self.outbox, {"call": call_id}), Output(self.sender, call_id))
        call._worker = self._worker

        def done(task: asyncio.Task[Result]) -> None:
            self.running.pop(call_id, None)
            error = None if task.cancelled() else task.exception()
            if error is not None:
                log.error("cannot serve %s in workflow %d", call.process, call.instance, exc_info=error)
                self._finished(call_id, failure_of(error))
            else:
                self._finished(call_id, failure(CANCELLED) if task.cancelled() else task.result())

        task = self.loop.create_task(self._serve_and_flush(assignment, call))
        task.add_done_callback(done)
        self.running[call_id] = call, task

    def cancel(self, call_id: Any) -> None:
        if call_id in self.running:
            call, task = self.running[call_id]
            call._cancel()
            task.cancel()

    def cancel_all(self) -> None:
        for call_id in self.running:
            self.cancel(call_id)

    async def _serve_and_flush(self, assignment: Mapping[str, Any], call: Call) -> Result:
        definition = self._definitions.get(call.process)
        if definition is None:
            return failure(f"this program has no function for {call.process}", retry=False)
        serve = self.serve_workflow if definition.kind == "workflow" else self._serve_step
        result = await serve(definition, assignment, call)
        refusal = await call._chunks.flush()
        if refusal is None or (isinstance(result, dict) and refusal.reason != "limit"):
            return result
        return failure(refusal.message, retry=refusal.reason != "limit")

    async def _serve_step(self, definition: Definition, assignment: Mapping[str, Any], call: Call) -> Result:
        try:
            function = functools.partial(definition.function, **definition.decode(assignment["input"]))
        except Exception as error:
            return {**failure_of(error), "retry": False}
        convert: Callable[[Any], bytes] = functools.partial(encode_step_result, definition)
        wrapped = around_step(definition.middleware, call, function)
        has_slot = await self.take_slot(patient=False)
        result = await self.attempt(call, wrapped, encode if definition.kind == "process" else convert, None, has_slot)
        if definition.kind == "process" and isinstance(result, dict) and result.get("type") == "NonRetryableError":
            del result["type"]  # A .flow workflow sees the message as it was given.
        return result

    async def take_slot(self, patient: bool) -> bool:
        """Takes a free slot. If `patient`, it also waits for one while the slots change hands quickly.

        A run without a slot costs two more round trips, and two replays if its function leaves the cache meanwhile.
        """
        if self._pauses and not self._pauses.may_start():
            return False
        if not self._slots.locked():
            return await self._slots.acquire()
        if not patient or not self.slots:
            return False
        taking = asyncio.ensure_future(self._slots.acquire())
        try:
            for _ in range(SLOT_WAITS):
                enough = self._releases + self._concurrency
                await asyncio.wait([taking], timeout=SLOT_WAIT_SECONDS)
                if taking.done() or self._releases < enough:
                    break
        except BaseException:
            if not taking.cancel():
                self._slots.release()
            raise
        return not taking.cancel()

    @property
    def slots(self) -> int:
        """The number of attempts that it can run now or after those in progress."""
        return max(self._concurrency + self._spare - len(self.abandoned), 0)

    def attempt(
        self, call: Call, function: Callable[[], Any], convert: Callable[[Any], bytes], timeout: float | None = None,
        has_slot: bool = False,
    ) -> Attempt:
        attempt = Attempt(self, call, function, convert, timeout, has_slot)
        if has_slot and (not self._pauses or self._pauses.may_start()):
            self._begin(attempt)
        else:
            attempt.waiting = self.loop.create_task(self._wait_and_begin(attempt))
        return attempt

    async def _wait_and_begin(self, attempt: Attempt) -> None:
        attempt.has_slot = attempt.has_slot or await self._slots.acquire()
        if self._pauses and not self._pauses.may_start():
            await self._pauses.confirmed.wait()
        attempt.waiting = None
        self._begin(attempt)

    def _begin(self, attempt: Attempt) -> None:
        seconds = attempt.timeout
        if seconds is None:
            seconds = attempt.call._assignment.get("timeout_ms", 0) / 1000 or math.inf
        else:
            self._timeouts.start(attempt, seconds)
        self.deadlines[attempt.call] = time.monotonic() + seconds
        attempt.is_running = True
        if _is_async(attempt.function):
            self._begin_async(attempt, None)
        else:
            work = functools.partial(attempt.context.copy().run, attempt.work)
            self._threads.call(work, functools.partial(self._code_ended, attempt))

    def _begin_async(self, attempt: Attempt, awaitable: Awaitable[Any] | None) -> None:
        attempt.context.run(attempt.call.enter)
        work, ended = functools.partial(attempt.work_async, awaitable), functools.partial(self._code_ended, attempt)
        cancelled: Result = {"error": CANCELLED, "retry": True}
        self._steps.start(attempt.call, attempt.context, work, ended, cancelled)

    def _code_ended(self, attempt: Attempt, output: Any) -> None:
        if not attempt.done() and not isinstance(output, (bytes, dict, BaseException)):
            self._begin_async(attempt, output)
            return
        attempt.is_running = False
        if attempt.done():
            self._free(attempt)
        else:
            self._end(attempt, output)

    def _expire(self, attempt: Attempt) -> None:
        blocked = self._steps.blocked_by
        why = f", while the event loop was blocked by {blocked}" if blocked else ""
        message = f"the attempt took longer than {attempt.timeout:g} s{why}"
        self.abandon(attempt, {**failure(message), "timed_out": True})

    def abandon(self, attempt: Attempt, result: Result) -> None:
        attempt.call._cancel()
        if attempt.waiting:
            attempt.waiting.cancel()
        if attempt.is_running:
            self._steps.cancel(attempt.call)
            self.abandoned.add(attempt.call)
            self.loop.call_later(STUCK_SECONDS, self._check_stuck, attempt.call)
        self._end(attempt, result)

    def _end(self, attempt: Attempt, outcome: Result | BaseException) -> None:
        self._timeouts.cancel(attempt)
        if isinstance(outcome, BaseException):
            attempt.set_exception(RuntimeError(f"cannot run the step: {outcome!r}"))
        else:
            attempt.set_result(outcome)
        attempt.call._chunks.close(abandoned=attempt.call._is_cancelled)
        on_end, attempt.on_end = attempt.on_end, None
        if on_end:
            on_end()
        if not attempt.is_running:
            self._free(attempt)

    def _free(self, attempt: Attempt) -> None:
        call = attempt.call
        if call in self._stuck and self._spare:
            self._spare -= 1
        elif attempt.has_slot:
            self._releases += 1
            self._slots.release()
        self.deadlines.pop(call, None)
        self._stuck.discard(call)
        if call in self.abandoned:
            self.abandoned.remove(call)
            self.on_change()
        try:
            call.close()
        except OSError as error:
            log.warning("cannot delete the directory of %s: %s", call._describe(), error)

    def _check_stuck(self, call: Call) -> None:
        """One slot always remains. A worker without any would get no activations either, and stop every instance."""
        if call in self.abandoned:
            self._stuck.add(call)
            if len(self._stuck) >= self._concurrency + self._spare:
                self._spare += 1
                self._slots.release()
                self.on_change()
            text = (
                f"{call._describe()} has timed out or was cancelled, but its code still runs; this worker has "
                f"{len(self._stuck)} such steps, and offers {self.slots} of its {self._concurrency} slots. "
                "Give blocking calls a timeout, or check current_call().cancelled"
            )
            log.warning("%s", text)
            call.log.warn(text)


def _is_async(function: Any) -> bool:
    """The first test only saves time."""
    if isinstance(function, types.FunctionType) and not function.__dict__:
        return bool(function.__code__.co_flags & inspect.CO_COROUTINE)
    return inspect.iscoroutinefunction(function)

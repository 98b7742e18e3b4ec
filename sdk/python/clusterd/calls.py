"""Runs the calls of a worker, whether they arrive over HTTP or as the lines of a pool program."""

from __future__ import annotations

import asyncio
import collections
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
from typing import TYPE_CHECKING, Any, Awaitable, Callable, Iterator, Mapping, Union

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
from .roundtrip import to_checked_json, to_checked_result
from .settings import is_initial
from .signals import may_be_ctrl_c
from .step_loop import StepLoop
from .streams import Output, Sender, Stream
from .threads import ParallelThreads
from .transport import VALUE_BYTES, encode, encode_value
from .worker_loop import Job

if TYPE_CHECKING:
    from .operations import Operation

SLOT_WAIT_SECONDS = 0.1
SLOT_WAITS = 10
STUCK_SECONDS = 2.0
CANCELLED = "the call was cancelled"
PLAIN = ATOMS | {list, dict}

Result = Union[bytes, "dict[str, Any]"]  # The output as JSON, or the members that describe a failure.

running_call: contextvars.ContextVar[Call | None] = contextvars.ContextVar("clusterd_call", default=None)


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
    _is_cancelled = False
    _chunks = Output(None)
    # Only a run has these:
    _run: Operation[Any]
    _draws: Iterator[int]  # Numbers its random values.
    _variables: Mapping[contextvars.ContextVar[Any], Any] = {}  # The context variables of its `ctx.run`.
    _scope: Mapping[str, Any] | None = None  # The globals of its workflow function.

    def __init__(self, assignment: Mapping[str, Any], client: Client | None, output: Log | None = None) -> None:
        self.log = output or Log(None)
        self.process: str = assignment["process"]
        self.instance: int = assignment["instance"]
        self.ref: int = assignment["ref"]
        self.attempt: int = assignment["attempt"]
        self.traceparent: str | None = assignment.get("traceparent")
        self._assignment = assignment
        self._client = client
        self._directory: str | None = assignment.get("directory")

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
            if not is_initial(value):
                variable.set(value)
        running_call.set(self)
        current_log.set(self.log)

    def close(self) -> None:
        if self._scratch is not None:
            self._scratch.cleanup()


def current_call() -> Call:
    """Returns the call that the running function is serving. Raises Error outside a step."""
    if call := running_call.get():
        return call
    raise Error("current_call() must be called from a worker's function")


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
    # The cluster checks the simplest types, and reports a mismatch with the cause "type".
    return encode_value(to_checked_json(output, hint, "the result") if is_simple else to_checked_result(output, hint))


class Attempt(asyncio.Future[Result]):
    """The result of a step. Cancelling it gives a failure at once, and the code keeps its slot until it returns.

    `on_end` is called as soon as it has a result, which is cheaper than a callback of the future.
    """

    on_end: Callable[[], None] | None = None
    waiting: Job | None = None  # It waits for a slot, or for a node after a pause.
    timer: asyncio.TimerHandle | None = None
    is_running = False  # Its code is.

    def __init__(
        self, runner: Runner, call: Call, function: Callable[[], Any], convert: Callable[[Any], bytes],
        timeout: float | None, has_slot: bool,
    ) -> None:
        super().__init__(loop=runner.loop)
        self.call, self.function, self.convert = call, function, convert
        self.timeout, self.has_slot = timeout, has_slot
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
        self.call.enter()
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

    async def outcome(self) -> Result:
        """Returns the result when the cluster has the chunks."""
        result = await self
        refusal = await self.call._chunks.flush()
        if refusal is None or (isinstance(result, dict) and refusal.reason != "limit"):
            return result
        return failure(refusal.message, retry=refusal.reason != "limit")


class Runner:
    """Runs at most `concurrency` functions at a time. `finished` gets the id and the result of every call.

    Attributes:
        deadlines: The attempts whose code is running, with the time at which each times out.
        abandoned: Those of them that were cancelled or have timed out. They keep their slots until their code ends.
        on_change: Is called when the code of an abandoned attempt has ended, or a slot was added.
    """

    serve_workflow: Callable[[Definition, Mapping[str, Any], Call], Job]

    def __init__(
        self, definitions: Mapping[str, Definition], concurrency: int, client: Client | None,
        finished: Callable[[Any, Result], None], steps: StepLoop, worker: str = "",
    ) -> None:
        self.deadlines: dict[Call, float] = {}
        self.abandoned: set[Call] = set()
        self.on_change: Callable[[], None] = lambda: None
        self.loop = asyncio.get_running_loop()
        self._context = contextvars.copy_context()
        self.pauses: Pauses | None = None
        self._steps = steps
        self._threads = ParallelThreads()
        self.running: dict[Any, Job] = {}
        self.outbox = Outbox() if client else None
        self.sender = Sender(client.transport, worker) if client else None
        self._worker = worker
        self._definitions = definitions
        self._vacant = self._concurrency = concurrency
        self._queue: collections.OrderedDict[asyncio.Future[None], None] = collections.OrderedDict()  # For a slot.
        self._releases = 0
        self._stuck: set[Call] = set()
        self._spare = 0  # Slots that were added because all others were stuck.
        self._client = client
        self._finished = finished

    def start(self, assignment: Mapping[str, Any]) -> None:
        call_id = assignment["call"]
        call = Call(assignment, self._client, Log(self.outbox, {"call": call_id}))
        definition = self._definitions.get(call.process)
        if definition is None:
            self._finished(call_id, failure(f"this program has no function for {call.process}", retry=False))
            return
        if definition.kind == "workflow":
            job = self.serve_workflow(definition, assignment, call)
        else:
            job = Job(loop=self.loop).start(self._serve_step(definition, assignment, call))
        self.running[call_id], job.on_end = job, functools.partial(self._report, call_id, call)
        if job.done():
            self._report(call_id, call, job)

    def _report(self, call_id: Any, call: Call, job: Job) -> None:
        del self.running[call_id]
        try:
            result = job.result()
        except asyncio.CancelledError:
            result = failure(CANCELLED)
        except Exception as error:
            log.exception("cannot serve %s in workflow %d", call.process, call.instance)
            result = failure_of(error)
        self._finished(call_id, result)

    def cancel(self, call_id: Any) -> None:
        if call_id in self.running:
            self.running[call_id].cancel()

    async def _serve_step(self, definition: Definition, assignment: Mapping[str, Any], call: Call) -> Result:
        try:
            function = functools.partial(definition.function, **definition.decode(assignment["input"]))
        except Exception as error:
            return {**failure_of(error), "retry": False}
        convert: Callable[[Any], bytes] = functools.partial(encode_step_result, definition)
        wrapped = around_step(definition.middleware, call, function)
        result = await self.attempt(call, wrapped, encode if definition.kind == "process" else convert).outcome()
        if definition.kind == "process" and isinstance(result, dict) and result.get("type") == "NonRetryableError":
            del result["type"]  # A .flow workflow sees the message as it was given.
        return result

    def take_slot(self) -> bool:
        if not self._vacant or (self.pauses and not self.pauses.may_start()):
            return False
        self._vacant -= 1
        return True

    async def wait_for_slot(self, briefly: bool) -> bool:
        """With `briefly`, it waits only while the slots change hands quickly.

        A run without a slot costs two more round trips, and two replays if its function leaves the cache meanwhile.
        """
        granted = self.loop.create_future()
        try:
            self._queue[granted] = None
            self._grant()
            for _ in range(SLOT_WAITS if briefly and self.slots else 0):
                enough = self._releases + self._concurrency
                await asyncio.wait([granted], timeout=SLOT_WAIT_SECONDS)
                if granted.done() or self._releases < enough:
                    break
            if not briefly:
                await granted
            while granted.done() and self.pauses and not self.pauses.may_start():
                await self.pauses.confirmed.wait()
            return granted.done()
        except asyncio.CancelledError:
            self._vacant += granted.done() and not granted.cancelled()
            raise
        finally:
            self._queue.pop(granted, None)
            self._grant()

    def _grant(self) -> None:
        while self._vacant and self._queue:
            self._vacant -= 1
            self._queue.popitem(last=False)[0].set_result(None)

    @property
    def slots(self) -> int:
        """The number of attempts that it can run now or after those in progress."""
        return max(self._concurrency + self._spare - len(self.abandoned), 0)

    def attempt(
        self, call: Call, function: Callable[[], Any], convert: Callable[[Any], bytes], timeout: float | None = None,
        has_slot: bool = False,
    ) -> Attempt:
        call._worker, call._chunks = self._worker, Output(self.sender, call._assignment.get("call"))
        attempt = Attempt(self, call, function, convert, timeout, has_slot or self.take_slot())
        if attempt.has_slot:
            self._begin(attempt)
        else:
            attempt.waiting = Job(loop=self.loop).start(self._wait_and_begin(attempt))
        return attempt

    async def _wait_and_begin(self, attempt: Attempt) -> None:
        attempt.has_slot = await self.wait_for_slot(briefly=False)
        self._begin(attempt)

    def _begin(self, attempt: Attempt) -> None:
        seconds = attempt.timeout
        if seconds is None:
            seconds = attempt.call._assignment.get("timeout_ms", 0) / 1000 or math.inf
        else:
            attempt.timer = self.loop.call_later(seconds, self._expire, attempt)
        self.deadlines[attempt.call] = time.monotonic() + seconds
        attempt.is_running = True
        if _is_async(attempt.function):
            self._begin_async(attempt, None)
        else:
            work = functools.partial(self._context.copy().run, attempt.work)
            self._threads.call(work, functools.partial(self._code_ended, attempt))

    def _begin_async(self, attempt: Attempt, awaitable: Awaitable[Any] | None) -> None:
        work, ended = functools.partial(attempt.work_async, awaitable), functools.partial(self._code_ended, attempt)
        cancelled: Result = {"error": CANCELLED, "retry": True}
        self._steps.start(attempt.call, self._context.copy(), work, ended, cancelled)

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
        if attempt.timer:
            attempt.timer.cancel()
        if isinstance(outcome, BaseException):
            attempt.set_exception(RuntimeError(f"cannot run the step: {outcome!r}"))
        else:
            attempt.set_result(outcome)
        attempt.call._chunks.close(abandoned=attempt.call._is_cancelled)
        if not attempt.is_running:
            self._free(attempt)
        on_end, attempt.on_end = attempt.on_end, None
        if on_end:
            on_end()

    def _free(self, attempt: Attempt) -> None:
        call = attempt.call
        if call in self._stuck and self._spare:
            self._spare -= 1
        elif attempt.has_slot:
            self._releases += 1
            self._vacant += 1
            self._grant()
        self.deadlines.pop(call, None)
        if call in self.abandoned:
            self._stuck.discard(call)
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
                self._vacant += 1
                self._grant()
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

"""Runs the calls of a worker, whether they arrive over HTTP or as the lines of a pool program."""

import asyncio
import collections
import contextlib
import contextvars
import decimal
import functools
import hashlib
import inspect
import logging
import math
import threading
import time
import types
from pathlib import Path
from typing import Any, Awaitable, Callable, Coroutine, Generator, Mapping

from . import directories, error_classes, failures
from .attempt_context import UNCHANGED, keep_decimals_or_warn, separate
from .client import Client, File, StrPath
from .coding import has_encoded
from .definitions import Definition
from .directories import Directory
from .errors import (
    MESSAGE_CHARACTERS, APIError, Error, NondeterminismError, NonRetryableError, RetryableError, UnreadableValueError,
    describe, leaves, storable,
)
from .json_text import INLINE_BYTES, VALUE_BYTES, TypedText, encode, encode_packed
from .limits import enforcing
from .logs import Log, Outbox, Public, current_log, log, step_logger
from .middleware import around_step
from .pauses import Pauses
from .records import ATOMS
from .reporting import Reporter
from .retirement import Limits
from .sending import pack, pack_bare, pack_result
from .signals import may_be_ctrl_c
from .step_loop import StepLoop
from .streams import Output, Sender, Stream
from .threads import ParallelThreads, in_thread
from .timeouts import Timeouts
lazy import shutil
lazy import tempfile
lazy from .operations import Operation

SLOT_WAIT_SECONDS = 0.1
SLOT_WAITS = 10
STUCK_SECONDS = 2.0
CANCELLED = "the call was cancelled"
PLAIN = ATOMS | {list, dict}

type Result = bytes | dict[str, Any]  # The output as JSON, or the members that describe a failure.

running_call: contextvars.ContextVar[Call | None] = contextvars.ContextVar("clusterd_call", default=None)


class Call:
    """One attempt of a call.

    `cancelled` is set when the result is no longer needed; a function that is not async should check it during long
    work. `traceparent` is the W3C trace context with which the instance was started, if any.
    """

    _worker = ""
    _directory: str | None = None
    _scratch: tempfile.TemporaryDirectory[str] | None = None
    _is_cancelled = False
    _has_timed_out = False  # The cluster has cancelled it for that reason.
    _has_crashed = False  # Its child process has died.
    _is_executing = False  # Its code runs in this process. This stays correct after the worker's loop has ended.
    _is_reported = False  # The middleware has been told of its failure.
    _chunks = Output(None)
    # Only a run has these:
    _run: Operation[Any] | None = None
    _kept: list[bytes]  # The text of its result, if the encoder has given one.
    _began_at = math.inf  # On the monotonic clock.

    def __init__(self, assignment: Mapping[str, Any], client: Client | None, output: Log | None = None) -> None:
        self.log = output or Log(None)
        self.process: str = assignment["process"]
        self.instance: int = assignment["instance"]
        self.ref: int = assignment["ref"]
        self.attempt: int = assignment["attempt"]
        self.traceparent: str | None = assignment.get("traceparent")
        self._assignment = assignment
        self._client = client

    @property
    def idempotency_key(self) -> str:
        """32 hexadecimal digits that are the same in all attempts, and differ between steps, forks and clusters."""
        text = f"{self._assignment['lineage']} {self.instance} {self.ref} {self.process}"
        return hashlib.sha256(text.encode()).hexdigest()[:32]

    @property
    def cancelled(self) -> threading.Event:
        """Is set when the result is no longer needed."""
        # Few steps look at it, and it is costly to create. Any thread may be the first.
        event: threading.Event = self.__dict__.get("_event") or self.__dict__.setdefault("_event", threading.Event())
        return event

    def _cancel(self) -> None:
        self._is_cancelled = True
        self._chunks.close(abandoned=True)
        self.cancelled.set()

    @property
    def logger(self) -> logging.LoggerAdapter[logging.Logger]:
        """Writes to this call's log at every level, from any thread."""
        return logging.LoggerAdapter(step_logger, {"clusterd_log": self.log})

    @property
    def directory(self) -> Path:
        """A directory for this call's files, which is deleted afterwards."""
        self._directory = self._directory or self._assignment.get("directory")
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
        return self._client.download(argument, self._new_path(directories.local_name(argument)))

    def output_file(self, path: StrPath, *, keep_mode: bool = False) -> File | Any:
        """Returns the value that stands for a local file in a result, after uploading it if necessary.

        A pool program gets a `str`, which it may return as a File. Any stands for that case in the annotation.
        `keep_mode` is as for Client.upload. A pool program's files always keep their modes.
        """
        if self._client is not None:
            return self._client.upload(path, keep_mode=keep_mode)
        if Path(path).resolve().is_relative_to(self.directory.resolve()):
            return str(Path(path).resolve())
        return str(shutil.copy(path, tempfile.mkdtemp(dir=self.directory)))

    def input_directory(self, argument: Directory | str) -> Path:
        """Returns the local path of a Directory argument, after downloading it if necessary."""
        if isinstance(argument, str):
            return Path(argument)
        if self._client is None:
            raise NonRetryableError("the argument is not of type Directory")
        return self._client.download_directory(argument, self._new_path(directories.check_name(argument["name"])))

    def output_directory(self, path: StrPath) -> Directory | Any:
        """Returns the value that stands for a local directory in a result, after uploading it if necessary."""
        if self._client is not None:
            return self._client.upload_directory(path)
        # The node reads it only after the call, and follows no link out of the call's directory.
        found, empty = directories.list_tree(Path(path))
        copy = self._new_path(directories.name_of(Path(path)))
        for each in [copy, *(copy / each for each in empty), *((copy / each).parent for each in found)]:
            each.mkdir(parents=True, exist_ok=True)
        for name in found:
            shutil.copy(Path(path, name), copy / name)
        return str(copy)

    def _new_path(self, name: str) -> Path:
        return Path(tempfile.mkdtemp(dir=self.directory), name)

    def _describe(self) -> str:
        return Public(f"the step {self.process} of workflow {self.instance}")

    def enter(self) -> None:
        for variable, value in self._run.variables.items() if self._run else ():
            if variable is not current_log and value is not UNCHANGED:
                variable.set(value)
        running_call.set(self)
        current_log.set(self.log)

    def close(self) -> None:
        if self._run:
            self._run._execution.release(self)
        try:
            if self._scratch is not None:
                self._scratch.cleanup()
        except OSError as error:
            log.warning("cannot delete the directory of %s: %s", self._describe(), error)


def current_call() -> Call:
    """Returns the call that the running function is serving. Raises Error outside a step."""
    if call := running_call.get():
        return call
    raise Error("current_call() must be called from a worker's function")


def failure(message: str, retry: bool = True) -> dict[str, Any]:
    return {"error": storable(message, MESSAGE_CHARACTERS), "retry": retry}


def failure_of(error: BaseException, call: Call | None = None) -> dict[str, Any]:
    scope = call._run._execution.definition.scope if call and call._run else None
    final = any(isinstance(leaf, (NonRetryableError, NondeterminismError)) for leaf in leaves(error))
    delays = [leaf.after for leaf in leaves(error) if isinstance(leaf, RetryableError) and leaf.after is not None]
    after = {"retry_after_ms": math.ceil(max(delays) * 1000)} if delays else {}
    described = describe(error)
    described["traceback"] += error_classes.line_for(error)
    return {**described, "retry": not final, **after, **failures.members_of(error, scope)}


def render(call_id: bytes, result: Result) -> bytes:
    """`call_id` is the call's id as JSON."""
    if isinstance(result, TypedText):
        return b'{"call":%b,"output":%b,"metadata":{"types":%b}}' % (call_id, result, result.types)
    if isinstance(result, bytes):
        return b'{"call":%b,"output":%b}' % (call_id, result)
    return b'{"call":%b,%b' % (call_id, encode(result)[1:])


def convert_output(convert: Callable[[Any], bytes], output: Any) -> Result:
    try:
        text = convert(output)
    except Exception as error:  # The step has had its effect, so nothing here may lead to another attempt.
        return failure(f"the result cannot be sent as JSON: {error}", retry=False)
    if len(text) > VALUE_BYTES:
        return failure(f"the result has {len(text)} bytes, but the limit is 64 MiB; return a file", retry=False)
    return text


def encode_step_result(definition: Definition | None, has_types: bool, output: Any) -> bytes:
    hint = definition.hints.get("return", object) if definition else Any
    is_simple = hint in (str, bool, float, type(None)) or (hint is int and type(output) is not float)
    # The cluster checks the simplest types, and reports a mismatch with the cause "type".
    packed = pack(output, "the result", hint) if is_simple else pack_result(output, hint)
    return encode_packed(packed) if has_types and packed.types is not None else encode(packed.data)


def encode_process_result(output: Any) -> bytes:
    """The cluster checks it against the type in the .flow file."""
    return encode(pack_bare(output, "the result"))


def prepare_step(definition: Definition, call: Call) -> tuple[Callable[[], Any], Callable[[Any], bytes]]:
    """Returns the function with its arguments and middleware, and the function that encodes its result."""
    types = call._assignment.get("args_types")
    arguments = enforcing(definition.decode, call._assignment["input"], types)
    function = functools.partial(definition.function, **arguments)
    convert: Any = functools.partial(encode_step_result, definition, "args_types" in call._assignment)
    if definition.kind == "process":
        convert = encode_process_result
    return around_step(definition.middleware, call, function), convert


def failure_of_arguments(error: Exception, call: Call) -> Result:
    if isinstance(error, UnreadableValueError):  # The cluster counts no retry for this type.
        return {**failure(str(error)), "type": type(error).__name__}
    call.log.raised = error
    return {**failure_of(error), "retry": False, "metadata": {"rejected": True}}


class _Resumption:
    __await__: Any = (None,).__iter__  # It yields once, and costs much less than a generator.


RESUMPTION: Awaitable[None] = _Resumption()  # Suspends a Job until its `resume` is called.


class Work:
    """Something that is done for a call, and ends with a result. `on_end` gets this object as soon as it has one."""

    def __init__(self, call: Call) -> None:
        self.call = call
        self.result: Result | None = None
        self.on_end: Callable[[Any], None] | None = None
        self._future: asyncio.Future[Result] | None = None

    def finish(self, result: Result) -> None:
        if self.result is None:
            self.result = result
            if self._future is not None and not self._future.done():
                self._future.set_result(result)
            if self.on_end:
                self.on_end(self)

    def future(self) -> asyncio.Future[Result]:
        if self._future is None:
            self._future = asyncio.get_running_loop().create_future()
            if self.result is not None:
                self._future.set_result(self.result)
        return self._future

    def __await__(self) -> Generator[Any, None, Result]:
        return self.future().__await__()


class Job(Work):
    """Serves a call by driving a coroutine directly. Unlike a task, it needs no turn of the loop to continue.

    The coroutine may await futures and RESUMPTION, and must not await anything after it has been cancelled. An
    exception and a cancellation become failures.
    """

    def start(self, coroutine: Coroutine[Any, Any, Result]) -> Job:
        self._coroutine = coroutine
        self.resume()
        return self

    def resume(self, error: Exception | None = None) -> None:
        """Raises `error`, if there is one, in the coroutine."""
        if self.result is not None:
            return
        try:
            self._awaited = self._coroutine.send(None) if error is None else self._coroutine.throw(error)
            if self._awaited is not None:
                self._awaited.add_done_callback(self._wake)
        except StopIteration as end:
            self.finish(end.value)
        except Exception as mistake:
            log.exception("cannot serve %s in workflow %d", self.call.process, self.call.instance)
            self.finish(failure_of(mistake))

    def _wake(self, _: object) -> None:
        self.resume()

    def cancel(self) -> None:
        if self.result is None:
            if self._awaited is not None:
                self._awaited.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                self._coroutine.throw(asyncio.CancelledError())
            self.finish(failure(CANCELLED))


class Code:
    """The function of an attempt. `work` and `work_async` run it in the caller's context, which they change."""

    def __init__(self, call: Call, function: Callable[[], Any], convert: Callable[[Any], bytes], keeps_error: bool):
        self.call, self.function, self.convert, self._keeps_error = call, function, convert, keeps_error
        self.awaitable: Awaitable[Any] | None = None  # What the function has returned in a thread.
        self._decimals = decimal.DefaultContext  # The settings with which it began.

    def work(self) -> Any:
        """Returns the result, or what the function has returned if that must be awaited."""
        self.call.enter()
        self.call._is_executing, self.call._began_at = True, time.monotonic()
        try:
            self._decimals = separate()
            output = self.function()
            keep_decimals_or_warn(self._decimals, self.call.process)
            is_awaitable = type(output) not in PLAIN and inspect.isawaitable(output)
            return output if is_awaitable else convert_output(self.convert, output)
        except BaseException as error:
            return self._failed(error)
        finally:
            self.call._is_executing = False

    async def work_async(self) -> Result:
        self.call.enter()
        if self.awaitable is None:
            self.call._began_at = time.monotonic()
        try:
            self._decimals = separate()
            output = await (self.function() if self.awaitable is None else self.awaitable)
            keep_decimals_or_warn(self._decimals, self.call.process)
            return convert_output(self.convert, output)
        except GeneratorExit:
            raise
        except asyncio.CancelledError as error:
            if self.call._is_cancelled or ((task := asyncio.current_task()) and task.cancelling()):
                raise
            return self._failed(error)
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt) and may_be_ctrl_c(error):
                raise
            return self._failed(error)

    def _failed(self, error: BaseException) -> Result:
        keep_decimals_or_warn(self._decimals, self.call.process)
        if not isinstance(error, (NonRetryableError, RetryableError)):
            with contextlib.suppress(ValueError):  # Logging raises it if a step has closed sys.stderr.
                log.error("%s failed in workflow %d", Public(self.call.process), self.call.instance, exc_info=error)
        if self._keeps_error:  # Otherwise the error would only keep the variables of the step alive.
            self.call.log.raised = error
        return failure_of(error, self.call)


class Attempt(Work, Code):
    """Runs a step. It begins with `Runner.begin`, or else with `outcome`, which waits for a slot.

    Cancelling it gives a failure at once, and the code keeps its slot until it returns.
    """

    def __init__(self, runner: Runner, call: Call, function: Callable[[], Any], convert: Callable[[Any], bytes]):
        Work.__init__(self, call)
        Code.__init__(self, call, function, convert, bool(runner.reporter.hooks))
        self.runner: Runner = runner
        self.has_slot = False
        call._worker, call._chunks = runner.worker, Output(runner.sender, call._assignment.get("call"))
        if runner.reporter.hooks:
            runner.report_failure(self)

    def cancel(self) -> None:
        if self.result is None and self.has_slot:
            self.runner.abandon(self, failure(CANCELLED))
        elif self.result is None:
            self.call._is_cancelled = True
            self.runner.end(self, None)

    def resume(self, output: Any) -> None:
        self.runner.end(self, output)

    def give_back(self) -> None:
        self.call._is_reported = True
        self.runner.end(self, {**failure("no child process was ready"), "unstarted": True})

    async def outcome(self) -> Result:
        """Returns the result when the cluster has the chunks."""
        try:
            if not self.has_slot:
                if self.runner.refuses_calls:
                    self.give_back()
                    return await self
                if not self.runner.take_slot():
                    await self.runner.wait_for_slot(briefly=False)
                self.runner.begin(self)
            result = await self
        except asyncio.CancelledError:
            self.cancel()
            raise
        refusal = await self.call._chunks.flush() if self.call._chunks.count else None
        if refusal is None or (isinstance(result, dict) and refusal.reason != "limit"):
            return result
        return failure(refusal.message, retry=refusal.reason != "limit")


class Runner:
    """Runs at most `concurrency` functions at a time. `finished` gets the id and the result of every call.

    Attributes:
        deadlines: The attempts whose code is running, with the time at which each times out.
        abandoned: Those of them that were cancelled or have timed out. They keep their slots until their code ends.
        on_change: Is called when the code of an abandoned attempt has ended, or a slot was added.
        retire: Is called when the process has to be replaced, with the reason and whether that is a stuck step.
    """

    serve_workflow: Callable[[Definition, Mapping[str, Any], Call], Job]

    def __init__(
        self, definitions: Mapping[str, Definition], concurrency: int, client: Client | None,
        finished: Callable[[Any, Result], None], steps: StepLoop, worker: str = "", limits: Limits = Limits(),
    ) -> None:
        self.retire: Callable[[str, bool], None] = lambda reason, is_stuck: None
        self.reporter = Reporter(next((each.middleware for each in definitions.values()), ()))
        self._limits = limits
        self._is_limited = bool(limits.max_calls or limits.max_memory)
        self._ended = 0  # Attempts whose code has run.
        self.deadlines: dict[Call, float] = {}
        self._timeouts = Timeouts(self._expire)
        self.abandoned: set[Call] = set()
        self.on_change: Callable[[], None] = lambda: None
        self.loop = asyncio.get_running_loop()
        self.context = contextvars.copy_context()
        self.pauses: Pauses | None = None
        self._steps = steps
        self.threads = ParallelThreads()
        self.running: dict[Any, Job] = {}
        self.outbox = Outbox() if client else None
        self.sender = Sender(client.transport, worker, client._coder) if client else None
        self.worker = worker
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
        if definition is not None and definition.kind == "workflow":
            job = self.serve_workflow(definition, assignment, call)
        else:
            job = Job(call).start(self._serve_step(definition, call))
            if self.reporter.hooks:
                self.report_failure(job)
        if self.reporter.hooks:
            self.reporter.attempt_begins(call)
        self.running[call_id], job.on_end = job, self._report
        if job.result is not None:
            self._report(job)

    def report_failure(self, job: Work) -> None:
        job.future().add_done_callback(lambda _: self.reporter.attempt_ended(job.call, job.result or b""))

    def _report(self, job: Job) -> None:
        assert job.result is not None
        self._finished(call_id := job.call._assignment["call"], job.result)
        del self.running[call_id]

    def cancel(self, call_id: Any, timed_out: bool = False) -> None:
        if call_id in self.running:
            self.running[call_id].call._has_timed_out = timed_out
            self.running[call_id].call._is_cancelled = True
            self.running[call_id].cancel()

    async def _serve_step(self, definition: Definition | None, call: Call) -> Result:
        if definition is None:
            return failure(f"this program has no function for {call.process}", retry=False)
        try:
            is_plain_input = definition.kind == "process" or "is_plain" in call._assignment
            message = {"args": call._assignment["input"], "args_types": call._assignment.get("args_types")}
            if not is_plain_input and has_encoded(message):
                await self.decode(message)
                if message["args_types"]:
                    call._assignment = {**call._assignment, "args_types": message["args_types"]}
            attempt = self._prepare(definition, call)
        except Exception as error:
            return failure_of_arguments(error, call)
        result = await attempt.outcome()
        if definition.kind == "process" and isinstance(result, dict) and result.get("type") == "NonRetryableError":
            del result["type"]  # A .flow workflow sees the message as it was given.
        if definition.kind == "process" and isinstance(result, bytes) and len(result) > INLINE_BYTES:
            return failure(f"the result has {len(result)} bytes, more than any value_max allows; return a file", False)
        return result

    @property
    def refuses_calls(self) -> bool:
        return False

    def _prepare(self, definition: Definition, call: Call) -> Attempt:
        return Attempt(self, call, *prepare_step(definition, call))

    async def decode(self, message: dict[str, Any]) -> None:
        if self._client:
            await in_thread(functools.partial(self._client._coder.open, message))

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
            self._add_slots(0)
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
            self._add_slots(0)

    def _add_slots(self, count: int) -> None:
        self._vacant += count
        while self._vacant and self._queue:
            self._vacant -= 1
            self._queue.popitem(last=False)[0].set_result(None)

    @property
    def slots(self) -> int:
        """The number of attempts that it can run now or after those in progress."""
        slots = self._concurrency + self._spare - len(self.abandoned)
        return max(min(slots, self._limits.max_calls - self._ended) if self._limits.max_calls else slots, 0)

    def is_at_work(self, call: Call) -> bool:
        """Whether the attempt's code runs, and is not stuck."""
        return call in self.deadlines and call not in self._stuck

    def begin(self, attempt: Attempt) -> None:
        """The caller has taken a slot for it."""
        call, attempt.has_slot = attempt.call, True
        seconds = call._run.timeout if call._run else call._assignment.get("timeout_ms", 0) / 1000 or math.inf
        self.deadlines[call] = until = time.monotonic() + seconds
        if call._run:  # The cluster times the other steps.
            self._timeouts.add(attempt, until)
        self._execute(attempt)

    def _execute(self, attempt: Attempt) -> None:
        if _is_async(attempt.function):
            self._steps.start(attempt)
        else:
            self.threads.call(functools.partial(self.context.copy().run, attempt.work), attempt.resume)

    def end(self, attempt: Attempt, output: Any) -> None:
        """Takes what the code of an attempt has given: a result, an awaitable, or None if it was cancelled."""
        if not isinstance(output, (bytes, dict)):
            if isinstance(output, BaseException):
                log.error("cannot run %s", attempt.call._describe(), exc_info=output)
                output = failure_of(RuntimeError(f"cannot run the step: {output!r}"))
            elif output is None or attempt.result is not None:
                output = failure(CANCELLED)
            else:
                attempt.awaitable = output
                return self._steps.start(attempt)
        try:
            self._timeouts.remove(attempt, None)
            self._free(attempt.call, attempt.has_slot)
        finally:
            attempt.finish(output)

    def _expire(self, attempt: Attempt) -> None:
        why = f", while the event loop was blocked by {self._steps.blocked_by}" if self._steps.blocked_by else ""
        if (run := attempt.call._run) and attempt.result is None:
            result = failure(f"the attempt took longer than {run.timeout:g} s{why}")
            self.abandon(attempt, {**result, "timed_out": True})

    def abandon(self, attempt: Attempt, result: Result) -> None:
        attempt.call._cancel()
        self._steps.cancel(attempt.call)
        self.abandoned.add(attempt.call)
        self.loop.call_later(STUCK_SECONDS, self._check_stuck, attempt.call)
        attempt.finish(result)

    def _free(self, call: Call, has_slot: bool) -> None:
        if self._spare and call in self._stuck:
            self._spare -= 1
        elif has_slot:
            self._releases += 1
            self._vacant += 1
            if self._queue:
                self._add_slots(0)
        if self.deadlines.pop(call, None) is not None:
            self._ended += 1
            if self._is_limited and (reason := self._limits.reached(self._ended)):
                self.retire(reason, False)
        if call in self.abandoned:
            self._stuck.discard(call)
            self.abandoned.remove(call)
            self.on_change()
        call._chunks.close()
        call.close()

    def _check_stuck(self, call: Call) -> None:
        """One slot always remains. A worker without any would get no activations either, and stop every instance."""
        if call in self.abandoned:
            self._stuck.add(call)
            if self._limits.exits_when_stuck and (left := self.deadlines[call] - time.monotonic()) < math.inf:
                self.loop.call_later(max(left + STUCK_SECONDS, 0), self._check_overdue, call)
            if len(self._stuck) >= self._concurrency + self._spare:
                self._spare += 1
                self._add_slots(1)
                self.on_change()
            text = (
                f"{call._describe()} has timed out or was cancelled, but its code still runs; this worker has "
                f"{len(self._stuck)} such steps, and offers {self.slots} of its {self._concurrency} slots. "
                "Give blocking calls a timeout, or check current_call().cancelled"
            )
            log.warning("%s", Public(text))
            call.log.warn(text)

    def _check_overdue(self, call: Call) -> None:
        if call in self.abandoned:
            log.warning(
                "a retry of %s waits until this attempt ends or the worker exits; with exit_when_stuck=False, it would "
                "not wait", call._describe(),
            )
            self.retire(f"{call._describe()} still runs after its timeout", True)


def _is_async(function: Any) -> bool:
    """The first test only saves time."""
    inner = function.func if type(function) is functools.partial else function
    if isinstance(inner, types.FunctionType):
        if (is_async := inner.__code__.co_flags & inspect.CO_COROUTINE != 0) or not inner.__dict__:
            return is_async
    return inspect.iscoroutinefunction(function)

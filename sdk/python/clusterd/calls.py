"""Runs the calls of a worker, whether they arrive over HTTP or as the lines of a pool program."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import inspect
import logging
import shutil
import tempfile
import threading
from pathlib import Path
from typing import Any, Awaitable, Callable, Mapping, Union

from .client import Client, File, StrPath
from .definitions import Definition
from .errors import MESSAGE_CHARACTERS, Error, NondeterminismError, NonRetryableError, describe, leaves, storable
from .logs import Log, Outbox, current_log, log, step_logger
from .threads import in_thread
from .transport import VALUE_BYTES, encode
from .values import to_json

SLOT_WAIT_SECONDS = 0.1
SLOT_WAITS = 10

Result = Union[bytes, "dict[str, Any]"]  # The output as JSON, or the members that describe a failure.

_current: contextvars.ContextVar[Call] = contextvars.ContextVar("clusterd_call")


class Call:
    """One attempt of a call.

    `instance` and `ref` are the same for every attempt, so together they make an idempotency key. `cancelled` is set
    when the result is no longer needed; a function that is not async should check it during long work.
    """

    def __init__(self, assignment: Mapping[str, Any], client: Client | None, output: Log | None = None) -> None:
        self.log = output or Log(None)
        self.process: str = assignment["process"]
        self.instance: int = assignment["instance"]
        self.ref: int = assignment["ref"]
        self.attempt: int = assignment["attempt"]
        self.cancelled = threading.Event()
        self._client = client
        self._given_directory: str | None = assignment.get("directory")
        self._scratch: contextlib.ExitStack = contextlib.ExitStack()
        self._directory: str | None = None

    @property
    def logger(self) -> logging.LoggerAdapter[logging.Logger]:
        """Writes to this call's log at every level, from any thread."""
        return logging.LoggerAdapter(step_logger, {"clusterd_log": self.log})

    @property
    def directory(self) -> Path:
        """A directory for this call's files, which is deleted afterwards."""
        if self._directory is None:
            self._directory = self._given_directory or self._scratch.enter_context(tempfile.TemporaryDirectory())
        return Path(self._directory)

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

    def enter(self) -> None:
        _current.set(self)
        current_log.set(self.log)

    def close(self) -> None:
        self._scratch.close()


def current_call() -> Call:
    """Returns the call that the running function is serving. Raises Error outside a step."""
    try:
        return _current.get()
    except LookupError:
        raise Error("current_call() must be called from a worker's function") from None


def failure(message: str, retry: bool = True) -> dict[str, Any]:
    return {"error": storable(message, MESSAGE_CHARACTERS), "retry": retry}


def failure_of(error: BaseException) -> dict[str, Any]:
    found = describe(error)
    final = any(isinstance(leaf, (NonRetryableError, NondeterminismError)) for leaf in leaves(error))
    return {"error": found["message"], "type": found["type"], "traceback": found["traceback"], "retry": not final}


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
    except (TypeError, ValueError, RecursionError) as error:
        return failure(f"the result cannot be sent as JSON: {error}", retry=False)
    if len(text) > VALUE_BYTES:
        return failure(f"the result has {len(text)} bytes, more than any value_max allows; return a file", retry=False)
    return text


def encode_step_result(output: Any) -> bytes:
    return encode(to_json(output))


class Runner:
    """Runs at most `concurrency` functions at a time. `finished` gets the id and the result of every call."""

    serve_workflow: Callable[[Definition, Mapping[str, Any], Call], Awaitable[Result]]

    def __init__(
        self,
        definitions: Mapping[str, Definition],
        concurrency: int,
        client: Client | None,
        finished: Callable[[Any, Result], None],
    ) -> None:
        self.running: dict[Any, tuple[Call, asyncio.Task[Result]]] = {}
        self.outbox = Outbox() if client else None
        self._definitions = definitions
        self._slots = asyncio.Semaphore(concurrency)
        self._concurrency = concurrency
        self._releases = 0
        self._client = client
        self._finished = finished

    def start(self, assignment: Mapping[str, Any]) -> None:
        call_id = assignment["call"]
        call = Call(assignment, self._client, Log(self.outbox, {"call": call_id}))

        def done(task: asyncio.Task[Result]) -> None:
            self.running.pop(call_id, None)
            error = None if task.cancelled() else task.exception()
            if error is not None:
                log.error("cannot serve %s in workflow %d", call.process, call.instance, exc_info=error)
                self._finished(call_id, failure_of(error))
            else:
                self._finished(call_id, failure("the call was cancelled") if task.cancelled() else task.result())

        task = asyncio.ensure_future(self._serve(assignment, call))
        task.add_done_callback(done)
        self.running[call_id] = call, task

    def cancel(self, call_id: Any) -> None:
        if call_id in self.running:
            call, task = self.running[call_id]
            call.cancelled.set()
            task.cancel()

    def cancel_all(self) -> None:
        for call_id in self.running:
            self.cancel(call_id)

    async def _serve(self, assignment: Mapping[str, Any], call: Call) -> Result:
        definition = self._definitions.get(call.process)
        if definition is None:
            return failure(f"this program has no function for {call.process}", retry=False)
        if definition.kind == "workflow":
            return await self.serve_workflow(definition, assignment, call)
        try:
            function = functools.partial(definition.function, **definition.decode(assignment["input"]))
        except Exception as error:
            return {**failure_of(error), "retry": False}
        result = await self.attempt(call, function, encode if definition.kind == "process" else encode_step_result)
        if definition.kind == "process" and isinstance(result, dict) and result.get("type") == "NonRetryableError":
            del result["type"]  # A .flow workflow sees the message as it was given.
        return result

    async def take_slot(self, patient: bool) -> bool:
        """Takes a free slot. If `patient`, it also waits for one while the slots change hands quickly.

        A run without a slot costs two more round trips, and two replays if its function leaves the cache meanwhile.
        """
        if not self._slots.locked():
            return await self._slots.acquire()
        if not patient:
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

    def attempt(
        self, call: Call, function: Callable[[], Any], convert: Callable[[Any], bytes], timeout: float | None = None,
        has_slot: bool = False,
    ) -> asyncio.Task[Result]:
        """Cancelling the task ends it at once. A thread cannot be stopped, and keeps its slot until it returns."""
        loop = asyncio.get_running_loop()
        thread: asyncio.Future[Any] | None = None
        expired = False

        def work() -> tuple[Any, Result | None]:
            try:
                output = function()
                return output, None if inspect.isawaitable(output) else convert_output(convert, output)
            except BaseException as error:
                return None, self._failed(call, error)

        def expire() -> None:
            nonlocal expired
            expired = True
            call.cancelled.set()
            task.cancel()

        async def run() -> Result:
            nonlocal has_slot, thread
            has_slot = has_slot or await self._slots.acquire()
            call.enter()
            timer = None if timeout is None else loop.call_later(timeout, expire)
            try:
                if inspect.iscoroutinefunction(function):
                    return convert_output(convert, await function())
                thread = in_thread(work)
                output, result = await asyncio.shield(thread)
                return convert_output(convert, await output) if result is None else result
            except asyncio.CancelledError:
                call.cancelled.set()
                if expired:
                    return {**failure(f"the attempt took longer than {timeout:g} s"), "timed_out": True}
                return failure("the call was cancelled")
            except (KeyboardInterrupt, GeneratorExit):
                raise
            except BaseException as error:
                return self._failed(call, error)
            finally:
                if timer is not None:
                    timer.cancel()

        def clean_up(_: object) -> None:
            if thread is not None and not thread.done():
                thread.add_done_callback(clean_up)
                return
            if has_slot:
                self._releases += 1
                self._slots.release()
            call.close()

        task = loop.create_task(run())
        task.add_done_callback(clean_up)
        return task

    @staticmethod
    def _failed(call: Call, error: BaseException) -> Result:
        if not isinstance(error, NonRetryableError):
            log.error("%s failed in workflow %d", call.process, call.instance, exc_info=error)
        return failure_of(error)

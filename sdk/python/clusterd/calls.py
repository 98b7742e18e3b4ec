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
from typing import Any, Callable, Mapping, TypeVar

from .client import Client, File, StrPath
from .errors import Error, NonRetryableError
from .transport import encode

T = TypeVar("T")

MESSAGE_CHARACTERS = 4000
log = logging.getLogger("clusterd")
_current: contextvars.ContextVar[Call] = contextvars.ContextVar("clusterd_call")


class Call:
    """One attempt of a call.

    `instance` and `ref` are the same for every attempt, so together they make an idempotency key. `cancelled` is set
    when the result is no longer needed; a function that is not async should check it during long work.
    """

    def __init__(self, assignment: Mapping[str, Any], client: Client | None) -> None:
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

    def close(self) -> None:
        self._scratch.close()


def current_call() -> Call:
    """Returns the call that the running function is serving."""
    try:
        return _current.get()
    except LookupError:
        raise Error("current_call() must be called from a worker's function") from None


def in_thread(function: Callable[[], T]) -> asyncio.Future[T]:
    """Unlike asyncio.to_thread, this has no thread limit, and a stuck function does not keep the program alive."""
    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()

    def report(setter: Callable[[Any], None], value: Any) -> None:
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            loop.call_soon_threadsafe(lambda: None if future.done() else setter(value))

    def run() -> None:
        try:
            report(future.set_result, function())
        except BaseException as error:
            passable = isinstance(error, Exception) and not isinstance(error, StopIteration)
            report(future.set_exception, error if passable else RuntimeError(repr(error)))

    threading.Thread(target=contextvars.copy_context().run, args=(run,), daemon=True).start()
    return future


def failure(call_id: Any, message: str, retry: bool = True) -> bytes:
    text = message[:MESSAGE_CHARACTERS].replace("\0", "\ufffd").encode(errors="replace").decode()
    return encode({"call": call_id, "error": text, "retry": retry})


class Runner:
    """Runs at most `concurrency` functions at a time. `finished` gets the id and the encoded result of every call."""

    def __init__(
        self,
        functions: Mapping[str, Callable[..., Any]],
        concurrency: int,
        client: Client | None,
        finished: Callable[[Any, bytes], None],
    ) -> None:
        self.running: dict[Any, tuple[Call, asyncio.Task[bytes]]] = {}
        self._functions = functions
        self._slots = asyncio.Semaphore(concurrency)
        self._client = client
        self._finished = finished
        self._in_threads: set[Call] = set()

    def start(self, assignment: Mapping[str, Any]) -> None:
        call_id = assignment["call"]
        call = Call(assignment, self._client)

        def done(task: asyncio.Task[bytes]) -> None:
            self.running.pop(call_id, None)
            self._finished(call_id, failure(call_id, "the call was cancelled") if task.cancelled() else task.result())

        task = asyncio.ensure_future(self._attempt(call_id, call, assignment["input"]))
        task.add_done_callback(done)
        self.running[call_id] = call, task

    def cancel(self, call_id: Any) -> None:
        if call_id in self.running:
            call, task = self.running[call_id]
            call.cancelled.set()
            if call not in self._in_threads:  # A thread cannot be interrupted, so it keeps its slot until it returns.
                task.cancel()

    def cancel_all(self) -> None:
        for call, task in self.running.values():
            call.cancelled.set()
            task.cancel()

    async def _attempt(self, call_id: Any, call: Call, arguments: Mapping[str, Any]) -> bytes:
        _current.set(call)
        try:
            async with self._slots:
                output = await self._invoke(call, arguments)
        except NonRetryableError as error:
            return failure(call_id, str(error), retry=False)
        except Exception as error:
            log.exception("%s failed in workflow %d", call.process, call.instance)
            return failure(call_id, f"{type(error).__name__}: {error}")
        finally:
            call.close()
        try:
            return encode({"call": call_id, "output": output})
        except (TypeError, ValueError, RecursionError) as error:
            return failure(call_id, f"the result cannot be sent as JSON: {error}", retry=False)

    async def _invoke(self, call: Call, arguments: Mapping[str, Any]) -> Any:
        function = self._functions.get(call.process)
        if function is None:
            raise NonRetryableError(f"this program has no function for {call.process}")
        if inspect.iscoroutinefunction(function):
            return await function(**arguments)
        self._in_threads.add(call)
        try:
            output = await in_thread(functools.partial(function, **arguments))
        finally:
            self._in_threads.discard(call)
        return await output if inspect.isawaitable(output) else output

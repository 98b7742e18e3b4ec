"""The main function of a child process, which runs one attempt at a time in its main thread.

The parent sends a Setup, and then an assignment whenever the child is ready. It closes the connection to end the child.
The child sends pairs of a kind and a value:

    broken     It cannot load the program, for this reason.
    imported   The files of the modules that it has imported since the last such message.
    declared   How it declares each step.
    ready      It waits for an assignment.
    line       A line for the attempt's log.
    chunk      The name of a stream and a chunk. The parent responds with None, or with an exception to raise.
    directory  The attempt's directory, which the parent deletes if the child dies.
    result     The attempt's result, and whether the child is ready again.
"""

import asyncio
import contextlib
import contextvars
import decimal
import faulthandler
import fcntl
import functools
import io
import multiprocessing
import os
import signal
import sys
import threading
import traceback
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, Iterator, Mapping, NamedTuple

from .. import logs, masking, signals, surroundings
from ..attempt_context import share_decimals
from ..calls import CANCELLED, Call, Code, Result, failure, failure_of_arguments, prepare_step
from ..client import Client
from ..errors import Error, storable
from ..middleware import with_failure_hook
from ..reporting import failure_of_attempt, report_and_wait
from ..retirement import Limits
from ..step_loop import containing_exits
from ..step_threads import separate_threads
from ..streams import Stream
from ..transport import Transport
from .changes import declared, imported_files
from .main_module import PackageMain, restore_name
from .program import Loader, Program


class Setup(NamedTuple):
    load: Loader
    package: PackageMain | None
    names: list[str]
    limits: Limits
    secrets: frozenset[str]  # The program may have removed them from the environment.
    decimals: decimal.Context
    shares_decimals: bool
    start_method: str
    test_node: Transport | None


class _Channel(logs.Log):
    """The connection as one attempt uses it, from any thread. Lines are sent at once, so that they survive a crash."""

    def __init__(self, connection: Connection) -> None:
        super().__init__(logs.Outbox())
        self._connection, self._process = connection, os.getpid()
        self._lock = threading.RLock()  # A signal handler may log.
        self._has_ended = False

    def send(self, kind: str, value: Any) -> bool:
        """Returns False after the result, so that a thread which the step has left cannot disturb the next attempt."""
        if self._process != os.getpid():
            return False
        with self._lock:
            if self._has_ended:
                return False
            self._has_ended = kind == "result"
            self._connection.send((kind, value))
            if kind == "chunk" and (refusal := self._connection.recv()):
                raise refusal
            return True

    def write(self, line: str) -> None:
        self.send("line", storable(line, logs.LINE_CHARACTERS))

    def write_chunk(self, stream: str, text: bytes) -> None:
        if not self.send("chunk", (stream, text)):
            raise Error(f"cannot write to the stream {stream}, because the step has ended or runs in another process")


class _Call(Call):
    def __init__(self, assignment: Mapping[str, Any], client: Client, channel: _Channel) -> None:
        super().__init__(assignment, client, channel)
        self._channel = channel

    @property
    def directory(self) -> Path:
        path = super().directory
        if self._scratch:
            self._channel.send("directory", str(path))
        return path

    def stream(self, name: str) -> Stream:
        return Stream(name, self._channel.write_chunk)


def _load(setup: Setup) -> Program:
    """A package's main module without a guard may do anything, so it runs only if the steps need it."""
    if setup.package:
        if not setup.package.is_guarded:
            with contextlib.suppress(Error):
                return _load(setup._replace(package=None))
        setup.package.run()
    definitions, client = setup.load()
    if missing := [name for name in setup.names if name not in definitions]:
        raise Error(f"importing the program does not define {missing[0]}; define it at the top level of a module")
    return definitions, client


class _Server:
    def __init__(self, connection: Connection, setup: Setup) -> None:
        self._connection, self._limits = connection, setup.limits
        self._files: set[str] = set()
        try:
            self._definitions, self._client = _load(setup)
        finally:
            connection.send(("imported", self._new_files()))
        restore_name()
        connection.send(("declared", {name: declared(self._definitions[name]) for name in setup.names}))
        self._hooks = with_failure_hook(self._definitions[setup.names[0]].middleware)
        self._attempts = 0
        if self._client._codec:
            logs.keep_private(self._definitions)

    def _new_files(self) -> set[str]:
        self._module_count = len(sys.modules)
        new = imported_files() - self._files
        self._files |= new
        return new

    @functools.cached_property
    def _loop(self) -> asyncio.AbstractEventLoop:
        """All async steps use one loop, because the program's connection pools are bound to it."""
        loop = asyncio.new_event_loop()
        loop.set_exception_handler(logs.log_stray_error)
        separate_threads(loop, is_new=True)
        return loop

    def serve(self) -> None:
        with logs.collecting(), contextlib.suppress(EOFError, ConnectionError):
            self._connection.send(("ready", None))
            while self._serve_one(self._connection.recv()):
                pass

    def _serve_one(self, assignment: Mapping[str, Any]) -> bool:
        """Returns False if this process has reached a limit, or the attempt has closed its output."""
        channel = _Channel(self._connection)
        call = _Call(assignment, self._client, channel)
        had_output = _has_output()
        with _ending_timers(channel):
            result = self._run(call)
        call.close()
        if len(sys.modules) != self._module_count:
            channel.send("imported", self._new_files())
        self._attempts += 1
        limit = self._limits.reached(self._attempts)
        if had_output and not _has_output():
            limit = "a step has closed sys.stdout or sys.stderr"
            channel.warn(f"{limit}, so its child process is replaced")
        failed = failure_of_attempt(call, result) if self._hooks else None
        channel.send("result", (result, not limit and not failed))
        if failed:  # Only this process has the exception with its traceback.
            report_and_wait(self._hooks, failed)
            if not limit:
                self._connection.send(("ready", None))
        if limit:
            with contextlib.suppress(ValueError):  # Logging raises it if sys.stderr is closed.
                logs.log.warning("a child process of this worker is replaced, because %s", logs.Public(limit))
        return not limit

    def _run(self, call: Call) -> Result:
        try:
            code = Code(call, *prepare_step(self._definitions[call.process], call), keeps_error=bool(self._hooks))
        except Exception as error:
            return failure_of_arguments(error, call)
        output = contextvars.copy_context().run(code.work)
        if isinstance(output, (bytes, dict)):
            return output
        code.awaitable = output
        return self._loop.run_until_complete(_finish(code))


def _has_output() -> bool:
    try:
        return not any(getattr(each, "closed", False) for each in (sys.stdout, sys.stderr))
    except ValueError:  # Its buffer was detached.
        return False


@contextlib.contextmanager
def _ending_timers(log: _Channel) -> Iterator[None]:
    """Cancels the timers that would interrupt a later attempt. One that was already repeating is the program's."""
    timers = signal.ITIMER_REAL, signal.ITIMER_VIRTUAL, signal.ITIMER_PROF
    intervals = {timer: signal.getitimer(timer)[1] for timer in timers}
    yield
    faulthandler.cancel_dump_traceback_later()
    for timer, interval in intervals.items():
        is_programs = interval and signal.getitimer(timer)[1] == interval
        if not is_programs and signal.setitimer(timer, interval, interval)[0]:
            log.warn("an alarm or interval timer was still set at the end of the step, and is cancelled")


async def _finish(code: Code) -> Result:
    try:
        with containing_exits():
            return await code.work_async()
    except asyncio.CancelledError:
        return failure(CANCELLED)


def _die_with_parent(parent: Connection) -> None:
    """The parent never writes to this pipe, so it becomes readable only when the parent has died."""
    def watch() -> None:
        parent.poll(None)
        os.killpg(0, signal.SIGKILL)

    if sys.platform == "linux":  # The kernel kills the process group, even while a step holds the interpreter lock.
        fcntl.fcntl(parent, fcntl.F_SETOWN, -os.getpid())
        fcntl.fcntl(parent, fcntl.F_SETSIG, signal.SIGKILL)
        fcntl.fcntl(parent, fcntl.F_SETFL, os.O_ASYNC)
        if parent.poll():  # It died while this process imported the program.
            watch()
    else:
        threading.Thread(target=watch, name="clusterd-parent", daemon=True).start()


def _stop_pools() -> None:
    """multiprocessing waits for the processes of a pool before it runs the hook that stops them, so this runs it first.

    joblib and concurrent.futures register these hooks through a private function of threading.
    """
    hooks = getattr(threading, "_threading_atexits", [])
    while hooks:
        hooks.pop()()


def main(connection: Connection, parent: Connection) -> None:
    os.setsid()
    _die_with_parent(parent)
    os.set_inheritable(connection.fileno(), False)
    os.register_at_fork(after_in_child=connection.close)
    faulthandler.enable(2)
    if isinstance(sys.stdout, io.TextIOWrapper):  # A killed process loses what it has buffered.
        sys.stdout.reconfigure(line_buffering=True)
    # A service manager signals all processes, but the parent decides when an attempt is abandoned.
    with connection, signals.stopping(lambda: None), contextlib.ExitStack() as stack:
        try:
            setup: Setup = connection.recv()
            masking.add_forms(setup.secrets)
            decimal.setcontext(setup.decimals)
            multiprocessing.set_start_method(setup.start_method, force=True)
            if setup.test_node:
                stack.enter_context(surroundings.entering(setup.test_node))
            server = _Server(connection, setup)
            if setup.shares_decimals:
                share_decimals()
        except Exception as error:
            with contextlib.suppress(ConnectionError):
                connection.send(("broken", str(error) if isinstance(error, Error) else traceback.format_exc()))
        else:
            server.serve()
    _stop_pools()

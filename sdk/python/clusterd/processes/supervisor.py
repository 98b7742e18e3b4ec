"""Starts a child process, reads its messages, and ends it together with its descendants."""

import contextlib
import multiprocessing
import os
import select
import shutil
import signal
import socket
import threading
import time
import weakref
from multiprocessing.connection import Connection
from typing import Any, Iterator

from ..calls import Attempt
from ..errors import Error, NonRetryableError, message_of
from ..retirement import EXIT_SECONDS
from . import descendants
from .child import main

CHECK_MS = 500
REAP_SECONDS = 0.005

_spawning = multiprocessing.get_context("spawn")
_reaping = threading.Lock()  # Starting a process also reaps the others, which is not thread-safe.

# A child learns of its parent's death when these close, so a process that the parent forks must not keep them open.
_parent_ends: weakref.WeakSet[Connection] = weakref.WeakSet()
_forking = threading.Lock()


def _close_after_fork() -> None:
    _forking.release()
    for each in _parent_ends:
        each.close()


os.register_at_fork(before=_forking.acquire, after_in_parent=_forking.release, after_in_child=_close_after_fork)


class Child:
    """A thread of its own creates it, reads its `messages` and calls `finish`. Any thread may use the other methods."""

    attempt: Attempt | None = None
    is_killed = False
    _directory: str | None = None
    _has_ended = False

    def __init__(self) -> None:
        with _forking:
            self._connection, theirs = _spawning.Pipe()
            watched, self._alive = _spawning.Pipe(duplex=False)
            _parent_ends.update([self._connection, self._alive])
        self._process = _spawning.Process(target=main, args=(theirs, watched), name="clusterd-child")
        self._closing = threading.Lock()
        with theirs, watched, _reaping:
            self._process.start()
            assert self._process.pid
            self._mark = descendants.mark(self._process.pid)

    def send(self, pickled: bytes) -> None:
        with self._closing, contextlib.suppress(OSError):  # If the child has died, its messages end too.
            self._connection.send_bytes(pickled)

    def messages(self) -> Iterator[tuple[str, Any]]:
        """Handles what the attempt writes, and yields the other messages until the child closes or dies."""
        readable = select.poll()
        readable.register(self._connection, select.POLLIN)
        with contextlib.suppress(EOFError, OSError):
            while True:
                while not readable.poll(CHECK_MS):
                    if self._exit_code() is not None:  # One of its descendants keeps the connection open.
                        return
                kind, value = self._connection.recv()
                if kind == "line" and self.attempt:
                    self.attempt.call.log.write(value)
                elif kind == "chunk" and self.attempt:
                    self._connection.send(_write_chunk(self.attempt, *value))
                elif kind == "directory":
                    self._directory = value
                else:
                    if kind == "result":
                        self._directory = None
                    yield kind, value

    def stop(self) -> None:
        """Lets an idle child exit in order, so that it can flush its traces."""
        with self._closing, contextlib.suppress(OSError):
            with socket.socket(fileno=os.dup(self._connection.fileno())) as copy:
                copy.shutdown(socket.SHUT_RDWR)

    def kill(self) -> None:
        self.is_killed = True
        if (pid := self._process.pid) and not self._has_ended:
            # The tree has those that have left the process group, and the group has those whose parent has exited.
            tree = descendants.tree(pid) if self._exit_code() is None else []
            if self._mark:  # The group includes the trackers, so it is left to `finish`.
                descendants.kill(each for each in tree if not descendants.is_tracker(each))
            else:
                descendants.kill([*tree, -pid])

    def finish(self) -> str:
        """Waits until the process has ended, and says how."""
        until = time.monotonic() + EXIT_SECONDS
        while self._exit_code() is None and time.monotonic() < until:
            time.sleep(REAP_SECONDS)
        self.kill()
        while (code := self._exit_code()) is None:
            time.sleep(REAP_SECONDS)
        self._has_ended = True
        if self._mark and (pid := self._process.pid):
            descendants.kill_marked(self._mark)
            descendants.kill([-pid])
        with self._closing, _forking:
            self._connection.close()
            self._alive.close()
        if self._directory:
            shutil.rmtree(self._directory, ignore_errors=True)
        return f"exited with code {code}" if code >= 0 else f"was killed by signal {-code} ({signal.strsignal(-code)})"

    def _exit_code(self) -> int | None:
        with _reaping:
            return self._process.exitcode


def _write_chunk(attempt: Attempt, stream: str, text: bytes) -> Exception | None:
    try:
        attempt.call._chunks.write(stream, text)
    except Exception as error:  # The exception of a codec may not be picklable.
        why = message_of(error)
        return NonRetryableError(why) if isinstance(error, NonRetryableError) else Error(why)
    return None

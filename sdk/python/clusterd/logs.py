"""Collects what steps and workflow functions log through `logging`, until a poll takes it to the cluster."""

import asyncio
import collections
import contextlib
import contextvars
import functools
import logging
import os
import sys
from typing import Any, Callable, Iterable, Iterator

from .errors import storable

LINE_CHARACTERS = 16_000
PENDING_LINES = 10_000
PENDING_CHARACTERS = 1 << 19
POLL_CHARACTERS = 1 << 20
WITHHELD = "(withheld because of the codec)"

log = logging.getLogger("clusterd")
step_logger = logging.getLogger("clusterd.step")
step_logger.setLevel(logging.DEBUG)
current_log: contextvars.ContextVar[Any] = contextvars.ContextVar("clusterd_log", default=None)
warn_once = functools.lru_cache(maxsize=256)(lambda text: log.warning("%s", text))


class Public(str):
    """Text for `log` that has no value and no text of an error."""


class _Privacy(logging.Filter):
    """A node stores what the task of a job prints. With a codec, `log` there shows only arguments known to be safe."""

    is_on = False
    names: set[str] = set()

    def _shown(self, value: object) -> object:
        if isinstance(value, (int, Public)) or (isinstance(value, str) and value in self.names):
            return value
        return f"{type(value).__name__} {WITHHELD}" if isinstance(value, BaseException) else WITHHELD

    def filter(self, record: logging.LogRecord) -> bool:
        if self.is_on:
            args = record.args if isinstance(record.args, tuple) else (record.args,)
            text = str(record.msg) % tuple(map(self._shown, args)) if args else str(record.msg)
            record.msg = f"{text}: {self._shown(record.exc_info[1])}" if record.exc_info else text
            record.args, record.exc_info = (), None
        return True


privacy = _Privacy()
log.addFilter(privacy)


def keep_private(names: Iterable[str]) -> None:
    """For a worker with a codec, whose functions have these names."""
    privacy.is_on |= bool(os.environ.get("CLUSTERD_BUILD") or os.environ.get("CLUSTERD_ALLOCATION"))
    privacy.names.update(names)


def log_stray_error(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    if privacy.is_on:
        log.error("nothing has caught an exception on the event loop", exc_info=context.get("exception"))
    else:
        loop.default_exception_handler(context)


def print_logs(logs: Iterable[dict[str, Any]]) -> None:
    """Prints the `logs` of a poll instead of sending them."""
    for each in logs:
        instance = each["call"].split("-")[0]
        sys.stderr.write(f"the log of workflow {instance}: {WITHHELD}\n" if privacy.is_on else each["text"])


def warn(text: str) -> None:
    """Writes to the log of the running step or workflow function, or else to the program's."""
    target = current_log.get()
    if target is None:
        warn_once(text)
    else:
        target.warn(text)


class Log:
    """The unsent lines of one attempt or activation. Any thread may write.

    `address` is the `call` and `ref` under which they are sent, and None until the cluster knows of the attempt.
    """

    raised: BaseException | None = None  # The exception that has ended the step or the function.
    _lines: collections.deque[str] | None = None  # Most logs stay empty.
    _characters = _skipped = 0

    def __init__(self, outbox: Outbox | None, address: dict[str, Any] | None = None) -> None:
        self.address = address
        self._outbox = outbox

    def warn(self, text: str) -> None:
        if self._outbox is None:
            log.warning("%s", text)
        elif text not in (warned := vars(self).setdefault("_warned", set())):
            warned.add(text)
            self.write(f"warning: {text}")

    def write(self, line: str) -> None:
        if self._outbox is None or self._outbox.process != os.getpid():
            return
        lines = self._lines or vars(self).setdefault("_lines", collections.deque())
        lines.append(storable(line, LINE_CHARACTERS) + "\n")
        self._characters += min(len(line), LINE_CHARACTERS)
        with contextlib.suppress(IndexError):  # The poller has just taken the lines.
            while self._characters > PENDING_CHARACTERS or len(lines) > PENDING_LINES:
                self._characters -= len(lines.popleft())
                self._skipped += 1
        self.send_to(self.address)

    def send_to(self, address: dict[str, Any] | None) -> None:
        self.address = address or self.address
        if self._lines and self._outbox is not None and self.address is not None:
            self._outbox.waiting[self] = None

    def take(self) -> str:
        skipped, self._skipped, self._characters = self._skipped, 0, 0
        lines = [f"[{skipped} lines were logged too quickly and are missing]\n"] if skipped else []
        if waiting := self._lines:
            with contextlib.suppress(IndexError):
                for _ in range(len(waiting)):
                    lines.append(waiting.popleft())
        return "".join(lines)


class Outbox:
    def __init__(self) -> None:
        self.waiting: dict[Log, None] = {}
        self.process = os.getpid()

    def take(self, is_wanted: Callable[[str], bool]) -> tuple[list[dict[str, Any]], set[str]]:
        """Returns the `logs` of a poll for the calls that are wanted, and those calls whose logs did not all fit."""
        taken, left, size = [], set(), 0
        for each in list(self.waiting):
            if not (each.address and is_wanted(each.address["call"])):
                continue
            if size > POLL_CHARACTERS:
                left.add(each.address["call"])
                continue
            del self.waiting[each]
            if text := each.take():
                taken.append({**each.address, "text": text})
                size += len(text)
        return taken, left


class _Handler(logging.Handler):
    users = 0

    def emit(self, record: logging.LogRecord) -> None:
        try:
            target = getattr(record, "clusterd_log", None) or current_log.get()
            if target is not None and record.name != log.name:
                target.write(self.format(record))
        except Exception:
            self.handleError(record)
        if privacy.is_on and record.name == step_logger.name:
            return
        # Without this handler, logging would have printed the record for lack of any other.
        if logging.lastResort and record.levelno >= logging.lastResort.level and logging.root.handlers == [self]:
            if not logging.getLogger(record.name).handlers or record.name == "root":
                logging.lastResort.handle(record)


_handler = _Handler()
_handler.setFormatter(logging.Formatter("%(levelname)s %(name)s: %(message)s"))


@contextlib.contextmanager
def collecting() -> Iterator[None]:
    """In a program that has not configured logging, this collects from the level INFO up."""
    root = logging.getLogger()
    unconfigured = not root.handlers and root.level == logging.WARNING
    if unconfigured:
        root.setLevel(logging.INFO)
    _handler.users += 1
    root.addHandler(_handler)
    try:
        yield
    finally:
        _handler.users -= 1
        if not _handler.users:
            root.removeHandler(_handler)
        if unconfigured:
            root.setLevel(logging.WARNING)

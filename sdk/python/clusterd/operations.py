"""What the methods of a workflow's context return."""

import asyncio
import contextvars
import functools
import math
import sys
import types
from typing import TYPE_CHECKING, Any, Coroutine, Generator, Mapping, NoReturn

from .asyncio_private import GATHER, is_relay
from .closures import Capture
from .handles import NO_VALUE, SignalType, signal_name
from .json_text import encode_value
from .loop import Future, Task
from .refusals import refuses
from .sending import pack
from .transport import Seconds, milliseconds
from .writing import to_json
lazy from .execution import Execution

# The cluster refuses a whole answer for a number beyond these, which would leave the instance waiting.
RANGES = {
    "retries": (0, 1_000_000), "priority": (-1000, 1000), "instance": (1, 2 ** 63 - 1),
    **dict.fromkeys(["ms", "until_ms", "timeout_ms", "delay_ms", "backoff_ms", "backoff_max_ms"], (0, 2 ** 53)),
    "concurrency": (1, 1_000_000), "deadline_ms": (1, 2 ** 53), "batch_max": (1, 1000), "since_ms": (0, 2 ** 53),
}
NOT_RECORDED: Mapping[str, Any] = types.MappingProxyType({})


def encode_command(op: str, name: str, members: Mapping[str, Any]) -> bytes:
    """Raises TypeError or ValueError if the cluster would refuse it."""
    return _command(op, name, **members) if members or type(name) is not str else _plain_command(op, name)


def _command(op: str, name: str, /, **members: Any) -> bytes:
    for each in members.get("names", [name]):
        if not isinstance(each, str) or not 1 <= len(each.encode()) <= 256:
            raise ValueError(f"the name of a {op} must be text of 1 to 256 bytes, but is {each!r:.300}")
    for member, value in members.items():
        if member in RANGES and not (type(value) is int and RANGES[member][0] <= value <= RANGES[member][1]):
            low, high = RANGES[member]
            raise ValueError(f"{member} must be a whole number from {low} to {high}, but is {value!r:.100}")
    is_nameless = op in ("sleep", "stop", "identify", "await") or "names" in members
    return encode_value({"op": op, **({} if is_nameless else {"name": name}), **members})


_plain_command = functools.lru_cache(maxsize=1024)(_command)


class Operation[T](Future[T]):
    """A future for the outcome of an operation, which begins when it is created.

    Await it, cancel it, or pass it to asyncio.gather, wait, wait_for or create_task.
    """

    # Without slots, each operation would grow a dictionary several times.
    __slots__ = (
        "op", "name", "recorded", "ref", "issued_seq", "issued_ms", "cleans_up", "works", "capture",
        "handles", "variables", "timeout", "interruptions", "awaits_call", "_execution", "_age", "_end",
    )

    issued_seq: int
    issued_ms: int
    cleans_up: bool  # It was issued while its task handled a cancellation.
    handles: bool  # It was issued while its task handled any exception.
    works: bool  # It is a step, or a child that is not detached.
    hint: Any = Any  # The type of its result.
    where = "the result"  # A refusal uses these words for the result.
    task: asyncio.Task[Any] | None = None  # The task that has last awaited a child.
    is_adapted = False  # An agent's framework gets its error, and would expect the attributes of its own classes.
    # Only a run has these:
    capture: Capture
    variables: contextvars.Context
    timeout: float
    interruptions: int  # The length of `ctx.interrupted` at its call.
    awaits_call: bool  # Only the cluster may start it.
    # Only a wait for a signal has this, so that it can be repeated:
    members: Mapping[str, Any]

    def __init__(self, execution: Execution, op: str, name: str) -> None:
        self._age, self._end = next(execution.loop.ages), math.inf
        asyncio.Future.__init__(self, loop=execution.loop)
        self.op: str = op
        self.name: str = name
        self.recorded: Mapping[str, Any] = NOT_RECORDED
        self.ref: int = 0
        self._execution = execution

    def _expect(self, hint: Any, where: str) -> None:
        """Sets the type of its result."""
        if hint is not Any:
            self.hint, self.where = hint, where

    def cancel(self, msg: Any = None) -> bool:
        """Stops the operation. Returns False if its outcome has arrived already."""
        if not self.done():
            self._execution.cancel(self)
        return super().cancel(msg)


class Wait[T](Operation[T]):
    """A wait for a signal. It tells the execution whether the function has received the signal that it took."""

    observed = False  # The function may have reacted to its outcome, so a replay needs that.
    abandoned = False  # It was cancelled after it had ended.
    replies = False  # It gives a Request, so the function replies by itself.
    is_flag = False  # Its signal has no value, so to observe it is to read it.
    listeners = 0  # The number of its callbacks.
    request: Any = None  # The id of the request that it took.

    def _hand_over(self) -> None:
        if self._execution.taken.pop(self.ref, None) and not self.replies:
            self._execution.reply(self.request, {"value": None})

    def _observe(self) -> None:
        if super().done() and sys._getframe(2).f_globals.get("__package__") != __package__:
            self.observed = True

    def done(self) -> bool:
        self._observe()
        return super().done()

    def add_done_callback(self, callback: Any, /, **options: Any) -> None:
        self._observe()
        self.listeners += 1
        super().add_done_callback(callback, **options)

    def remove_done_callback(self, callback: Any, /) -> int:
        removed = super().remove_done_callback(callback)
        self.listeners -= removed
        return removed

    def result(self) -> T:
        if super().done() and not (self.abandoned and is_relay(sys._getframe(1), GATHER)):
            self._hand_over()
        return super().result()

    def __await__(self) -> Generator[Any, None, T]:
        value = yield from super().__await__()
        self._hand_over()
        if isinstance(task := asyncio.current_task(), Task) and task.parent and self.request is None:
            self._execution.loop.carriers[task] = self.ref, self._execution.seq
        return value

    def cancel(self, msg: Any = None) -> bool:
        if self.ref in self._execution.taken:
            self.abandoned = True
            self._execution.abandoned.append(self)
        return super().cancel(msg)

    def leave_unread(self) -> None:
        """Returns its signal to the queue, unless the function has read it. The journal keeps the outcome."""
        execution = self._execution
        if self.is_flag and self.observed:
            self._hand_over()
        if execution.taken.pop(self.ref, None):
            execution.tell("unread", {"ref": self.ref})

    def give_back(self) -> None:
        """Returns its signal to the queue. The journal loses the outcome, so it ends cancelled, as in a replay."""
        del self._execution.taken[self.ref]
        self._execution.open[self.ref] = self
        self._execution.cancel(self)
        self.dismissed, self.__class__ = True, _GivenBack


class _GivenBack(Wait[Any]):
    """A wait that has returned its signal. It acts as a cancelled future, because asyncio cannot take a result back."""

    def cancelled(self) -> bool:
        return True

    def result(self) -> NoReturn:
        raise asyncio.CancelledError

    def exception(self) -> NoReturn:
        raise asyncio.CancelledError

    def __await__(self) -> NoReturn:
        raise asyncio.CancelledError


if TYPE_CHECKING:  # create_task is declared to take only coroutines, but the workflow's loop takes operations too.
    class Pending[T](Operation[T], Coroutine[Any, Any, T]):
        pass
else:
    Pending = Operation


class Child[T](Pending[T]):
    """A child instance. Awaiting it gives its result, or raises StepError.

    `cancel()` ends the wait at once, and cancels the child unless it is detached.
    """

    def __await__(self) -> Generator[Any, None, T]:
        self.task = asyncio.current_task()
        return super().__await__()

    def signal[V](self, name: str | SignalType[V], value: V = NO_VALUE, *, key: Any = None) -> Pending[None]:
        """Sends the child a signal, with a `value` and a `key` as for Client.signal.

        Returns:
            An operation that ends when the signal is stored, or raises StepError if the child has finished.
        """
        name = signal_name(name)
        members = {"child": self.ref, **message(self._execution, "send", name, value), "key": to_json(key)}
        return self._execution.issue("send", name, members)  # type: ignore[return-value]

    def ask(
        self, name: str, value: Any = None, *, key: Any = None, timeout: Seconds | None = None, type: Any = Any
    ) -> Pending[Any]:
        """Sends the child a request, as Context.ask does."""
        return ask(self._execution, {"child": self.ref}, name, value, key, timeout, type)

    def stop(self) -> Pending[None]:
        """Cancels the child, even a detached one. Awaiting the child then waits until it has compensated."""
        self._execution.stopped.add(self.ref)
        return self._execution.issue("stop", "stop", {"child": self.ref})  # type: ignore[return-value]

    def id(self) -> Pending[int]:
        """Returns an operation that gives the child's instance id."""
        return self._execution.issue("identify", "identify", {"child": self.ref})  # type: ignore[return-value]


def message(execution: Execution, op: str, name: str, value: Any) -> dict[str, Any]:
    """Returns the members for the value of a signal or a request."""
    where = f"the {'signal' if op == 'send' else 'request'} {name}"
    return pack(value, where, Any, refuses(execution, op, name)).members()


def ask(
    execution: Execution, target: Mapping[str, Any], name: str, value: Any, key: Any, timeout: Seconds | None, hint: Any
) -> Pending[Any]:
    members = {**target, **message(execution, "ask", name, value), "key": to_json(key)}
    if timeout is not None:
        members["timeout_ms"] = milliseconds(timeout)
    operation = execution.issue("ask", name, members)
    operation._expect(hint, "the reply")
    return operation  # type: ignore[return-value]

"""One run of a workflow function: outcomes go in, commands come out.

It does no I/O. The worker, `Worker.check` and `clusterd.testing` all drive it, by the rules of
docs/reference/code-protocol.md. Given the operations of a journal, it compares them with those of the function
instead of issuing them again.
"""

from __future__ import annotations

import asyncio
import contextvars
import hashlib
import json
import sys
import traceback
from typing import Any, Callable, Iterable, Mapping, NamedTuple

from .context import Context
from .definitions import Definition
from .errors import NondeterminismError, SignalTimeout, StepError, describe, leaves
from .logs import Log, current_log
from .loop import HANDLED, Loop, note_handling
from .operations import Operation
from .transport import encode, encode_value, milliseconds
from .values import to_json
from .watchdog import TICK_SECONDS, TICKS, Interrupted, Watch

Entry = Mapping[str, Any]

FAILED_AT = "_clusterd_failed_at"
# The cluster refuses a whole answer for a number beyond these, which would leave the instance waiting.
RANGES = {
    "retries": (0, 1_000_000), "priority": (-1000, 1000), "instance": (1, 2 ** 63 - 1),
    **dict.fromkeys(["ms", "until_ms", "timeout_ms", "delay_ms", "backoff_ms", "backoff_max_ms"], (0, 2 ** 53)),
}


class Command(NamedTuple):
    op: str
    ref: int
    seq: int  # The outcome during which it was issued.
    text: bytes


class Blocked(Exception):
    """The function cannot continue with this code. The instance waits for another worker."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


def _line_of(frames: Iterable[Any]) -> str:
    """Names the innermost frame that belongs to the user's code."""
    for frame in reversed(list(frames)):
        if frame.f_globals.get("__package__") not in (__package__, "asyncio", "contextlib"):
            return f"{frame.f_code.co_filename}:{frame.f_lineno}"
    return "an unknown line"


def _label(operation: Entry) -> str:
    return str(operation["op"]) + ("" if operation["name"] == operation["op"] else f" \"{operation['name']}\"")


class Execution:
    def __init__(self, definition: Definition, instance: int, journal: Iterable[Entry] = ()) -> None:
        self.definition = definition
        self.instance = instance
        self.loop = Loop(lambda seconds: self.issue("sleep", "sleep", {"ms": milliseconds(seconds)}), instance * 40503)
        self.commands: list[Command] = []
        self.open: dict[int, Operation[Any]] = {}
        self.invoked: dict[str, Definition] = {}  # The functions that it has called or started.
        self.after = 0  # What the function did up to this outcome is recorded already.
        self.seq = 0
        self.time_ms = 0
        self.token: str | None = None
        self.log = Log(None)
        self.ended = False
        self._recorded = {entry["ref"]: entry for entry in journal if entry["type"] == "operation"}
        self._first_ref = self._next_ref = self._started_ms = self._settled = self._draws = self._users = 0
        self._seed = self._source = ""
        self._changes: dict[str, bool] = {}
        self._main: asyncio.Task[None] | None = None
        self._blocked: Blocked | None = None
        self._cancel_requested = False
        self._dropped = False

    # For the driver

    def deliver(self, outcome: Entry) -> None:
        """Runs the function until it is idle. Raises Blocked."""
        if outcome["seq"] <= self.seq or self.ended:
            return
        self.seq, self.time_ms, self._draws = outcome["seq"], max(outcome["time_ms"], self.time_ms), 0
        self._source = str(outcome.get("ref", outcome["type"]))
        self._started_ms = self._started_ms or self.time_ms
        self.loop.seconds = (self.time_ms - self._started_ms) / 1000
        if outcome["type"] == "start":
            self._begin(outcome)
        elif outcome["type"] == "cancel":
            self._cancel_requested = True
            if self._main is not None:
                self._main.cancel()
        elif outcome["ref"] >= self._next_ref:
            raise self._mismatch(self._recorded.get(outcome["ref"]), f"waits at {self._waiting_line()}")
        elif outcome["ref"] in self.open:
            self._resolve(self.open.pop(outcome["ref"]), outcome)
        self._run(self.loop.run_until_idle)
        if self._blocked:
            raise self._blocked
        if self.loop.errors:
            self._fail(self.loop.errors[0]["exception"])

    def conclude(self) -> None:
        """To be called after the last outcome. Raises Blocked."""
        for recorded in self._recorded.values():
            if recorded["op"] != "changed":
                raise self._mismatch(recorded, self._ending() if self.ended else f"waits at {self._waiting_line()}")
            self._next_ref = max(self._next_ref, recorded["ref"] + 1)
        self._recorded = {}
        for operation in () if self.ended else self.open.values():
            if operation.recorded.get("cancelled"):
                where = f"still waits for it at {self._waiting_line()}, although it was cancelled"
                raise self._mismatch(operation.recorded, where)
        if not self.ended and not self.open:
            self._fail(NondeterminismError(
                f"the function waits at {self._waiting_line()} for something that is not durable, and nothing can wake "
                "it; await the operations of ctx, and do other work inside ctx.run"
            ))

    def sent(self, count: int) -> None:
        """Forgets the first commands, which have been put in an answer."""
        self._settled = max([self._settled] + [each.seq for each in self.commands[:count] if each.op == "cancel"])
        del self.commands[:count]

    def retain(self) -> None:
        """Delays the effect of `drop` until `release`, because a run's closure shares the function's variables."""
        self._users += 1

    def release(self) -> None:
        self._users -= 1
        if self._dropped:
            self.drop()

    def drop(self) -> None:
        """Unwinds the function. What it does meanwhile has no effect."""
        self._dropped = self.ended = True
        if not self._users:
            self.loop.halted = False
            self._run(self.loop.unwind)
            self.open.clear()

    def _run(self, function: Callable[[], None]) -> None:
        watch = Watch(self._halt)
        watch.run(function)
        if watch.stack is not None:
            lines = "".join(watch.stack.format()[-3:])
            self._blocked = Blocked("stalled", (
                f"the function did not yield for {TICKS * TICK_SECONDS:g} s; do long work inside ctx.run. "
                f"It was at:\n{lines.rstrip()}"
            ))

    def _halt(self) -> None:
        self.ended = self.loop.halted = True

    def write(self, line: str) -> None:
        """Takes what the function logs."""
        if self.seq > self.after and not self.ended:
            self.log.write(line)

    # The function's life

    def _begin(self, start: Entry) -> None:
        self._first_ref = self._next_ref = start["first_ref"]
        self._seed = start["seed"]
        try:
            arguments = self.definition.decode(start["args"])
        except Exception as error:
            if self._recorded:
                raise Blocked("error", f"cannot convert the recorded arguments: {error}") from error
            self._fail(error)
            return
        context = contextvars.Context()
        context.run(current_log.set, self)
        self._main = context.run(self.loop.create_task, self._call(arguments))

    async def _call(self, arguments: Mapping[str, Any]) -> None:
        try:
            result = await self.definition.function(Context(self), **arguments)
            try:
                self.end("return", {"value": to_json(result)})
            except (TypeError, ValueError, RecursionError) as error:
                raise TypeError(f"the result of {self.definition.name} cannot be stored: {error}") from None
        except (Interrupted, GeneratorExit):
            pass
        except BaseException as error:
            if isinstance(error, asyncio.CancelledError) and self._cancel_requested:
                self.end("cancelled", {})
            else:
                self._fail(error)

    def _fail(self, error: BaseException) -> None:
        if self.ended:
            return
        # Failing cancels what is open anyway, and a retry can undo that.
        self.commands = [each for each in self.commands if each.op != "cancel" or each.seq <= self._settled]
        found = describe(error)
        self.end("fail", {
            "error": found["message"], "type": found["type"], "traceback": found["traceback"],
            "settled": self._settled, "compensated": self._has_compensated(error, set()),
        })

    def _has_compensated(self, error: BaseException | None, seen: set[int]) -> bool:
        if error is None or id(error) in seen:
            return False
        seen.add(id(error))
        if hasattr(error, FAILED_AT):
            return bool(getattr(error, FAILED_AT) <= self._settled)
        related = [error.__cause__ or error.__context__, *leaves(error)]
        return hasattr(error, HANDLED) or any(self._has_compensated(each, seen) for each in related)

    def end(self, op: str, members: Mapping[str, Any]) -> None:
        if not self.ended:
            self.commands.append(Command(op, 0, self.seq, encode_value({"op": op, **members})))
            for error in self.loop.unnoticed_errors():
                self.write(f"a task failed, and nothing awaited it:\n{describe(error)['traceback'].rstrip()}")
            self._halt()

    def _resolve(self, operation: Operation[Any], outcome: Entry) -> None:
        error: BaseException
        if outcome["type"] == "result":
            try:
                operation.set_result(operation.convert(outcome.get("value")))
                return
            except Exception as mistake:
                if operation.op != "signal":
                    raise Blocked("error", f"cannot convert the result of {operation.name}: {mistake}") from mistake
                self.write(f"ignored a signal: {mistake}")
                self._wait_again(operation)
                return
        else:
            failure = outcome["error"]
            if operation.op == "signal" and failure["cause"] == "timeout":
                error = SignalTimeout(f"the signal {operation.name} did not arrive in time")
            else:
                kind = failure.get("type") or failure["cause"]
                error = StepError(operation.name, kind, failure["message"], failure.get("traceback"), failure["cause"])
            setattr(error, FAILED_AT, self.seq)
        operation.set_exception(error)

    def _wait_again(self, wait: Operation[Any]) -> None:
        """Continues a wait for a signal as a new operation, for the rest of its time."""
        command: dict[str, Any] = {"op": wait.op, "name": wait.name, **wait.members}
        if "timeout_ms" in command:
            command["timeout_ms"] = max(1, wait.issued_ms + command["timeout_ms"] - self.time_ms)
        wait.recorded = {}
        self._open(wait, encode_value(command))

    # For the context

    def check_caller(self) -> None:
        if asyncio.events._get_running_loop() is not self.loop:
            raise NondeterminismError("ctx can be used only by the workflow function itself, not inside a step")

    def issue(
        self, op: str, name: str, members: Mapping[str, Any], kind: type[Operation[Any]] = Operation
    ) -> Operation[Any]:
        """Raises TypeError or ValueError, before anything has changed, if the command cannot be sent."""
        if not self.ended:
            self.check_caller()
        if not isinstance(name, str) or not 1 <= len(name.encode()) <= 256:
            raise ValueError(f"the name of a {op} must be text of 1 to 256 bytes, but is {name!r:.300}")
        for member, (low, high) in RANGES.items():
            if member in members and not (type(members[member]) is int and low <= members[member] <= high):
                found = f"{members[member]!r:.100}"
                raise ValueError(f"{member} must be a whole number from {low} to {high}, but is {found}")
        named = {"op": op} if name == op and op in ("sleep", "stop", "identify") else {"op": op, "name": name}
        text = encode_value({**named, **members})
        operation = kind(self, op, name)
        if op == "signal":
            operation.members, operation.issued_ms = members, self.time_ms
        if not self.ended:
            self._open(operation, text)
        return operation

    def _open(self, operation: Operation[Any], text: bytes) -> None:
        """Gives an operation the next ref, and sends its command unless the journal has it."""
        op, name = operation.op, operation.name
        while op != "changed" and self._recorded.get(self._next_ref, {"op": op})["op"] == "changed":
            del self._recorded[self._next_ref]
            self._next_ref += 1
        operation.ref = ref = self._next_ref
        operation.recorded = self._recorded.pop(ref, operation.recorded)
        if not operation.recorded:
            self.commands.append(Command(op, ref, self.seq, b'{"ref":%d,%b' % (ref, text[1:])))
        elif (operation.recorded["op"], operation.recorded["name"]) != (op, name):
            line = _line_of(reversed([frame for frame, _ in traceback.walk_stack(sys._getframe())]))
            self._blocked = self._mismatch(operation.recorded, f"issued {_label({'op': op, 'name': name})} at {line}")
            self._halt()
        self._next_ref += 1
        self._settled = self.seq
        if op != "changed":
            note_handling()
            self.open[ref] = operation

    def cancel(self, operation: Operation[Any]) -> None:
        if self.ended or self.open.pop(operation.ref, None) is None:
            return
        if operation.recorded.get("cancelled"):
            self._settled = self.seq
        else:
            text = encode({"op": "cancel", "ref": operation.ref})
            self.commands.append(Command("cancel", operation.ref, self.seq, text))

    def publish(self, name: str, value: Any) -> None:
        text = encode_value({"op": "publish", "name": name, "value": value})
        if not self.ended:
            self.check_caller()
            if self.seq > self.after:
                self.commands.append(Command("publish", 0, self.seq, text))

    def restart(self, arguments: Mapping[str, Any]) -> asyncio.Future[Any]:
        if not self.ended:
            self.check_caller()
            encode_value(arguments)
            for operation in [each for each in self.open.values() if each.op == "signal"]:
                operation.cancel()
            self.end("restart", {"args": arguments})
        return self.loop.create_future()

    def changed(self, name: str) -> bool:
        if name not in self._changes:
            ref = self._next_ref
            while ref in self._recorded and self._recorded[ref]["op"] == "changed":
                if self._recorded[ref]["name"] == name:
                    break
                ref += 1
            if ref in self._recorded:
                self._changes[name] = self._recorded[ref]["op"] == "changed"
            else:
                self._changes[name] = self.seq > self.after
            if self._changes[name]:
                for skipped in range(self._next_ref, ref):
                    del self._recorded[skipped]
                self._next_ref = ref
                self.issue("changed", name, {})
        return self._changes[name]

    def draw(self) -> bytes:
        """Counting from each outcome keeps later values the same when new code draws one more.

        The outcome is named by its ref, because its position is another when it is recorded again after a restore.
        """
        self._draws += 1
        return hashlib.sha256(f"{self._seed} {self._source} {self._draws}".encode()).digest()

    # Messages

    def _mismatch(self, recorded: Entry | None, instead: str) -> Blocked:
        if recorded is None:
            return Blocked("mismatch", f"the journal has the outcome of an unknown operation; the function {instead}")
        position = recorded["ref"] - self._first_ref + 1
        return Blocked("mismatch", f"operation {position} is {_label(recorded)}, but the function {instead}")

    def _ending(self) -> str:
        code = getattr(self.definition.function, "__code__", None)
        last = json.loads(self.commands[-1].text)
        how = f"raised {last['type']}: {last['error']}" if last["op"] == "fail" else "ended"
        return (f"at {code.co_filename}:{code.co_firstlineno} " if code else "") + f"did not issue it, and {how}"

    def _waiting_line(self) -> str:
        frames = []
        coroutine: Any = self._main and self._main.get_coro()
        while getattr(coroutine, "cr_frame", None):
            frames.append(coroutine.cr_frame)
            coroutine = coroutine.cr_await
        return _line_of(frames)


def replay(definition: Definition, instance: int, journal: list[Entry], after: int) -> tuple[Execution, list[Entry]]:
    """Returns a new execution that knows the journal's operations, and the outcomes to deliver to it."""
    execution = Execution(definition, instance, journal)
    execution.after = after
    return execution, [entry for entry in journal if entry["type"] != "operation"]

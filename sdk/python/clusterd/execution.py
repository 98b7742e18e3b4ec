"""One run of a workflow function: outcomes go in, commands come out.

It does no I/O. The worker, `Worker.check` and `clusterd.testing` all drive it, by the rules of
docs/reference/code-protocol.md. Given the operations of a journal, it compares them with those of the function
instead of issuing them again.
"""

import asyncio
import contextlib
import contextvars
import decimal
import functools
import hashlib
import weakref
from typing import Any, Callable, Iterator, Mapping, NoReturn, Sequence

import msgspec

from . import asyncio_private, closing, decoding, failures, marks, receiving, run_changes
from .asyncio_private import running_loop
from .calls import running_call
from .cancellation import Cancellation
from .closing import EFFECTS, Closing
from .comparison import Comparison
from .context import Context
from .definitions import Definition
from .errors import Blocked, NondeterminismError, describe
from .events import SIGNAL_PREFIX
from .json_text import PlainText, encode, encode_value, parse_json
from .logs import Log, current_log
from .loop import Loop, handled_error, handling, nondeterminism, note_handling
from .middleware import around_workflow
from .mismatches import CLIENT_WRITE, DIRECT_CALL, OTHER_ARGUMENTS, calling_line, label, waiting_line
from .operations import Operation, Wait, encode_command
from .retrying import Aftermath
from .sending import Packed, pack, pack_result
from .settings import InitialDecimals
from .streams import Written
from .transport import milliseconds
from .values import NONE
from .watchdog import Interrupted, Watch

type Entry = Mapping[str, Any]

TRACED = ("start", "send", "ask")
WARNINGS = 100


class Command(msgspec.Struct):
    op: str
    ref: int
    seq: int  # The outcome during which it was issued.
    text: bytes
    mark: tuple[str, Mapping[str, str]] | None = None


def _is_optional(operation: Entry) -> bool:
    """Whether a replay may skip it."""
    return bool(operation["op"] == "changed" or (operation["op"], operation["name"]) == ("run", decoding.RUN_NAME))


class Execution:
    # Python keeps at most 30 attributes in an object itself, and the dictionary for more is large and slow.
    __slots__ = (
        "definition", "instance", "loop", "commands", "open", "taken", "kept", "abandoned", "stopped", "invoked",
        "after", "seq", "time_ms", "token", "log", "chunks", "written", "ended", "ending", "origin",
        "passed_traceparent", "on_traced_message", "on_recorded_end", "is_trial", "is_strict", "refuses_losses",
        "keeps_fields", "doubts", "notes", "misfit", "comparison", "cancelled", "interrupted",
        "may_start", "unconfirmed", "users", "schedule", "_recorded", "_optional", "first_deliveries", "_cancellation",
        "has_journal", "_cancel_comes", "_stopped_seq", "_moved_on", "_early", "_overtaken_at", "_rehearsal",
        "_stretch", "_first_ref", "next_ref", "_started_ms", "settled", "_draws", "_last_draw", "_seed", "source",
        "_changes", "_main", "_blocked", "_warned", "_finished", "_must_unwind", "aftermath",
        "_closing", "withheld", "_unrecorded", "watches_runs", "_is_rehearsal", "identity", "has_marks",
        "__weakref__",
    )

    def __init__(self, definition: Definition, instance: int, journal: Sequence[Entry] = ()) -> None:
        self.definition = definition
        self.instance = instance
        self.loop = Loop(weakref.proxy(self), instance * 40503)  # A reference cycle would cost a garbage collection.
        self.commands: list[Command] = []
        self.open: dict[int, Operation[Any]] = {}
        self.taken: dict[int, Wait[Any]] = {}  # The waits with a signal that the function has not received.
        self.kept: dict[int, bytes] = {}  # The results of runs, from their answer until their outcome.
        self.abandoned: list[Wait[Any]] = []  # Those of them that it has just cancelled.
        self.withheld: list[int] = []  # The waits that have taken a signal after the function's end.
        self.stopped: set[int] = set()  # The refs of the children that it has asked to cancel.
        self.invoked: dict[str, Definition] = {}  # The functions that it has called or started.
        self.after = 0  # What the function did up to this outcome is recorded already.
        self.seq = 0
        self.time_ms = 0
        self.token: str | None = None
        self.log = Log(None)
        self.chunks: list[Written] = []  # What it has written to streams, until the driver takes it.
        self.written = 0, 0  # The last outcome in which it wrote any, and how many. A replay numbers them alike.
        self.ended = False
        self.ending: Entry | None = None  # Its final command.
        self.origin: dict[str, Any] = {}  # What the cluster says about its start, such as its `traceparent`.
        self.passed_traceparent: str | None = None  # Replaces the instance's own in its children and messages.
        self.on_traced_message: tuple[Callable[[str, str], None], ...] = ()  # They get its name and `traceparent`.
        self.on_recorded_end: tuple[Callable[[Entry], None], ...] = ()
        self.is_trial = False  # Nothing that it does will be recorded.
        self._is_rehearsal = False
        self.watches_runs = False  # A run that changes the function's containers fails the instance.
        self.is_strict = False  # A value that does not fit its type blocks it, instead of being refused.
        self.refuses_losses = False  # It is blocked by a lost value, and by a failure in what it has replayed.
        self.keeps_fields = False  # It is a trial on an older build than the instance's, so no field may be dropped.
        self.doubts: list[str] | None = None  # In `check`, it gets the losses in values that no worker has decoded.
        self.notes: list[str] | None = None  # In `check`, it gets the differences that only cause a warning.
        self.misfit = ""  # Describes the last value of the replay that has not fitted its type.
        self.comparison: Comparison | None = None  # Set if the replay decides on a move to this build.
        self.identity: str | None = None  # With that of its code, it marks operations and compares their arguments.
        self.has_marks = False  # The cluster records the marks of this instance.
        self.cancelled = False
        self.interrupted: list[str] = []
        self.may_start = True  # The runs among the commands may begin before the cluster has recorded them.
        self.unconfirmed: set[int] = set()  # The refs of defaults that the cluster may not have recorded.
        self.users: list[object] = []  # While it has any, `drop` waits: a run's closure shares its variables.
        self.schedule: Callable[[Callable[[], None]], object] = lambda unwind: unwind()
        self._recorded: dict[int, Entry] = {}  # The operations of the journal that it has not issued yet.
        self._optional: set[int] = set()
        self.first_deliveries: dict[str, Entry] = {}  # What was recorded when each source was first decoded.
        self._unrecorded: tuple[bytes, ...] = ()  # Deliveries that wait for a free ref, which ends the journal.
        self._cancellation: Cancellation | None = None
        for entry in journal:
            if entry["type"] == "operation":
                self._recorded[entry["ref"]] = entry
                self.has_marks |= "mark" in entry
                self._optional.update([entry["ref"]] if _is_optional(entry) else [])
        for position, entry in enumerate(journal):
            if entry["type"] == "result" and entry["ref"] in self._optional:
                self.first_deliveries[entry["value"]["for"]] = entry["value"]
            elif entry["type"] == "cancel" and "since" in entry and not self._cancellation:
                self._cancellation = Cancellation(journal[:position], entry, self._optional)
        self.has_journal = bool(journal)
        self._cancel_comes = self._cancellation is not None
        self._stopped_seq = 0  # The last outcome in which the function has cancelled work that may have begun.
        self._moved_on = True  # It has begun ordinary work since then.
        self._early: Entry | None = None  # The cancellation, if it comes before its place in the journal.
        self._overtaken_at: int | None = None  # The next ref at the first outcome that has overtaken it.
        self._rehearsal: Execution | None = None
        self._stretch: Watch | None = None
        self._first_ref = self.next_ref = self._started_ms = self.settled = self._draws = 0
        self._last_draw = 0  # The number of the last random value since the previous operation.
        self._seed = self.source = ""
        self._changes: dict[str, bool] = {}
        self._main: asyncio.Task[None] | None = None
        self._blocked: Blocked | None = None
        self._warned: set[str] = set()
        self._finished = False  # The function itself has ended, in a new outcome.
        self._must_unwind = False
        self.aftermath: Aftermath | None = None
        self._closing: Closing | None = None

    # For the driver

    @property
    def stretch(self) -> Watch | None:
        """The latest stretch of the function's execution."""
        return (self._rehearsal or self)._stretch

    @property
    def replaying(self) -> bool:
        return self.seq <= self.after or self.ended or self.is_trial

    @property
    def has_operations(self) -> bool:
        """Whether its journal has operations that the function has not issued yet."""
        return bool(self._recorded)

    def deliver(self, *outcomes: Entry) -> None:
        """After each outcome, runs the function until it is idle. Raises Blocked."""
        for outcome in outcomes:
            if outcome["seq"] > self.seq and not self.ended:
                if self._cancellation and self._cancellation.overtaking[:1] == [outcome]:
                    self._early, self._overtaken_at = self._cancellation.place(self._rehearse), self.next_ref
                if self._early and self._early["seq"] == outcome["seq"]:
                    self.receive(self._early)
                self.receive(outcome)

    @contextlib.contextmanager
    def _rehearse(self, journal: Sequence[Entry]) -> Iterator[Execution]:
        """Gives a copy of the function whose commands and logs go nowhere. Its mismatch only ends the rehearsal."""
        self._rehearsal = rehearsal = type(self)(self.definition, self.instance, journal)
        rehearsal._cancel_comes = rehearsal.is_trial = rehearsal._is_rehearsal = True
        rehearsal.origin = self.origin
        try:
            yield rehearsal
        except Blocked as error:
            if error.reason == "stalled":
                raise
        finally:
            rehearsal.drop()
            self._rehearsal = None

    def receive(self, outcome: Entry) -> None:
        """Like `deliver`, but whatever its position."""
        if self.ended:
            return
        self.seq, self._draws, ref = outcome["seq"], 0, outcome.get("ref", 0)
        if outcome["time_ms"] > self.time_ms:
            self.time_ms = outcome["time_ms"]
        self.source = str(ref) if "ref" in outcome else outcome["type"]
        if self.kept and (kept := self.kept.pop(ref, None)) and "kept" in outcome:
            is_plain = type(kept) is PlainText
            value = kept.read() if isinstance(kept, PlainText) else parse_json(kept)
            outcome = {"seq": self.seq, "type": "result", "ref": ref, "value": value}
            outcome = {**outcome, "is_plain": True} if is_plain else outcome
        self._started_ms = self._started_ms or self.time_ms
        self.loop.seconds = (self.time_ms - self._started_ms) / 1000
        if outcome["type"] == "cancel" and self.cancelled:
            return
        if ref in self._optional:
            self.unconfirmed.discard(ref)
            if outcome["type"] == "failure":
                self.warn(f"defaults were not recorded, and may differ in a replay: {outcome['error']['message']}")
            return
        self._run(self._advance, outcome)
        if self._blocked:
            raise self._blocked
        if self.loop.error is not None:
            self.fail(self.loop.error)

    def _advance(self, outcome: Entry) -> None:
        begun = []
        if outcome["type"] == "start":
            self._begin(outcome)
        elif outcome["type"] == "cancel":
            begun = [each for each in self.open.values() if each.ref >= (self._overtaken_at or self.next_ref)]
            self.cancelled, self.may_start, self._cancel_comes = True, False, False
            self.interrupted += outcome.get("interrupted", [])
            if self._closing and self._main and self._main.done():
                self._closing = self._closing.interrupt(self)
            elif self._main is not None:
                if self._closing:  # A restart gives way, so that the function can clean up.
                    self._closing = None
                    closing.cancel_waits(self)
                self._main.cancel()
        elif outcome["ref"] >= self.next_ref:
            raise self._mismatch(self._recorded.get(outcome["ref"]), f"waits at {waiting_line(self._main)}")
        elif outcome["ref"] in self.open and not (self._closing and closing.withholds(self, outcome)):
            self._resolve(self.open.pop(outcome["ref"]), outcome)
        self.loop.run_until_idle()
        for operation in begun:
            if operation.op in EFFECTS and (self.ended or operation.cancelled()):
                self.warn(f"the cancellation stopped \"{operation.name}\" before it began")
        while self.abandoned:
            self.abandoned.pop(0).leave_unread()
        if self._closing and not self.ended:
            asyncio_private.run_as(self.loop, functools.partial(self._closing.end_if_due, self))
        self._report_tasks()

    def conclude(self) -> None:
        """To be called after the last outcome. Raises Blocked."""
        if self.has_journal:
            self._end_replay()
        if self._unrecorded and not self.ended:
            self._record_deliveries()
        if not self.ended and not self.open:
            self.fail(NondeterminismError(
                f"the function waits at {waiting_line(self._main)} for something that is not durable, and nothing "
                "can wake it; await the operations of ctx, and do other work inside ctx.run"
            ))
        if self.refuses_losses and (end := self.ending) and end["op"] == "fail" and self.seq <= self.after:
            raise Blocked("error", f"the function fails in its replay: {end['type']}: {end['error']}")

    def _end_replay(self) -> None:
        for recorded in self._recorded.values():
            if not _is_optional(recorded):
                raise self._mismatch(recorded, self._ending() if self.ended else f"waits at {waiting_line(self._main)}")
            self.next_ref = max(self.next_ref, recorded["ref"] + 1)
        self._recorded, self.has_journal = {}, False
        for operation in () if self.ended else self.open.values():
            if operation.recorded.get("cancelled"):
                where = f"still waits for it at {waiting_line(self._main)}, although it was cancelled"
                raise self._mismatch(operation.recorded, where)

    def sent(self, count: int) -> None:
        """Forgets the first commands, which have been put in an answer."""
        for command in self.commands[:count]:
            if command.op == "cancel":
                self.settled = max(self.settled, command.seq)
        del self.commands[:count]
        self.may_start = not self.cancelled and (self.may_start or not self.commands)

    def release(self, user: object) -> None:
        self.users.remove(user)
        if self._must_unwind:
            self.drop()

    def drop(self) -> None:
        """Unwinds the function. What it does meanwhile has no effect."""
        self.ended, self._must_unwind = True, bool(self.users)
        if self._main and not self.users:
            self._main = self._stretch = None
            if self.loop.close_if_finished():
                self.open.clear()
            else:
                self.schedule(self._unwind)

    def _unwind(self) -> None:
        self.loop.halted = False
        self._run(self.loop.unwind)
        self._report_tasks()
        self.open.clear()

    def _run(self, function: Callable[..., None], *args: Any) -> None:
        self._stretch = watch = Watch(self._halt)
        watch.run(function, args)
        if watch.stack is not None:
            self._blocked = Blocked("stalled", watch.describe())

    def _halt(self) -> None:
        self.ended = self.loop.halted = True

    def write(self, line: str) -> None:
        """Takes what the function logs."""
        if self.seq > self.after and not self.ended:
            self.log.write(line)

    def is_new_warning(self, text: str) -> bool:
        is_new = text not in self._warned and len(self._warned) < WARNINGS
        if is_new:
            self._warned.add(text)
        return is_new

    def warn(self, text: str) -> None:
        if self.is_new_warning(text) and self.seq > self.after and (self._finished or not self.ended):
            self.log.write(f"warning: {text}")

    def _report_tasks(self) -> None:
        for error in self.loop.unnoticed_errors():
            if self._finished or not self.ended:
                self.warn(f"a task failed, and nothing has awaited it so far:\n{describe(error)['traceback'].rstrip()}")

    # The function's life

    def may_record_delivery(self) -> bool:
        """Whether the current outcome is new, and the journal has no later operation that a replay needs."""
        return self.seq > self.after and self._optional.issuperset(self._recorded)

    def record_delivery(self, members: Mapping[str, Any]) -> None:
        """In a replay, the record follows the operations of the journal, and precedes every new one."""
        self._unrecorded += (encode_value({"for": self.source, **members}),)
        if self.may_record_delivery():
            self._record_deliveries()

    def _record_deliveries(self) -> None:
        for output in self._unrecorded:
            ref = max([self.next_ref - 1, *self._recorded]) + 1
            text = b'{"ref":%d,"op":"run","name":"%b","output":%b}' % (ref, decoding.RUN_NAME.encode(), output)
            self.commands.append(Command("defaults", ref, self.seq, text))
            self._optional.add(ref)
            self.unconfirmed.add(ref)
            self._recorded, self.next_ref = {}, ref + 1
        self._unrecorded, self.may_start = (), False

    def _begin(self, start: Entry) -> None:
        self._first_ref = self.next_ref = start["first_ref"]
        self._seed = start["seed"]
        # An instance without marks may have begun under a release that allowed such changes.
        self.watches_runs = self._first_ref == 1 and (self.has_marks or (self.seq > self.after and not self._recorded))
        try:
            arguments = decoding.convert(self, start["args"], start.get("args_types"), None)
            if self.is_strict:
                self.definition.signature.bind(**arguments)
        except Blocked:
            raise
        except Exception as error:
            if self._recorded or self.refuses_losses:
                raise Blocked("error", f"cannot convert the recorded arguments: {error}") from error
            self.fail(error, rejects=True)
            return
        context = contextvars.Context()
        context.run(decimal.setcontext, InitialDecimals())
        context.run(current_log.set, self)
        self._main = context.run(self.loop.start, self._call(arguments))

    async def _call(self, arguments: Mapping[str, Any]) -> None:
        try:
            try:
                ctx = Context(self)
                function = functools.partial(self.definition.function, ctx, **arguments)
                members, text = self._encode_result(await around_workflow(self.definition.middleware, ctx, function))
            finally:
                await closing.close_generators(self)
            self._finish("return", members, text)
        except (Interrupted, GeneratorExit):
            pass
        except BaseException as error:
            if isinstance(error, asyncio.CancelledError) and self.cancelled:
                self._closing = Closing(self, "cancelled", {})
            elif any(each.handles for each in self.open.values()):
                self._closing = Closing(self, "fail", {}, error=error)
            else:
                self.fail(error)

    def _encode_result(self, result: Any) -> tuple[Any, bytes]:
        name, hint = self.definition.name, self.definition.hints.get("return", Any)
        try:
            checks = self.definition.has_result_limits
            packed = pack_result(result, hint) if checks else pack(result, "the result", Any if hint is NONE else hint)
            members = packed.members()
            types = b',"types":%b' % encode(members["types"]) if "types" in members else b""
            return members, b'{"op":"return","value":%b%b}' % (encode_value(packed.data), types)
        except (TypeError, ValueError, RecursionError) as error:
            raise TypeError(f"the result of {name} cannot be stored: {error}") from None

    def fail(self, error: BaseException, rejects: bool = False) -> None:
        """`rejects` tells the cluster that the arguments are invalid, so that they displace no other start."""
        if self.ended:
            return
        # Failing cancels what is open anyway, and a retry can undo that.
        self.commands = [each for each in self.commands if each.op != "cancel" or each.seq <= self.settled]
        verdict = {"rejected": True} if rejects else {}
        self.end("fail", {**closing.failure_members(self, error), **verdict})

    def _finish(self, op: str, members: Mapping[str, Any], text: bytes = b"") -> None:
        """Like `end`, but first settles what the function has begun."""
        if not self.ended and not self._closing:
            if self.open or self.loop.has_other_tasks() or self.loop.unseen_errors():
                self._closing = Closing(self, op, members, text)
            else:
                self.end(op, members, text)

    def end(self, op: str, members: Mapping[str, Any], text: bytes = b"") -> None:
        """`text` is the command, if the caller has encoded it."""
        if not self.ended:
            text = text or encode_value({"op": op, **members})
            self._finished = True
            if (self.open or self.taken or self.loop.carriers) and op != "fail":
                closing.release_signals(self, op)
            self.commands.append(Command(op, 0, self.seq, text))
            self.ending = {"op": op, **members}
            self._halt()

    def send_cancel(self, ref: int) -> None:
        self.commands.append(Command("cancel", ref, self.seq, encode({"op": "cancel", "ref": ref})))

    def _resolve(self, operation: Operation[Any], outcome: Entry) -> None:
        if outcome["type"] != "result":
            failure = outcome["error"]
            error = failures.operation_error(operation, failure, self.definition.scope)
            if failure["cause"] == "timeout":
                self._note_interrupted(operation)
            self.loop.note_failure(operation)
            self.aftermath = self.aftermath or Aftermath()
            self.aftermath.note_failure(error, operation, self.seq)
            operation.set_exception(error)
        elif isinstance(operation, Wait):
            receiving.resolve(self, operation, outcome)
        else:
            if operation.op == "run" and type(data := outcome.get("value")) is dict and run_changes.CHANGED in data:
                if lost := run_changes.error_for(operation, data[run_changes.CHANGED]):
                    return self.fail(lost)
                outcome = {**outcome, "value": data["value"]}
            try:
                value = decoding.result_of(self, operation, outcome)
            except Blocked:
                raise
            except Exception as mistake:
                raise Blocked("error", f"cannot convert the result of {operation.name}: {mistake}") from mistake
            operation.set_result(value)

    def _note_interrupted(self, operation: Operation[Any]) -> None:
        if operation.op in ("run", "call") and operation.name not in self.interrupted:
            self.interrupted.append(operation.name)

    def wait_again(self, wait: Operation[Any], reports_drop: bool = False) -> None:
        """Continues a wait for a signal as a new operation, for the rest of its time."""
        members = dict(wait.members)
        if reports_drop:
            members["dropped"] = True
        if "timeout_ms" in members:
            members["timeout_ms"] = max(1, wait.issued_ms + members["timeout_ms"] - self.time_ms)
        wait.recorded = {}
        self._open(wait, encode_command(wait.op, wait.name, members))

    # For the context

    def check_caller(self) -> None:
        """The garbage collector may run the `finally` blocks of a function that has ended, in any thread."""
        if running_loop() is not self.loop and (not self.ended or running_call.get()):
            raise nondeterminism("ctx can be used only by the workflow function itself, not inside a step")

    def note_request(self, writes: bool) -> None:
        """A write among the answered outcomes is sent: release 0.10 has done so, and its instances must replay."""
        if writes and (self.ended or self.seq > self.after or self.refuses_losses):
            self._refuse(CLIENT_WRITE.format(calling_line()))
        self.warn("the function uses a client, so every replay repeats the request; do this inside ctx.run")

    def note_direct_call(self, step: str) -> None:
        """A call among the answered outcomes goes ahead: release 0.11 has made it, and its instances must replay."""
        if self.ended or (self.seq > self.after and not self._is_rehearsal):
            self._refuse(DIRECT_CALL.format(step, calling_line()))

    def _refuse(self, message: str) -> NoReturn:
        if not self.ended:
            self._blocked = Blocked("mismatch", message)
            self._halt()
        raise NondeterminismError(message)

    def start_timer(self, seconds: float) -> Operation[Any]:
        return self.issue("sleep", "sleep", {"ms": milliseconds(seconds)})

    def ahead(self) -> tuple[list[str], tuple[str, str] | None]:
        """Returns the names of the optional operations that the journal has next, and the operation after them."""
        ref = self._position_of_change("")
        upcoming = (self._recorded[ref]["op"], self._recorded[ref]["name"]) if ref in self._recorded else None
        return [self._recorded[each]["name"] for each in range(self.next_ref, ref)], upcoming

    def issue(
        self, op: str, name: str, members: Mapping[str, Any], kind: type[Operation[Any]] = Operation,
        digests: Mapping[str, str] | None = None,
    ) -> Operation[Any]:
        """Raises TypeError or ValueError, before anything has changed, if the command cannot be sent."""
        self.check_caller()
        if op in TRACED and self.passed_traceparent:
            members = {**members, "traceparent": self.passed_traceparent}
        cleans_up, handles = (False, False) if self.ended else handling(self.loop)
        undoes = handles and (self._stopped_seq == self.seq or not self._moved_on)
        waits = (cleans_up or undoes) and op in ("run", "call")
        text = encode_command(op, name, {**members, "cleanup": True} if waits else members)
        operation = kind(self, op, name)
        operation.cleans_up, operation.issued_seq, operation.issued_ms = cleans_up, self.seq, self.time_ms
        operation.works = op in ("run", "call", "start") and not members.get("detached")
        operation.handles = cleans_up or (not self.ended and handled_error(self.loop) is not None)
        self._moved_on = self._moved_on or (operation.works and not cleans_up and not handles)
        if waits and self.seq > self.after:
            self.may_start = False
        if op == "signal":
            operation.members = members
        if not self.ended and (not self._closing or self._closing.admits(self, operation)):
            self._open(operation, text, digests)
        elif (self._finished or self._closing) and op in EFFECTS:
            self.warn(f"{name} did not run, because the function had ended when a task or a `finally` block reached it")
        return operation

    def _open(self, operation: Operation[Any], text: bytes, digests: Mapping[str, str] | None = None) -> None:
        """Gives an operation the next ref, and sends its command unless the journal has it."""
        op, name = operation.op, operation.name
        while self.next_ref in self._recorded and self.next_ref in self._optional and op != "changed":
            del self._recorded[self.next_ref]
            self.next_ref += 1
        if self._unrecorded and not self._recorded:
            self._record_deliveries()
        operation.ref = ref = self.next_ref
        operation.recorded = self._recorded.pop(ref, operation.recorded)
        draws, self._last_draw = (0, self._last_draw) if op == "changed" else (self._last_draw, 0)
        # The mark of the first operation tells a replay that the instance has marks.
        is_marked = self.identity is not None and (op in EFFECTS or (ref == self._first_ref and op != "changed"))
        mark = (self.identity or "", digests or {}) if is_marked else None
        if not operation.recorded:
            drawn = b'"draws":%d,' % draws if draws else b""
            self.commands.append(Command(op, ref, self.seq, b'{"ref":%d,%b%b' % (ref, drawn, text[1:]), mark))
            if op == "signal" and name.startswith(SIGNAL_PREFIX):  # The log may have an event for it already.
                self.may_start = False
        elif (operation.recorded["op"], operation.recorded["name"]) != (op, name):
            self._differ(operation.recorded, f"issued {label({'op': op, 'name': name})}")
        elif op == "signal" and ("batch_max" in operation.recorded) != ("batch_max" in operation.members):
            self._differ(operation.recorded, f"issued {label({**operation.members, 'op': op, 'name': name})}")
        elif self.comparison and (difference := self.comparison.difference(operation.recorded, text, draws)):
            self._differ(operation.recorded, difference)
        elif mark and (difference := marks.difference(operation.recorded, text, *mark)):
            self._differ(operation.recorded, difference, OTHER_ARGUMENTS)
        self.next_ref += 1
        self.settled = self.seq
        if op != "changed":
            if operation.handles:
                note_handling(self.loop, ref)
            self.open[ref] = operation
            if self.aftermath and operation.cleans_up:
                self.aftermath.clean_ups.append((self.seq, ref))

    def cancel(self, operation: Operation[Any]) -> None:
        if self.ended or self.open.pop(operation.ref, None) is None:
            return
        if self.aftermath:
            self.aftermath.cancels.append((self.seq, operation.ref))
        if operation.issued_seq < self.seq and operation.works:
            self._stopped_seq, self._moved_on = self.seq, False
        if operation.issued_seq < self.seq and not self.cancelled:
            self._note_interrupted(operation)
        if operation.recorded.get("cancelled"):
            self.settled = self.seq
        else:
            self.may_start = self.may_start and operation.op not in ("run", "call")
            self.send_cancel(operation.ref)

    def dismiss(self, losers: Sequence[asyncio.Future[Any]]) -> None:
        """Cancels the losers of a race. Those that have ended come first, oldest first."""
        for each in losers:
            if not each.done():
                each.cancel()
        for each in reversed(losers):  # Each signal goes to the front of the queue.
            if isinstance(each, Wait) and each.ref in self.taken:
                each.cancel() if each.observed or each.abandoned else each.give_back()

    def tell(self, op: str, members: Mapping[str, Any]) -> None:
        """Sends a command that has no outcome, unless this is a replay of it."""
        text = encode_value({"op": op, **members})
        if not self.ended and self.seq > self.after:
            self.commands.append(Command(op, 0, self.seq, text))

    def reply(self, request: Any, members: Mapping[str, Any]) -> None:
        if request is not None:
            self.tell("reply", {"request": request, **members})

    def restart(self, arguments: Packed) -> asyncio.Future[Any]:
        """Gives way to a cancellation that is about to come, so that the function can clean up."""
        self.check_caller()
        if not self.ended and not self._cancel_comes:
            encode_value(arguments.data)
            self._finish("restart", arguments.members("args"))
        return self.loop.create_future()

    def _position_of_change(self, name: str) -> int:
        ref = self.next_ref
        while ref in self._recorded and ref in self._optional and self._recorded[ref]["name"] != name:
            ref += 1
        return ref

    def has_change(self, name: str) -> bool:
        """Whether the journal has this change here or earlier. Unlike `changed`, it never records one."""
        return self._changes.get(name, self._recorded.get(self._position_of_change(name), {}).get("name") == name)

    def changed(self, name: str) -> bool:
        if name not in self._changes:
            self.check_caller()
            ref = self._position_of_change(name)
            recorded = self._recorded.get(ref)
            self._changes[name] = recorded["op"] == "changed" if recorded else self.seq > self.after
            if self._changes[name]:
                for skipped in range(self.next_ref, ref):
                    del self._recorded[skipped]
                self.next_ref = ref
                self.issue("changed", name, {})
        return self._changes[name]

    def draw(self) -> bytes:
        """Counting from each outcome keeps later values the same when new code draws one more.

        The outcome is named by its ref, because its position is another when it is recorded again after a restore.
        """
        self._last_draw = self._draws = self._draws + 1
        return self.digest(f"{self.source} {self._draws}")

    def digest(self, text: str) -> bytes:
        return hashlib.sha256(f"{self._seed} {text}".encode()).digest()

    # Messages

    def _differ(self, recorded: Entry, instead: str, advice: str = "") -> None:
        self._blocked = self._mismatch(recorded, f"{instead} at {calling_line()}{advice}")
        self._halt()

    def _mismatch(self, recorded: Entry | None, instead: str) -> Blocked:
        if recorded is None:
            return Blocked("mismatch", f"the journal has the outcome of an unknown operation; the function {instead}")
        position = recorded["ref"] - self._first_ref + 1
        instead += self.misfit and f"; before that, {self.misfit}"
        return Blocked("mismatch", f"operation {position} is {label(recorded)}, but the function {instead}")

    def _ending(self) -> str:
        code = getattr(self.definition.function, "__code__", None)
        last = self.ending or {"op": ""}
        how = f"raised {last['type']}: {last['error']}" if last["op"] == "fail" else "ended"
        return (f"at {code.co_filename}:{code.co_firstlineno} " if code else "") + f"did not issue it, and {how}"


def replay(definition: Definition, instance: int, journal: list[Entry], after: int) -> tuple[Execution, list[Entry]]:
    """Returns a new execution that knows the journal's operations, and the outcomes to deliver to it."""
    execution = Execution(definition, instance, journal)
    execution.after = after
    return execution, [entry for entry in journal if entry["type"] != "operation"]

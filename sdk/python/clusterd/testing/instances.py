"""An instance in a Simulation: its state, and the handle with which a test drives it."""

import copy
import dataclasses
import json
import math
import re
from typing import Any, Callable, cast

from ..errors import Error, NonRetryableError, WorkflowError
from ..events import SIGNAL_PREFIX
from ..execution import Entry, Execution
from ..failures import request_error, workflow_error
from ..handles import NO_VALUE, SignalType, signal_name
from ..logs import Log, log
from ..sending import Packed, as_json, pack, types_member, unpack
from ..streams import Chunk, Output
from ..transport import Seconds, milliseconds
from ..writing import to_json
lazy from .simulation import Simulation


@dataclasses.dataclass(eq=False)
class Message:
    """A signal, or with `answer` a request. With `restart`, it came with a start, and may be redelivered."""

    name: str
    key: Any
    value: Any
    types: Any
    answer: Callable[[Entry], object] | None = None
    restart: Callable[[], State] | None = None
    redelivers: bool = False  # The signal moves on once, after any end, and not after each completion.
    has_moved: bool = False
    has_returned: bool = False
    began: bool = False  # Its start has created its instance.
    emitted_ms: int | None = None  # Only an event has it.
    audience: list[int] | None = None  # Once the instance has had the event, only these waits can still get it.

    def matches(self, wait: Entry) -> bool:
        is_open_to = self.audience is None or wait["ref"] in self.audience
        return is_open_to and self.name in wait.get("names", [wait.get("name")]) and bool(wait.get("key") == self.key)

    def precedes(self, wait: Entry) -> bool:
        return self.emitted_ms is not None and self.emitted_ms < wait["since_ms"] and self.matches(wait)

    def note_receiver(self, instance: State) -> None:
        self.began, instance.is_signalled = not instance.is_signalled and not instance.journal, True

    def moves_on_from(self, instance: State) -> bool:
        if self.redelivers:
            return not self.has_moved
        is_in_vain = self.began and (self.has_moved or not any(instance.taken.values()))
        return (instance.end or {}).get("op") == "return" and not is_in_vain

    def move(self) -> State:
        assert self.restart
        self.has_moved, successor = True, self.restart()
        self.note_receiver(successor)
        return successor


def carried(message: Entry, name: str = "value") -> dict[str, Any]:
    """The value or the arguments in a message, with their types."""
    return Packed(message.get(name), message.get(types_member(name))).members(name)


def message_of(name: str | SignalType[Any], key: Any, value: Any) -> Message:
    name = signal_name(name)
    return Message(name, to_json(key), *copy.deepcopy(pack(value, f"the signal {name}")))


class Chunks(Output):
    """Stores what an attempt or a function writes at once."""

    def __init__(self, instance: State, ref: int, attempt: int) -> None:
        super().__init__(None)
        self._streams, self._closed, self._ref, self._attempt = instance.streams, instance.closed, ref, attempt

    def write(self, stream: str, text: bytes) -> None:
        if stream in self._closed:
            raise NonRetryableError(f"the stream \"{stream}\" is closed")
        chunks = self._streams.setdefault(stream, [])
        chunks.append(Chunk(json.loads(text), len(chunks) + 1, self._ref, self._attempt))


class _Log(Log):
    """Keeps the lines. Warnings also go to the test's own log."""

    def __init__(self) -> None:
        super().__init__(None)
        self.lines: list[str] = []

    def warn(self, text: str) -> None:
        self.write(f"warning: {text}")

    def write(self, line: str) -> None:
        self.lines.append(line + "\n")
        if line.startswith("warning: "):
            log.warning("%s", line.removeprefix("warning: "))


@dataclasses.dataclass(eq=False)
class State:
    id: int
    execution: Execution
    queue: str | None = None
    arguments: Entry = dataclasses.field(default_factory=dict)  # They have the form that `carried` returns.
    started_ms: int = 0
    due_ms: int = 0
    journal: list[dict[str, Any]] = dataclasses.field(default_factory=list)
    operations: dict[int, dict[str, Any]] = dataclasses.field(default_factory=dict)  # Their entries in the journal.
    open: dict[int, Entry] = dataclasses.field(default_factory=dict)  # The commands that have no outcome yet.
    signals: list[Message] = dataclasses.field(default_factory=list)
    taken: dict[int, list[Message]] = dataclasses.field(default_factory=dict)  # The signals of each wait.
    beginnings: list[Entry] = dataclasses.field(default_factory=list)  # Its waits for events that had a `since`.
    is_signalled: bool = False  # A signal with a start has reached it.
    children: dict[int, State] = dataclasses.field(default_factory=dict)
    owned: dict[int, State] = dataclasses.field(default_factory=dict)  # The children that end with it.
    waiters: list[tuple[State, int]] = dataclasses.field(default_factory=list)
    running: set[int] = dataclasses.field(default_factory=set)  # The runs with an attempt in progress.
    attempted: set[int] = dataclasses.field(default_factory=set)
    published: dict[str, Any] = dataclasses.field(default_factory=dict)
    labels: dict[str, str] = dataclasses.field(default_factory=dict)
    streams: dict[str, list[Chunk]] = dataclasses.field(default_factory=dict)
    closed: set[str] = dataclasses.field(default_factory=set)
    requests: dict[int, Message] = dataclasses.field(default_factory=dict)  # Those that it owes a reply, by their ids.
    reason: str | None = None  # Why it was cancelled, if nobody asked for that.
    log: _Log = dataclasses.field(default_factory=_Log)
    cancel: str = ""  # "asked", and then "delivered".
    since: int = 0  # The position at which it was asked.
    end: Entry | None = None

    def issue(self, command: Entry) -> None:
        if command.get("since_ms"):
            self.beginnings.append(command)
            self.consume([each for each in self.signals if each.precedes(command)])
        self.open[command["ref"]] = command

    def waits_for(self, message: Message) -> list[Entry]:
        return [each for each in self.open.values() if each["op"] == "signal" and message.matches(each)]

    def admits(self, message: Message) -> bool:
        return not any(map(message.precedes, self.beginnings))

    def consume(self, messages: list[Message]) -> None:
        """Takes messages out of the queue. An event stays there for the waits that are open now."""
        for each in messages:
            if each.emitted_ms is not None:
                each.audience = [wait["ref"] for wait in self.waits_for(each)]
        self.signals = [each for each in self.signals if each.audience or each not in messages]

    def give_back(self, message: Message) -> None:
        """Puts a message at the front of the queue, unless it is an event that the instance has had otherwise."""
        if not any(message in each for each in self.taken.values()):
            message.audience = None
            if message not in self.signals and self.admits(message):
                self.signals.insert(0, message)

    def take(self, wait: Entry) -> Entry:
        """Ends a wait with the oldest signals that it matches, and returns its outcome."""
        ref = wait["ref"]
        signals = self.taken[ref] = [each for each in self.signals if each.matches(wait)][:wait.get("batch_max", 1)]
        del self.open[ref]
        self.consume(signals)
        values = [{"value": each.value, "types": each.types} for each in signals]
        if "batch_max" in wait:
            for each in signals:
                if each.answer:
                    each.answer({"value": None})
                each.answer = None
            return {"type": "result", "ref": ref, "entries": values}
        outcome = {"type": "result", "ref": ref, "name": signals[0].name, **values[0]}
        if signals[0].answer:  # The ref of the wait serves as the id of the request.
            self.requests[ref], outcome["request"] = signals[0], ref
        return outcome


class TestInstance[T]:
    """An instance in a Simulation. It runs while the test calls `result` or the simulation's `advance`."""

    __test__ = False  # Keeps pytest from collecting it.

    def __init__(self, simulation: Simulation, instance: State) -> None:
        self._simulation = simulation
        self._instance = instance

    @property
    def id(self) -> int:
        """Its id."""
        return self._instance.id

    @property
    def name(self) -> str:
        """The name of its workflow or task."""
        return self._instance.execution.definition.name

    @property
    def args(self) -> dict[str, Any]:
        """The arguments with which it was started, by name and as plain JSON."""
        return dict(as_json(self._instance.arguments["args"]))

    @property
    def state(self) -> str:
        """One of "running", "completed", "failed" and "cancelled"."""
        end = self._instance.end
        return {"return": "completed", "fail": "failed", "cancelled": "cancelled"}[end["op"]] if end else "running"

    @property
    def published(self) -> dict[str, Any]:
        """The latest published value of each name."""
        return self._instance.published

    @property
    def labels(self) -> dict[str, str]:
        """Its labels."""
        return self._instance.labels

    @property
    def log(self) -> str:
        """What the function and its steps have logged."""
        return "".join(self._instance.log.lines)

    def signal[V](self, name: str | SignalType[V], value: V = NO_VALUE, *, key: Any = None, after: Seconds = 0) -> None:
        """Sends a signal, as Client.signal does, now or `after` this time."""
        signal = message_of(name, key, value)
        self._simulation._later(milliseconds(after), lambda: self._simulation._signal(self._instance, signal))

    def request(self, name: str, value: Any = None, *, key: Any = None, type: Any = Any) -> Any:
        """Sends a request, and lets time pass until the reply. Returns and raises what Client.request does."""
        if self._instance.end is not None:
            raise Error(f"workflow {self.id} is {self.state}, so it takes no more requests")
        answers: list[Entry] = []
        request = dataclasses.replace(message_of(name, key, value), answer=answers.append)
        self._simulation._later(0, lambda: self._simulation._signal(self._instance, request))
        self._simulation._proceed(math.inf, lambda: bool(answers))
        if not answers:
            raise Error(f"the request {name} never gets a reply; the function waits for: {self._waits()}")
        if "error" in answers[0]:
            raise request_error(answers[0]["error"]["cause"], answers[0]["error"], self.id)
        return unpack(answers[0]["value"], answers[0].get("types"), type, "the reply")

    def stream(self, name: str) -> list[Chunk]:
        """Returns the chunks that have been written to a stream so far, without those of replaced attempts."""
        streams = self._instance.streams
        latest = dict(sorted((chunk.ref, chunk.attempt) for chunks in streams.values() for chunk in chunks))
        return [chunk for chunk in streams.get(name, []) if chunk.attempt == latest[chunk.ref]]

    def _waits(self) -> str:
        waits = ", ".join(f"{each['op']} {each.get('name', '')}".strip() for each in self._instance.open.values())
        return re.sub(f"signal {SIGNAL_PREFIX}([^,]+)", r"event \1 (send it with client.emit)", waits)

    def cancel(self, *, after: Seconds = 0) -> None:
        """Cancels it, now or `after` this time."""
        self._simulation._later(milliseconds(after), lambda: self._simulation._cancel(self._instance))

    def _await_end(self) -> Entry:
        self._simulation._proceed(math.inf, lambda: self._instance.end is not None)
        if self._instance.end is None:
            raise Error(f"{self.name} never ends; it waits for: {self._waits()}")
        return self._instance.end

    def result(self) -> T:
        """Lets time pass until it has ended. Returns and raises what Simulation.run does."""
        instance, definition, end = self._instance, self._instance.execution.definition, self._await_end()
        if end["op"] == "cancelled":
            raise WorkflowError(instance.id, "cancelled", instance.reason)
        if end["op"] == "fail":
            failure = {**end, "message": end["error"]}
            error = workflow_error(instance.id, "failed", f"{failure['type']}: {failure['error']}", failure)
            last: BaseException = error
            while last.__cause__:
                last = last.__cause__
            last.__context__, last.__suppress_context__ = Error(failure["traceback"]), False  # For the test's report.
            raise error
        self._simulation._check_replacements()
        return cast(T, unpack(end["value"], end.get("types"), definition.result, "the result"))

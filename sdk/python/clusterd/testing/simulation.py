"""Runs workflow functions in virtual time. It stands in for the cluster, and drives the same code as a worker does."""

import asyncio
import collections
import contextlib
import contextvars
import copy
import datetime
import functools
import heapq
import inspect
import itertools
import math
import random
import uuid
import weakref
from typing import Any, Awaitable, Callable, Concatenate, cast

from ..activations import function_of, prepare_run
from ..calls import Call, Result, convert_output, encode_step_result, failure_of
from ..cancellation import is_delayed
from ..client import Client
from ..context import EPOCH
from ..decoding import RUN_NAME
from ..definitions import ATTRIBUTE, Definition, Target, declared_last, definition_of
from ..errors import Blocked, Error, NondeterminismError, StepError
from ..execution import Entry, Execution, replay
from ..handles import NO_VALUE, SignalType
from ..json_text import TypedText, parse_json
from ..limits import enforcing
from ..logs import collecting, log
from ..middleware import around_step
from ..sending import Packed, as_json
from ..surroundings import entering
from ..transport import Seconds, milliseconds, timestamp
from ..values import MILLISECOND
from ..worker import Worker
from ..writing import to_json
from .async_steps import run_async
from .emitting import emit, start_failure_handler
from .flow_control import FlowControl
from .instances import Chunks, Message, State, TestInstance, carried, message_of
from .routes import Routes
from .turns import Turns
lazy from ..context import Context

START = datetime.datetime(2030, 1, 1, tzinfo=datetime.timezone.utc)
EVENTS_MAX = 1_000_000


class Simulation:
    """Runs a workflow function, with its steps and children, in this process. Timers and retry delays take no time.

    Steps run one at a time. Their timeouts, rates and concurrency limits, and the cluster's size limits, do not apply.
    Where the flow control of a workflow would affect a start, the simulation raises Error.

    A client without an explicit address uses the simulation in its steps, and anywhere within `with simulation:`.

    Args:
        worker: Its functions are found when a workflow calls or starts them by name. Without it, an event or a
            failure starts the functions of every Worker in this process.
        replay: After every outcome, also replay the function from its start and compare what it does.
        seed: Gives each attempt of a step a random duration of up to a second, which varies their order.
        start: The virtual time at the beginning.
        eager: A task that a client starts without a delay has ended when the start returns. It runs in the caller's
            thread, with its retries. One that a step starts runs after that step.

    Attributes:
        client: A client of the simulation, for example to upload files. Their contents are kept in memory.
        steps: The name of each step that was attempted, in order.
        published: The latest values that the last instance given to `run` has published.
    """

    def __init__(
        self, worker: Worker | None = None, *, replay: bool = True, seed: int | None = None,
        start: datetime.datetime = START, eager: bool = False,
    ) -> None:
        self.eager = eager
        self.steps: list[str] = []
        self.published: dict[str, Any] = {}
        self._known = worker.definitions if worker else {}
        self._declared = worker.definitions if worker else declared_last
        self._flow = FlowControl()
        self._refusal: str | None = None  # A step may catch the error, so the simulation keeps raising it.
        self._replays = replay
        self._seed = seed
        self._lineage = uuid.uuid4().hex
        self._random = random.Random(seed)
        self._start_ms = self._now_ms = timestamp(start)
        self._replaced: dict[str, Callable[..., Any]] = {}
        self._script: list[tuple[int, Callable[[State], object]]] = []
        self._events: list[tuple[int, int, Callable[[], object]]] = []
        self._emitted: list[Entry] = []
        self._numbers = itertools.count(1)
        self._instances: dict[int, State] = {}
        self._keys: dict[str, State] = {}
        self._queues: dict[str, collections.deque[Callable[[], None]]] = collections.defaultdict(collections.deque)
        self._absences: list[tuple[int, int]] = []
        self._shared = False  # The test has started instances that outlast a `run`.
        self._started: dict[str, Definition] = {}  # The functions that clients have passed to a start.
        self._eager: list[State] = []
        self._is_proceeding = False
        self._turns = Turns()
        self._routes = Routes(self)
        self.client = Client("simulation.invalid", "none")
        self.client.transport = self._routes
        self._entered: list[contextlib.ExitStack] = []
        weakref.finalize(self, _drop, self._instances)

    def __enter__(self) -> Simulation:
        self._entered.append(contextlib.ExitStack())
        self._entered[-1].enter_context(entering(self._routes))
        return self

    def __exit__(self, kind: object = None, *_: object) -> None:
        self._entered.pop().close()
        if kind is None:
            self._check_replacements()

    @property
    def instances(self) -> list[TestInstance[Any]]:
        """All instances so far, in the order of their starts."""
        return [TestInstance(self, each) for each in self._instances.values()]

    @property
    def attempts(self) -> list[str]:
        """The same as `steps`."""
        return self.steps

    @property
    def now(self) -> datetime.datetime:
        """The virtual time."""
        return EPOCH + self._now_ms * MILLISECOND

    @property
    def elapsed(self) -> datetime.timedelta:
        """The virtual time that has passed."""
        return (self._now_ms - self._start_ms) * MILLISECOND

    def replace(self, step: str | Callable[..., Any], function: Callable[..., Any]) -> None:
        """Runs `function` instead of a step.

        Args:
            step: A step function, or the name of a `ctx.run`, a process or a child workflow.
            function: Gets a step's arguments by name. It gets those of a `ctx.run` unless all its parameters have
                defaults.
        """
        if not isinstance(step, str):
            step = (getattr(step, ATTRIBUTE, None) or definition_of(step, "step")).name
        self._replaced[step] = function

    def _check_replacements(self) -> None:
        """A failure skips steps, so only a test whose instances have all completed shows that a name is wrong."""
        unused = self._replaced.keys() - self.steps - self._declared.keys()
        if unused and {each.state for each in self.instances} == {"completed"}:
            ran = ", ".join(dict.fromkeys(self.steps)) or "none"
            raise Error(f"the replacement for {min(unused)} has replaced nothing; the steps that ran are: {ran}")

    def signal[V](self, name: str | SignalType[V], value: V = NO_VALUE, *, key: Any = None, after: Seconds = 0) -> None:
        """Sends the next instance given to `run` a signal, as Client.signal does, `after` this time from its start."""
        signal = message_of(name, key, value)
        self._script.append((milliseconds(after), lambda instance: self._signal(instance, signal)))

    def cancel(self, *, after: Seconds = 0) -> None:
        """Cancels the next instance given to `run`, `after` this time from its start."""
        self._script.append((milliseconds(after), self._cancel))

    def away(self, length: Seconds, *, after: Seconds = 0) -> None:
        """Has no worker for `length`, from now or `after` this time. Signals, timers and cancellations queue up."""
        begin = self._now_ms + milliseconds(after)
        self._absences = sorted([*self._absences, (begin, begin + milliseconds(length))])

    def advance(self, length: Seconds = 0) -> None:
        """Lets this much time pass. With 0, it runs every function as far as it gets now."""
        until = self._now_ms + milliseconds(length)
        self._proceed(until, lambda: False)
        self._now_ms = until

    def start[**P, T](
        self, workflow: Callable[Concatenate[Context, P], Awaitable[T]], /, *args: P.args, **named: P.kwargs
    ) -> TestInstance[T]:
        """Starts a workflow function with these arguments, and returns the instance without running it yet."""
        self._shared = True
        return self._start(workflow, args, named)

    def _start(self, workflow: Any, args: Any, named: Any) -> TestInstance[Any]:
        definition = definition_of(workflow, "workflow")
        instance = self._create(definition, copy.deepcopy(definition.bind(args, named).members("args")), {})
        self.published = instance.published
        for after, action in self._script:
            self._later(after, functools.partial(action, instance))
        self._script = []
        return TestInstance(self, instance)

    def run[**P, T](
        self, workflow: Callable[Concatenate[Context, P], Awaitable[T]], /, *args: P.args, **named: P.kwargs
    ) -> T:
        """Runs a workflow function with these arguments until it ends.

        Returns:
            Its result.

        Raises:
            WorkflowError: It failed or was cancelled.
            NondeterminismError: A replay did something else than the first run.
            Error: It waits for a signal that never comes, or calls a name that has no function.
        """
        try:
            return cast(T, self._start(workflow, args, named).result())
        finally:
            if not self._shared:
                self._events.clear()
                self._queues.clear()
                _drop(self._instances)

    def _proceed(self, until: float, is_done: Callable[[], bool]) -> None:
        with self._turns.taking():
            self._proceed_in_turn(until, is_done)
            while not is_done() and not self._events:
                if not self._turns.let_others_act(lambda: is_done() or bool(self._events)):
                    break
                self._proceed_in_turn(until, is_done)
            if until == math.inf and not is_done() and len(steps := self._turns.steps) > 1:
                raise Error(
                    f"a simulation cannot continue the step {steps[0]} while {steps[-1]} waits, and nothing else is "
                    "left to run; test this with clusterd.testing.Node"
                )

    def _proceed_in_turn(self, until: float, is_done: Callable[[], bool]) -> None:
        if self._is_proceeding:  # A step waits for another instance, which must not inherit its context.
            return contextvars.Context().run(self._handle_events, until, is_done)
        self._is_proceeding = True
        try:
            with collecting(), entering(self._routes):
                self._handle_events(until, is_done)
                while self._eager and until == math.inf:
                    task = self._eager.pop(0)
                    self._handle_events(until, lambda: task.end is not None)
                    if task.end and "error" in task.end:
                        log.error("the task %s has failed: %s", task.execution.definition.name, task.end["traceback"])
        finally:
            self._is_proceeding = False

    def _run_eager(self) -> None:
        if self._eager and not self._is_proceeding:
            self._proceed(math.inf, lambda: True)

    def _handle_events(self, until: float, is_done: Callable[[], bool]) -> None:
        for _ in range(EVENTS_MAX):
            if self._refusal:
                raise Error(self._refusal)
            if not self._events or is_done():
                return
            at = max(self._events[0][0], self._now_ms)
            for begin, end in self._absences:
                at = end if begin <= at < end else at
            if at > until:
                return
            self._now_ms = at
            heapq.heappop(self._events)[2]()

    def _later(self, delay_ms: int, event: Callable[[], object]) -> None:
        heapq.heappush(self._events, (self._now_ms + max(delay_ms, 0), next(self._numbers), event))

    # Instances

    def _create(self, definition: Definition, arguments: Any, options: Entry) -> State:
        number = len(self._instances) + 1
        function = _around_task(definition, lambda: instance.arguments) if definition.kind == "task" else definition
        execution = Execution(function, number)
        flow = definition.settings.get("flow", {})
        delay_ms = max(options.get("delay_ms", 0), flow.get("debounce_ms", 0))
        due_ms = self._now_ms + delay_ms
        instance = State(number, execution, options.get("queue"), arguments, self._now_ms, due_ms)
        self._instances[number] = instance
        instance.labels.update(options.get("labels", {}))

        def check(find: Callable[[State, Entry, str], str | None]) -> None:
            group = flow and FlowControl.group(definition.name, flow, _with_defaults(definition, arguments["args"]))
            if group and instance.end is None and not instance.cancel and (option := find(instance, flow, group)):
                self._refusal = (f"the option {option} of {definition.name} would affect this start, and a simulation "
                                 "does not apply it; test this with the fixture clusterd_node or "
                                 "clusterd.testing.Node, whose advance() skips time")
                raise Error(self._refusal)

        def expire() -> None:
            instance.reason = None if instance.cancel or instance.end else "deadline exceeded"
            self._cancel(instance)

        def join_queue() -> None:
            if instance.due_ms > self._now_ms:  # A debounce has moved it.
                return self._later(instance.due_ms - self._now_ms, join_queue)
            check(self._flow.begin)
            if "deadline_ms" in options:
                self._later(options["deadline_ms"], expire)
            begin = functools.partial(self._begin, instance, instance.arguments)
            if instance.queue is not None:
                self._queues[instance.queue].append(begin)
            if instance.queue is None or len(self._queues[instance.queue]) == 1:
                self._later(0, begin)  # A cancellation that is due comes first.

        check(self._flow.start)
        self._later(delay_ms, join_queue)
        return instance

    def _begin(self, instance: State, arguments: Any) -> None:
        first_ref = max(instance.operations, default=0) + 1
        instance.journal = []
        if instance.cancel:
            self._end(instance, {"op": "cancelled"})
        else:
            arguments = {**arguments, "args": _with_defaults(instance.execution.definition, arguments["args"])}
            seed = f"{self._seed}-{instance.id}"
            self._record(instance, {"type": "start", **arguments, "first_ref": first_ref, "seed": seed})

    def _record(self, instance: State, outcome: Entry) -> None:
        """Delivers an outcome, and then the queued signals that the function waits for, oldest first."""
        self._deliver(instance, outcome)
        while following := self._take_signal(instance):
            self._deliver(instance, following)

    def _deliver(self, instance: State, outcome: Entry) -> None:
        execution, after = instance.execution, instance.execution.seq
        instance.journal.append({**outcome, "seq": next(self._numbers), "time_ms": self._now_ms})
        if instance.cancel == "asked":
            return  # It comes together with the cancellation.
        outcomes: list[Any] = instance.journal[-1:]
        if outcome["type"] == "cancel" and is_delayed([each for each in instance.journal if "seq" in each], after):
            execution.drop()
            execution, outcomes = replay(execution.definition, instance.id, list(instance.journal), after)
            instance.execution = execution
        execution.log = instance.log
        commands = _commands(execution, outcomes)
        execution.sent(len(commands))
        for chunk in execution.chunks:
            Chunks(instance, 0, 1).write(chunk.stream, chunk.text)
        execution.chunks.clear()
        for command in [each for each in commands if each.get("name") == RUN_NAME]:
            commands.remove(command)
            self._record_defaults(instance, command)
        if self._replays:
            again, outcomes = replay(execution.definition, instance.id, list(instance.journal), after)
            again.is_trial = True
            try:
                _compare(commands, _commands(again, outcomes))
            finally:
                again.drop()
        for command in commands:
            self._apply(instance, command)

    def _record_defaults(self, instance: State, command: Entry) -> None:
        ref = command["ref"]
        instance.operations[ref] = {"type": "operation", "ref": ref, "op": "run", "name": RUN_NAME}
        outcome = {"type": "result", "ref": ref, "value": command["output"], "seq": next(self._numbers)}
        instance.journal += [instance.operations[ref], {**outcome, "time_ms": self._now_ms}]

    def _finish(self, instance: State, ref: int, result: Entry) -> None:
        if instance.cancel == "asked" and instance.open.get(ref, {}).get("op") in ("sleep", "signal"):
            self._later(1, lambda: self._finish(instance, ref, result))  # A timer does not overtake it.
        elif "batch_max" in instance.open.get(ref, {}):
            self._record(instance, instance.take(instance.open[ref]))
        elif instance.open.pop(ref, None) is not None:
            self._record(instance, {"type": "failure" if "error" in result else "result", "ref": ref, **result})

    def _apply(self, instance: State, command: Entry) -> None:
        op, ref = command["op"], command.get("ref", 0)
        if op == "publish":
            instance.published[command["name"]] = as_json(command["value"])
        elif op == "close":
            instance.closed.add(command["name"])
        elif op == "label":
            instance.labels[command["name"]] = command["value"]
            if command["value"] is None:
                del instance.labels[command["name"]]
        elif op == "reply":
            request = instance.requests.pop(command["request"], None)
            if request and request.answer:
                request.answer(_failed(command, "refused") if "error" in command else carried(command))
        elif op == "unread":
            instance.requests.pop(ref, None)
            for signal in () if "misfit" in command else reversed(instance.taken.pop(ref)):
                if not signal.has_returned and "dropped" not in command:
                    signal.has_returned = True
                    instance.give_back(signal)
                    self._later(0, functools.partial(self._offer, instance))
        elif op == "cancel":
            instance.open.pop(ref, None)
            if ref in instance.taken:
                instance.requests.pop(ref, None)
                for signal in reversed(instance.taken.pop(ref)):
                    instance.give_back(signal)
                instance.journal = [each for each in instance.journal if "seq" not in each or each.get("ref") != ref]
            instance.operations[ref]["cancelled"] = True
            if ref in instance.owned:
                self._later(0, functools.partial(self._cancel, instance.owned[ref]))
        elif not ref:
            self._end(instance, command)
        else:
            name = "" if "names" in command else command.get("name", op)
            kept = {each: command[each] for each in command.keys() & {"accepts", "batch_max", "mark"}}
            instance.operations[ref] = {"type": "operation", "ref": ref, "op": op, "name": name, **kept}
            instance.journal.append(instance.operations[ref])
            if op != "changed":
                instance.issue(command)
                self._perform(instance, command)

    def _perform(self, instance: State, command: Entry) -> None:
        op, ref = command["op"], command["ref"]
        result: Entry = {"value": None}
        delay = 0
        if op in ("run", "call") or (op == "start" and command["name"] in self._replaced):
            self._later(0, lambda: self._attempt(instance, command, 1))
            return
        if op == "send" and not command.keys() & {"child", "instance", "instance_key"}:
            counts = emit(self, command)
            return self._later(0, lambda: self._finish(instance, ref, {"value": counts}))
        if op == "start":
            return self._start_child(instance, command)
        if op == "signal":
            if "timeout_ms" not in command:
                return
            result, delay = _error("timeout", "no signal arrived"), command["timeout_ms"]
        elif op == "sleep":
            delay = command["ms"] if "ms" in command else command["until_ms"] - self._now_ms
        elif (other := self._target(instance, command)) is None or (op in ("send", "ask") and other.end is not None):
            result = _error("not_found", "there is no such running instance")
        elif op == "await":
            other.waiters.append((instance, ref))
            self._notify(other)
            return
        elif op in ("send", "ask"):
            self._later(0, functools.partial(self._signal, other, self._message(instance, command)))
            if op == "ask" and "timeout_ms" not in command:
                return
            if op == "ask":
                result, delay = _error("timeout", "no reply arrived"), command["timeout_ms"]
        elif op == "stop":
            self._later(0, functools.partial(self._cancel, other))
        else:
            result = {"value": other.id}
        self._later(delay, lambda: self._finish(instance, ref, result))

    def _target(self, instance: State, command: Entry) -> State | None:
        """Finds the instance that a command names, or starts it."""
        if "workflow" in command:
            return self._running(instance, command)
        found = instance.children.get(command.get("child", 0)) or self._instances.get(command.get("instance", 0))
        return found or self._keys.get(command.get("instance_key", ""))

    def _running(self, sender: State, command: Entry) -> State:
        key = command["instance_key"]
        if key not in self._keys or self._keys[key].end is not None:
            self._keys[key] = self._create(self._definition(sender, command["workflow"]), carried(command, "args"), {})
        return self._keys[key]

    def _message(self, sender: State, command: Entry) -> Message:
        message = Message(command["name"], command.get("key"), command.get("value"), command.get("types"))
        if command["op"] == "ask":
            message.answer = lambda result: self._later(0, lambda: self._finish(sender, command["ref"], result))
        if "workflow" in command:
            message.restart = functools.partial(self._running, sender, command)
            message.redelivers = command["op"] == "ask" or bool(command.get("redeliver"))
            message.note_receiver(self._keys[command["instance_key"]])
        return message

    def _definition(self, instance: State, name: str) -> Definition:
        definition = instance.execution.invoked.get(name) or self._known.get(name) or self._started.get(name)
        if definition is None:
            raise Error(f"the simulation has no function for {name}; pass its worker, or use replace()")
        return definition

    def _start_child(self, parent: State, command: Entry) -> None:
        ref, key = command["ref"], command.get("key")
        if "options" in command:
            raise Error(f"a simulation cannot start {command['name']} with these options; use clusterd.testing.Node")
        child = self._keys.get(key or "")
        if child and child.arguments["args"] != command["args"]:
            refusal = _error("error", f"the key \"{key}\" already started workflow {child.id} with other arguments")
            return self._later(0, lambda: self._finish(parent, ref, refusal))
        if child is None:
            child = self._create(self._definition(parent, command["name"]), carried(command, "args"), command)
            if key:
                self._keys[key] = child
            if not command.get("detached"):
                parent.owned[ref] = child
        parent.children[ref] = child
        child.waiters.append((parent, ref))
        self._notify(child)

    def _notify(self, child: State) -> None:
        end = child.end
        if end is None:
            return
        result: Entry = _error("cancelled", child.reason or "the child was cancelled")
        if end["op"] != "cancelled":
            result = carried(end) if end["op"] == "return" else _failed(end)
        for parent, ref in child.waiters:
            self._later(0, functools.partial(self._finish, parent, ref, result))

    def _end(self, instance: State, command: Entry) -> None:
        instance.open.clear()
        instance.execution.drop()
        for child in instance.owned.values():
            self._later(0, functools.partial(self._cancel, child))
        while instance.requests:
            _leave_unanswered(instance.requests.pop(next(iter(instance.requests))), "NoReply")
        if command["op"] == "restart":
            instance.execution = Execution(instance.execution.definition, instance.id)
            instance.journal = []
            self._later(0, lambda: self._begin(instance, carried(command, "args")))
            return
        instance.end = command
        while instance.signals:
            self._signal(instance, instance.signals.pop(0))
        self._notify(instance)
        start_failure_handler(self, instance)
        if instance.queue is not None:
            waiting = self._queues[instance.queue]
            waiting.popleft()
            if waiting:
                self._later(0, waiting[0])

    def _cancel(self, instance: State) -> None:
        if instance.end is None and instance.cancel != "delivered":
            instance.cancel, instance.since = "asked", instance.since or next(self._numbers)
            if instance.journal and not instance.running:
                instance.cancel = "delivered"
                names = [each["name"] for ref, each in instance.open.items() if ref in instance.attempted]
                self._record(instance, {"type": "cancel", "interrupted": names, "since": instance.since})

    def _signal(self, instance: State, signal: Message) -> None:
        if instance.end is None:
            instance.signals.append(signal)
            self._offer(instance)
        elif signal.restart and signal.moves_on_from(instance):
            successor = signal.move()
            self._later(0, lambda: self._signal(successor, signal))
        else:
            _leave_unanswered(signal, "NotReceived")

    def _offer(self, instance: State) -> None:
        if instance.end is None and (outcome := self._take_signal(instance)):
            self._record(instance, outcome)

    def _take_signal(self, instance: State) -> Entry | None:
        if not instance.signals or instance.cancel == "asked":
            return None
        waits = [each for each in instance.open.values() if each["op"] == "signal"]
        counts: collections.Counter[int] = collections.Counter()
        for signal, wait in itertools.product(instance.signals if waits else (), waits):
            counts[wait["ref"]] += signal.matches(wait)
            if counts[wait["ref"]] == wait.get("batch_max", 1):
                return instance.take(wait)
        return None

    # Steps

    def _loses_result(self, instance: State, step: str) -> bool:
        """The crash test overrides this."""
        return False

    def _attempt(self, instance: State, command: Entry, number: int) -> None:
        ref, name = command["ref"], command["name"]
        self._offer(instance)  # An event that is due may cancel the step.
        if ref not in instance.open:
            return
        if instance.cancel == "asked":
            self._later(1, lambda: self._attempt(instance, command, number))
            return
        settings: Entry = command
        middleware = instance.execution.definition.middleware
        place = {"process": name, "instance": instance.id, "ref": ref, "attempt": number, "lineage": self._lineage}
        call = Call(place, self.client, instance.log)
        call._chunks = Chunks(instance, ref, number)
        call._make_link = lambda _: f"https://links.invalid/{instance.id}/{ref}"  # type: ignore[assignment]
        convert: Callable[[Any], bytes] = functools.partial(encode_step_result, None, True)
        if command["op"] == "run":
            operation = instance.execution.open[ref]
            function = self._replaced.get(name, function_of(instance.execution, operation, call))
            if name in self._replaced and operation.capture.arguments and _takes_arguments(function):
                function = functools.partial(function, *operation.capture.copied_arguments())
            convert = prepare_run(instance.execution, operation, call)
            if not command.get("interruptible"):
                instance.running.add(ref)
        elif name in self._replaced and name not in self._known and name not in instance.execution.invoked:
            function = functools.partial(self._replaced[name], **as_json(command["args"]))
        else:
            definition = self._definition(instance, name)
            given = copy.deepcopy(_with_defaults(definition, command["args"]))
            arguments = enforcing(definition.decode, given, command.get("args_types"))
            function = functools.partial(self._replaced.get(name, definition.function), **arguments)
            settings, convert = definition.settings, functools.partial(encode_step_result, definition, True)
            middleware = definition.middleware
        self.steps.append(name)
        if command["op"] != "start":
            instance.attempted.add(ref)
        with self._turns.in_step(name):
            result = contextvars.copy_context().run(_invoke, call, around_step(middleware, call, function), convert)
        if isinstance(result, bytes) and command["op"] != "start" and self._loses_result(instance, name):
            self._attempt(instance, command, number + 1)
            return

        def report() -> None:
            instance.running.discard(ref)
            if isinstance(result, bytes):
                types = parse_json(result.types) if isinstance(result, TypedText) else None
                self._finish(instance, ref, Packed(parse_json(result), types).members())
            elif result["retry"] and number <= settings.get("retries", 0 if command["op"] == "start" else 2):
                delay = min(settings.get("backoff_ms", 1000) << (number - 1), settings.get("backoff_max_ms", 60_000))
                self._later(result.get("retry_after_ms", delay), lambda: self._attempt(instance, command, number + 1))
            else:
                self._finish(instance, ref, _failed(result))
            if instance.cancel == "asked":
                self._cancel(instance)

        self._later(0 if self._seed is None else self._random.randrange(1000), report)


def _around_task(task: Definition, given: Callable[[], Entry]) -> Definition:
    """Returns a workflow that does what the cluster does for a plain task."""
    encoded_as = task.hints.get("return", Any)  # The result of a Django task is decoded in another way.

    async def run(ctx: Context, /, **arguments: Any) -> Any:
        try:
            packed = Packed(arguments, given().get("args_types"))
            return await ctx._invoke("call", Target(task.name, packed, encoded_as, task))
        except StepError as error:
            failure = {"error": error.message, "type": error.type, "traceback": error.traceback}
            ctx._execution.end("fail", {**failure, "details": to_json(error.details)})

    workflow = Definition("workflow", task.name, run, {"on_failure": task.settings.get("on_failure")})
    workflow.hints, workflow.result = {"return": encoded_as}, task.result
    return workflow


def _takes_arguments(function: Callable[..., Any]) -> bool:
    try:
        parameters = inspect.signature(function).parameters.values()
    except ValueError:  # A built-in function may have no signature.
        return False
    return any(each.default is each.empty and each.kind is not each.VAR_KEYWORD for each in parameters)


def _drop(instances: dict[int, State]) -> None:
    for each in instances.values():
        each.execution.drop()


def _with_defaults(definition: Definition, arguments: Entry) -> Entry:
    """The cluster fills in the declared defaults, so each call gets a copy of them."""
    filled = dict(arguments)
    for each in () if definition.is_open or definition.kind == "process" else definition.parameters:
        if each.default is not each.empty and each.name not in filled:
            with contextlib.suppress(TypeError, ValueError):  # A worker reports this when it declares the function.
                filled[each.name] = to_json(each.default)
    return filled


def _leave_unanswered(message: Message, kind: str) -> None:
    if message.answer:
        message.answer(_failed({"error": "the workflow ended without replying", "type": kind}, "unanswered"))


def _error(cause: str, message: str) -> Entry:
    return {"error": {"cause": cause, "message": message}}


def _failed(found: Entry, cause: str = "error") -> Entry:
    details = {name: found.get(name) for name in ("type", "traceback", "details", "caused_by")}
    return {"error": {"cause": cause, "message": found["error"], **details}}


def _invoke(call: Call, function: Callable[[], Any], convert: Callable[[Any], bytes]) -> Result:
    call.enter()
    try:
        output = function()
        output = run_async(output) if inspect.isawaitable(output) else output
        return convert_output(convert, output)
    except (Exception, SystemExit, asyncio.CancelledError) as error:
        return failure_of(error, call)
    finally:
        call.close()


def _commands(execution: Execution, outcomes: Any) -> list[Entry]:
    execution.identity = ""
    try:
        execution.deliver(*copy.deepcopy(outcomes))  # The function may change a value, which a replay needs as it was.
        execution.conclude()
    except Blocked as error:
        kind = NondeterminismError if error.reason == "mismatch" else Error
        raise kind(f"{execution.definition.name} cannot continue: {error}") from error.__cause__
    return [{**parse_json(each.text), **({"mark": each.mark} if each.mark else {})} for each in execution.commands]


def _compare(first: list[Entry], again: list[Entry]) -> None:
    for one, other in itertools.zip_longest(first, again, fillvalue=cast(Entry, {})):
        one, other = [{name: each[name] for name in each if name != "mark"} for each in (one, other)]
        if {**one, "traceback": None} != {**other, "traceback": None}:
            raise NondeterminismError(f"the function issued {one or 'nothing'}, but its replay {other or 'nothing'}")

"""Serves the activations and runs of workflow functions, and keeps suspended functions in a bounded cache.

An activation takes its function out of the cache and puts it back with a new token, so a function whose answer was not
recorded is never continued. Only one activation or replay of an instance proceeds at a time. The functions run in a
thread of their own, so that one that loops or blocks does not stop the worker's polls.
"""

from __future__ import annotations

import asyncio
import collections
import functools
import itertools
import logging
import uuid
from typing import Any, Callable, Mapping

from . import failures
from .calls import Attempt, Call, Runner, failure, origin_of
from .cancellation import is_delayed
from .client import Client
from .comparison import Comparison
from .definitions import Definition
from .errors import MESSAGE_CHARACTERS, Error, storable
from .execution import Blocked, Command, Entry, Execution, replay
from .logs import Log, log, warn
from .middleware import around_step
from .operations import Operation
from .roundtrip import is_plain, to_checked_json, to_checked_tags
from .streams import Output
from .threads import SerialThread, in_thread
from .timers import Timers
from .transport import encode, encode_value, with_query
from .values import from_json

INLINE_SECONDS = 0.02
UNCLAIMED_SECONDS = 30.0
ANSWER_COMMANDS = 2000
ANSWER_BYTES = 3 << 20
OUTCOMES_PER_TURN = 100
STALL_CHECK_SECONDS = 1.0
JournalReader = Callable[[Mapping[str, Any], int], Any]


class _Attempt:
    """The first attempt of a run, which began before the cluster knew of it."""

    def __init__(self, execution: Execution, name: str, task: Attempt, answer: _Answer) -> None:
        self.name = name
        self.call = task.call
        self.task = task
        self._execution = execution
        self._answer: _Answer | None = answer
        answer.runs += 1
        task.on_end, self.call._chunks.on_write = self._end, self._report

    def _end(self) -> None:
        self._execution.release()
        self._report()

    def _report(self) -> None:
        """It has ended, or has written chunks, which cannot be sent before the answer."""
        answer, self._answer, self.call._chunks.on_write = self._answer, None, None
        if answer is not None:
            answer.runs -= 1
            if not answer.runs:
                answer.stop_waiting()


class _Answer:
    """Counts the runs for which the answer to an activation waits."""

    runs = 0
    waiter: asyncio.Future[None] | None = None

    def stop_waiting(self) -> None:
        if self.waiter is not None and not self.waiter.done():
            self.waiter.set_result(None)


class _Turn:
    """A part of a function's work that has been given to the functions' thread."""

    def __init__(self, execution: Execution, waiter: asyncio.Future[BaseException | None]) -> None:
        self.execution = execution
        self.waiter = waiter
        self.interrupted = False


def prepare_run(execution: Execution, operation: Operation[Any], call: Call) -> Callable[[Any], bytes]:
    """Gives the call the context of its `ctx.run`. Returns the function that encodes its result."""
    call._variables = operation.variables
    call._scope = scope = execution.definition.scope

    def warn_once(text: str) -> None:
        if execution.is_new_warning(f"{operation.name} {text}"):
            warn(text)

    def convert(value: Any) -> bytes:
        if operation.hint is Any:
            return encode_value(to_checked_tags(value, scope, "the result", warn_once))
        if is_plain(value):
            from_json(value, operation.hint, "the result")
        return encode_value(to_checked_json(value, operation.hint, "the result"))

    return convert


class Workflows:
    def __init__(self, runner: Runner, client: Client, read_journal: JournalReader, cache: int) -> None:
        self.unclaimed: dict[tuple[int, int], _Attempt] = {}
        self.takes_details = False  # The cluster takes the details and causes of errors.
        self._runner = runner
        self._thread = SerialThread()
        self._stuck: dict[int, str] = {}  # The instances whose functions still block a thread, and where.
        self._client = client
        self._read_journal = read_journal
        self._capacity = cache
        self._cache: collections.OrderedDict[int, Execution] = collections.OrderedDict()
        self._endings: dict[str, tuple[Entry, list[Callable[[Entry], None]]]] = {}  # By the call of the activation.
        self._busy: dict[int, asyncio.Event | None] = {}  # It has an event if another call waits for the instance.
        self._loop = asyncio.get_running_loop()
        self._stall_checks = Timers(self._check_stall)
        self._inline_limits = Timers(_Answer.stop_waiting)
        self._expiries = Timers(self._give_up)
        self._tokens = (f"{prefix}-{n}" for prefix in [uuid.uuid4().hex[:16]] for n in itertools.count())

    def close(self) -> None:
        for key in list(self.unclaimed):
            self._give_up(key)
        while self._cache:
            self._cache.popitem()[1].drop()

    def settle(self, call_id: str, taken: bool) -> None:
        """Learns whether the cluster has recorded an answer."""
        ending, callbacks = self._endings.pop(call_id, ({}, []))
        for callback in callbacks if taken else ():
            try:
                callback(ending)
            except Exception:
                log.exception("cannot report the end of a workflow")

    async def serve(self, definition: Definition, assignment: Mapping[str, Any], call: Call) -> Any:
        if "run" in assignment["input"]:
            return await self._serve_run(definition, assignment, call)
        is_trial = assignment["input"]["activation"].get("check")
        try:
            if is_trial:
                return await self._try(definition, assignment)
            await self._lock(call.instance)
            try:
                return await self._activate(definition, assignment, call.log)
            finally:
                self._unlock(call.instance)
        except (Blocked, Error) as error:
            level = logging.INFO if is_trial else logging.WARNING
            log.log(level, "%s cannot continue workflow %d: %s", definition.name, call.instance, error)
            message = storable(str(error), MESSAGE_CHARACTERS)
            return encode({"blocked": {"reason": getattr(error, "reason", "error"), "message": message}})

    async def _lock(self, instance: int) -> None:
        while instance in self._busy:
            event = self._busy[instance] = self._busy[instance] or asyncio.Event()
            await event.wait()
        self._busy[instance] = None

    def _unlock(self, instance: int) -> None:
        if event := self._busy.pop(instance):
            event.set()

    def _keep(self, execution: Execution) -> None:
        self._cache[execution.instance] = execution
        # A replay would begin an unfinished answer again, so even a worker without a cache keeps that function.
        while len(self._cache) > max(self._capacity, bool(execution.token and execution.commands)):
            self._cache.popitem(last=False)[1].drop()

    async def _in_function(self, execution: Execution, work: Callable[[], None]) -> None:
        """Raises Blocked, and leaves the thread behind, if the watchdog cannot interrupt the function."""
        if execution.instance in self._stuck:
            raise Blocked("stalled", self._stuck[execution.instance])
        turn = _Turn(execution, self._loop.create_future())
        execution.schedule, execution.takes_details = self._thread.call, self.takes_details
        execution.retain()
        self._stall_checks.start(turn, STALL_CHECK_SECONDS)
        self._thread.call(work, functools.partial(self._end_turn, turn))
        if error := await turn.waiter:
            raise error if isinstance(error, Exception) else Blocked("error", f"the function raised {error!r}")

    def _end_turn(self, turn: _Turn, error: BaseException | None) -> None:
        self._stall_checks.cancel(turn)
        self._stuck.pop(turn.execution.instance, None)
        turn.execution.release()
        if not turn.waiter.done():
            turn.waiter.set_result(error)

    def _check_stall(self, turn: _Turn) -> None:
        watch = turn.execution.stretch
        if turn.interrupted and watch:
            self._stuck[turn.execution.instance] = watch.describe()
            if not turn.waiter.done():
                turn.waiter.set_result(Blocked("stalled", watch.describe()))
        else:
            turn.interrupted = bool(watch and watch.stack)
            self._stall_checks.start(turn, STALL_CHECK_SECONDS)

    async def _deliver(self, execution: Execution, outcomes: list[Entry], last: Callable[[], None]) -> None:
        """Other instances get a turn between the parts of a long replay."""
        def deliver(first: int) -> None:
            for outcome in outcomes[first:first + OUTCOMES_PER_TURN]:
                execution.deliver(outcome)
            if first + OUTCOMES_PER_TURN >= len(outcomes):
                last()

        for first in range(0, len(outcomes) or 1, OUTCOMES_PER_TURN):
            await self._in_function(execution, functools.partial(deliver, first))

    # Activations

    async def _activate(self, definition: Definition, assignment: Mapping[str, Any], output: Log) -> bytes:
        instance, activation = assignment["instance"], assignment["input"]["activation"]
        token, after, outcomes = activation.get("token"), activation["after"], activation.get("entries")
        execution = self._cache.pop(instance, None)
        try:
            if execution is not None and token and execution.token == token and outcomes is None:
                outcomes = [each for each in (await self._journal(assignment, after))[0] if each["type"] != "operation"]
            delayed = is_delayed(outcomes or [], execution.seq if execution and execution.token == token else 0)
            if execution is not None and (not token or execution.token != token or delayed):
                execution.drop()
                execution = None
            if execution is None and outcomes and outcomes[0]["type"] == "start" and not token and not delayed:
                execution = Execution(definition, instance)
            elif execution is None:
                execution, outcomes = replay(definition, instance, (await self._journal(assignment, 0))[0], after)
            execution.log, execution.origin = output, {**origin_of(assignment), "retried": activation.get("retried")}
            due = [each for each in outcomes or [] if each["seq"] <= activation["until"]]
            await self._deliver(execution, due, execution.conclude)
            await self._send_chunks(execution, assignment["call"])
            may_start = assignment["attempt"] == 1 and execution.may_start
            answer = await self._answer(execution, assignment["call"], may_start)
            if execution.on_recorded_end and execution.ending and not execution.commands:
                self._endings[assignment["call"]] = execution.ending, execution.on_recorded_end
            if execution.commands or not execution.ended:
                self._keep(execution)
                execution = None
            return answer
        finally:
            if execution is not None:
                execution.drop()

    async def _try(self, definition: Definition, assignment: Mapping[str, Any]) -> bytes:
        """Finds out, without any effect, whether an instance could move to this build. Raises Blocked if not."""
        activation = assignment["input"]["activation"]
        journal = (await self._journal(assignment, 0))[0]
        execution, outcomes = replay(definition, assignment["instance"], journal, activation["after"])
        execution.is_trial = execution.is_strict = True
        execution.comparison = Comparison(journal, activation.get("forced", False))
        execution.origin = origin_of(assignment)
        try:
            if due := [each for each in outcomes if each["seq"] <= activation["until"]]:
                await self._deliver(execution, due, execution.conclude)
        finally:
            execution.drop()
        end = execution.ending
        if end and end["op"] == "fail" and execution.seq <= execution.after:
            raise Blocked("error", f"the function fails in its replay: {end['type']}: {end['error']}")
        return encode({"token": next(self._tokens), "commands": []})

    async def _send_chunks(self, execution: Execution, call_id: str) -> None:
        if chunks := execution.chunks.take():
            output = Output(self._runner.sender, call_id)
            for chunk in chunks:
                output.add(chunk)
            refusal = await output.flush()
            if refusal and refusal.reason != "stale":
                raise Blocked("error", refusal.message)

    async def _journal(self, assignment: Mapping[str, Any], after: int) -> tuple[list[Entry], int]:
        return await in_thread(functools.partial(self._read_journal, assignment, after))

    async def _answer(self, execution: Execution, call_id: str, may_start: bool) -> bytes:
        """A run may have crashed the worker of an earlier attempt. Recording it first lets its retries limit that."""
        commands = execution.commands[:ANSWER_COMMANDS]
        answer, has_started = _Answer(), False
        for command in commands:
            key = execution.instance, command.ref
            if command.op == "cancel":
                self._give_up(key)
            elif command.op == "run" and command.ref in execution.open and not execution.ended:
                operation = execution.open[command.ref]
                if key in self.unclaimed and self.unclaimed[key].name != operation.name:
                    self._give_up(key)
                if key not in self.unclaimed and may_start and not operation.awaits_call:
                    may_start = await self._runner.take_slot(patient=not has_started)
                    if may_start:
                        self._start(execution, operation, answer)
                        has_started = True
        if answer.runs:
            answer.waiter = self._loop.create_future()
            self._inline_limits.start(answer, INLINE_SECONDS)
            await answer.waiter
            self._inline_limits.cancel(answer)
        texts: list[bytes] = []
        size = 0
        for command in commands:
            text, finished = self._render(execution.instance, command)
            size += len(text)
            if texts and size > ANSWER_BYTES:
                break
            texts.append(text)
            if finished:
                self._claim((execution.instance, command.ref)).call.log.send_to({"call": call_id, "ref": command.ref})
        execution.sent(len(texts))
        execution.token = next(self._tokens)
        more = b',"more":true' if execution.commands else b""
        return b'{"token":"%b","commands":[%b]%b}' % (execution.token.encode(), b",".join(texts), more)

    def _render(self, instance: int, command: Command) -> tuple[bytes, bool]:
        """Adds how far a run has got. Also returns whether its attempt has ended."""
        attempt = self.unclaimed.get((instance, command.ref)) if command.op == "run" else None
        if attempt is None:
            return command.text, False
        if not attempt.task.done() or attempt.call._chunks.count:
            return command.text[:-1] + b',"started":true}', False
        result = attempt.task.result()
        if isinstance(result, dict) and not self.takes_details:
            result = failures.for_old_cluster(result, attempt.call.log.write)
        members = b'"output":%b}' % result if isinstance(result, bytes) else encode(result)[1:]
        return command.text[:-1] + b"," + members, True

    # Runs

    def _start(self, execution: Execution, operation: Operation[Any], answer: _Answer) -> None:
        key = execution.instance, operation.ref
        described = {"process": operation.name, "instance": execution.instance, "ref": operation.ref, "attempt": 1}
        described.update(execution.origin)
        call = Call(described, self._client, Log(self._runner.outbox), Output(self._runner.sender))
        task = self._attempt(execution, operation, call, has_slot=True)
        self.unclaimed[key] = _Attempt(execution, operation.name, task, answer)
        self._expiries.start(key, UNCLAIMED_SECONDS)

    def _attempt(self, execution: Execution, operation: Operation[Any], call: Call, has_slot: bool) -> Attempt:
        convert = prepare_run(execution, operation, call)
        function = around_step(execution.definition.middleware, call, operation.capture.function)
        task = self._runner.attempt(call, function, convert, operation.timeout, has_slot)
        execution.retain()
        task.on_end = execution.release
        return task

    def _claim(self, key: tuple[int, int]) -> _Attempt:
        self._expiries.cancel(key)
        return self.unclaimed.pop(key)

    def _give_up(self, key: tuple[int, int]) -> None:
        if key in self.unclaimed:
            attempt = self._claim(key)
            attempt.call._cancel()
            attempt.task.cancel()

    async def _serve_run(self, definition: Definition, assignment: Mapping[str, Any], call: Call) -> Any:
        key, name = (call.instance, call.ref), assignment["input"]["run"]["name"]
        call.process = name
        if key in self.unclaimed and self.unclaimed[key].name == name:
            attempt = self._claim(key)
            attempt.call.log.send_to(call.log.address)
            call._chunks = attempt.call._chunks
            call._chunks.send_to(assignment["call"])
            return await attempt.task
        await self._lock(call.instance)
        try:
            task = await self._find_run(definition, assignment, call)
        except (Blocked, Error) as error:
            return {**failure(str(error)), "type": "Mismatch"}
        finally:
            self._unlock(call.instance)
        return await task

    async def _find_run(self, definition: Definition, assignment: Mapping[str, Any], call: Call) -> Attempt:
        def find(execution: Execution | None) -> Operation[Any] | None:
            operation = execution.open.get(call.ref) if execution else None
            return operation if operation and (operation.op, operation.name) == ("run", call.process) else None

        def go_on() -> None:
            for outcome in outcomes:
                if not find(execution):
                    execution.deliver(outcome)

        cached = self._cache.get(call.instance)
        if cached and not cached.unconfirmed and (operation := find(cached)):
            return self._attempt(cached, operation, call, has_slot=False)
        journal, answered = await self._journal(assignment, 0)
        execution, outcomes = replay(definition, call.instance, journal, answered)
        execution.origin, execution.is_trial = origin_of(assignment), True
        try:
            await self._deliver(execution, [each for each in outcomes if each["seq"] <= answered], go_on)
            operation = find(execution)
            if operation is None:
                raise Blocked("mismatch", f"the function does not reach the run \"{call.process}\" in this worker")
        except BaseException:
            execution.drop()
            raise
        task = self._attempt(execution, operation, call, has_slot=False)
        if call.instance in self._cache:
            self._cache.pop(call.instance).drop()
        self._keep(execution)  # Without a token it serves only the instance's other runs.
        return task


def read_journal(request: Callable[[str], Any], path: str, after: int, **query: Any) -> tuple[list[Entry], int]:
    """Returns the entries after a position, and the position up to which the outcomes have been answered."""
    entries: list[Entry] = []
    while True:
        page = request(with_query(path, after=after, **query))
        if page["entries"] and page["entries"][0]["type"] == "start":  # The instance may have restarted meanwhile.
            entries.clear()
        entries += page["entries"]
        after = page["next"]
        if not page["more"]:
            return entries, page["answered"]

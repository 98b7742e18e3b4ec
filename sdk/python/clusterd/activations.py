"""Serves the activations and runs of workflow functions, and keeps suspended functions in a bounded cache.

An activation takes its function out of the cache and puts it back with a new token, so a function whose answer was not
recorded is never continued. Only one activation or replay of an instance proceeds at a time.
"""

import asyncio
import collections
import functools
import itertools
import logging
import math
import os
import time
import uuid
import zlib
from typing import Any, Awaitable, Callable, Mapping, Sequence

import msgspec.json

from .calls import RESUMPTION, Attempt, Call, Job, Result, Runner, failure
from .cancellation import is_delayed
from .client import Client
from .closures import Copies
from .coding import has_encoded
from .comparison import Comparison
from .decoding import RUN_NAME
from .definitions import Definition
from .errors import MESSAGE_CHARACTERS, Blocked, Error, UnreadableValueError, storable
from .execution import Command, Entry, Execution, replay
from .identity import code_identity
from .json_text import TypedText, encode, encode_packed, encode_plain, parse_json, sendable
from .logs import Log, log
from .marks import as_recorded
from .middleware import around_step
from .operations import Operation
from .run_changes import CHANGED, Snapshot
from .sending import Packed, pack_exact, pack_result
from .streams import Output, Written
from .threads import in_thread
from .timeouts import Timeouts
from .transport import with_query
from .turns import FunctionThread, Turns

INLINE_SECONDS = 0.02
QUEUED_SECONDS = 0.5  # How much longer an answer waits for runs that a busy worker has not begun at once.
UNCLAIMED_SECONDS = 30.0
ANSWER_COMMANDS = 2000
ANSWER_BYTES = 3 << 20
CHECKED_OPERATIONS = 200 if os.environ.get("CLUSTERD_DEV") == "1" else 0  # For each instance, under `clusterctl dev`.
NUMBERS = (type(None), int, bool)
type JournalReader = Callable[[Mapping[str, Any], int], tuple[list[Entry], int]]


def origin_of(assignment: Mapping[str, Any]) -> dict[str, Any]:
    """Returns what a call says about the start of its instance."""
    return {name: assignment[name] for name in ("traceparent", "started_ms", "lineage") if name in assignment}


def function_of(execution: Execution, operation: Operation[Any], call: Call) -> Callable[[], Any]:
    """The function for one attempt of a run, with a copy of the arguments that no earlier attempt has changed."""
    if not operation.capture.has_containers:
        return operation.capture.call
    copies = Copies(operation.capture, execution.is_new_warning)
    return around_step([copies], call, copies.function) if copies.watched else copies.function


def prepare_run(execution: Execution, operation: Operation[Any], call: Call) -> Callable[[Any], bytes]:
    """Gives the call the context of its `ctx.run`, until it is closed. Returns the function that encodes its result."""
    execution.users.append(call)
    call._run, call._kept = operation, []
    if operation.capture.containers and execution.watches_runs:
        snapshot = Snapshot(execution, operation.capture.containers)
        return functools.partial(_encode_watched, snapshot, execution, operation, call._kept)
    return functools.partial(_encode_result, execution, operation, call._kept)


def _encode_watched(
    snapshot: Snapshot, execution: Execution, operation: Operation[Any], kept: list[bytes], value: Any
) -> bytes:
    if (variable := snapshot.changed()) is None:
        return _encode_result(execution, operation, kept, value)
    result = _encode_result(execution, operation, [], value)
    types = parse_json(result.types) if isinstance(result, TypedText) else None
    return encode_packed(Packed({CHANGED: variable, "value": parse_json(result)}, types))


def _encode_result(execution: Execution, operation: Operation[Any], kept: list[bytes], value: Any) -> bytes:
    """Adds the value's text to `kept` if it can, which spares the cluster the outcome's JSON."""
    if operation.hint is not Any:
        return encode_packed(pack_result(value, operation.hint))
    if type(value) in NUMBERS:
        return msgspec.json.encode(value)
    scope = execution.definition.scope
    kept.append(encode_plain(value) or sendable(msgspec.json.encode(pack_exact(value, scope, "the result"))))
    return kept[0]


def _has_kept(execution: Execution, outcomes: list[Any] | None) -> bool:
    """Whether the execution has each result that the outcomes leave out."""
    for outcome in outcomes or ():
        if "kept" in outcome and outcome["seq"] > execution.seq and outcome["ref"] not in execution.kept:
            return False
    return outcomes is not None


class Workflows:
    def __init__(self, runner: Runner, client: Client, read_journal: JournalReader, cache: int) -> None:
        self.unclaimed: dict[tuple[int, int], Attempt] = {}  # The runs that began before the cluster knew of them.
        self._runner = runner
        self.thread = FunctionThread()
        self._client = client
        self._read_journal = read_journal
        self._capacity = cache
        self._code = code_identity()
        self._cache: collections.OrderedDict[int, Execution] = collections.OrderedDict()
        self.endings: dict[str, tuple[Entry, Sequence[Callable[[Entry], None]]]] = {}  # By the activation's call.
        self._busy: dict[int, asyncio.Event | None] = {}  # It has an event if another call waits for the instance.
        self._waits = Timeouts(self._stop_waiting)  # Those of the answers for their runs.
        self._expiries = Timeouts(self._give_up)  # Those of the unclaimed runs.
        self._tokens = map(f"{uuid.uuid4().hex[:16]}-{{}}".format, itertools.count())

    def close(self) -> None:
        for key in list(self.unclaimed):
            self._give_up(key)
        while self._cache:
            self._cache.popitem()[1].drop()

    def settle(self, call_id: str, taken: bool) -> None:
        """Learns whether the cluster has recorded an answer."""
        ending, callbacks = self.endings.pop(call_id)
        for callback in callbacks if taken else ():
            try:
                callback(ending)
            except Exception:
                log.exception("cannot report the end of a workflow")

    def serve(self, definition: Definition, assignment: Mapping[str, Any], call: Call) -> Job:
        job, given = Turns(call, self.thread), assignment["input"]
        serve = self._serve_run if "run" in given else self._try if given["activation"].get("check") else self._activate
        return job.start(serve(job, definition, assignment, call))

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
        while len(self._cache) > (self._capacity or bool(execution.token and execution.commands)):
            self._cache.popitem(last=False)[1].drop()

    # Activations

    async def _activate(self, job: Turns, definition: Definition, assignment: Entry, call: Call) -> bytes:
        instance, activation = call.instance, assignment["input"]["activation"]
        token, after, outcomes = activation.get("token"), activation["after"], activation.get("entries")
        if instance in self._busy:
            await self._lock(instance)
        self._busy[instance] = None
        execution = self._cache.pop(instance, None)
        try:
            if "is_plain" in assignment:
                for outcome in outcomes or ():
                    outcome["is_plain"] = True
            elif has_encoded(activation):
                await self._runner.decode(activation)
            if execution and token and execution.token == token:
                if not _has_kept(execution, outcomes):
                    entries = (await self._journal(assignment, after))[0]
                    outcomes = [each for each in entries if each["type"] != "operation"]
                if is_delayed(outcomes, execution.seq):
                    execution.drop()
                    execution = None
            elif execution:
                execution.drop()
                execution = None
            if not token and outcomes and outcomes[0]["type"] == "start" and not is_delayed(outcomes, 0):
                execution = Execution(definition, instance)
            elif execution is None:
                execution, outcomes = replay(definition, instance, (await self._journal(assignment, 0))[0], after)
            if "lineage" not in execution.origin:
                execution.origin = {**origin_of(assignment), **execution.origin}
            execution.log, execution.origin["retried"] = call.log, activation.get("retried")
            execution.origin["cluster_version"] = activation.get("version", 0)
            while outcomes and outcomes[-1]["seq"] > activation["until"]:
                outcomes.pop()
            if not execution.seq:
                execution.has_marks |= "marks" in activation and not execution.has_operations
                # A fork has the marks of its origin, but another id, which an argument may contain.
                if execution.has_marks or CHECKED_OPERATIONS:
                    execution.identity = f"{zlib.crc32(b'%d' % instance, self._code):08x}"
            await job.deliver(execution, outcomes or [])
            if execution.next_ref <= CHECKED_OPERATIONS and any(each.mark for each in execution.commands):
                await self._check_arguments(job, execution, assignment)
            if execution.chunks:
                await self._send_chunks(execution.chunks, assignment["call"])
            commands = execution.commands[:ANSWER_COMMANDS]
            if execution.open or self.unclaimed:
                # A run may have crashed an earlier attempt's worker. Recording it first lets its retries limit that.
                may_start = call.attempt == 1 and execution.may_start and not activation.get("queue_runs")
                runs = self._new_runs(execution, commands)
                if runs and may_start and (self._runner.take_slot() or await self._runner.wait_for_slot(True)):
                    await self._start_runs(job, execution, runs)
            answer = self._answer(execution, commands, assignment["call"])
            if execution.on_recorded_end and execution.ending and not execution.commands:
                self.endings[assignment["call"]] = execution.ending, execution.on_recorded_end
            if execution.commands or not execution.ended:
                self._keep(execution)
                execution = None
            return answer
        except (Blocked, Error) as error:
            return _blocked(call, error, logging.WARNING)
        finally:
            if execution is not None:
                execution.drop()
            self._waits.remove(job, None)
            for run in job.started:
                if self.unclaimed.get(key := (instance, run.call.ref)) is run:
                    self._expiries.add(key, time.monotonic() + UNCLAIMED_SECONDS)
            self._unlock(instance)

    async def _check_arguments(self, job: Turns, first: Execution, assignment: Entry) -> None:
        """Replays a copy as if the new commands had been recorded. Raises Blocked if the copy differs."""
        activation, journal = assignment["input"]["activation"], (await self._journal(assignment, 0))[0]
        for each in first.commands:
            journal += as_recorded(command := parse_json(each.text), each.mark)
            if command.get("name") == RUN_NAME:
                journal.append({"type": "result", "seq": math.inf, "ref": each.ref, "value": command["output"]})
        copy, outcomes = replay(first.definition, first.instance, journal, activation["after"])
        copy.identity, copy.origin, copy.is_trial = first.identity, first.origin, True
        try:
            await job.deliver(copy, [each for each in outcomes if each["seq"] <= activation["until"]])
        finally:
            copy.drop()

    async def _try(self, job: Turns, definition: Definition, assignment: Mapping[str, Any], call: Call) -> bytes:
        """Finds out, without any effect, whether an instance could move to this build."""
        activation, execution = assignment["input"]["activation"], None
        try:
            journal = (await self._journal(assignment, 0))[0]
            execution, outcomes = replay(definition, call.instance, journal, activation["after"])
            execution.is_trial = execution.is_strict = execution.refuses_losses = True
            execution.comparison = Comparison(journal, activation.get("forced", False))
            execution.keeps_fields = int(os.environ.get("CLUSTERD_BUILD", 0)) < journal[0].get("build", 0)
            execution.origin = origin_of(assignment)
            if due := [each for each in outcomes if each["seq"] <= activation["until"]]:
                await job.deliver(execution, due)
            return encode({"token": next(self._tokens), "commands": []})
        except (Blocked, Error) as error:
            return _blocked(call, error, logging.INFO)
        finally:
            if execution:
                execution.drop()

    async def _send_chunks(self, chunks: list[Written], call_id: str) -> None:
        output = Output(self._runner.sender, call_id)
        for chunk in chunks:
            output.add(chunk)
        chunks.clear()
        refusal = await output.flush()
        if refusal and refusal.reason != "stale":
            raise Blocked("error", refusal.message)

    async def _journal(self, assignment: Mapping[str, Any], after: int) -> tuple[list[Entry], int]:
        return await in_thread(functools.partial(self._read_journal, assignment, after))

    def _new_runs(self, execution: Execution, commands: list[Command]) -> list[Operation[Any]]:
        """Returns the runs that have not begun and need no call, and stops those that the commands do not want."""
        runs = []
        for command in commands:
            key = execution.instance, command.ref
            if command.op == "cancel":
                self._give_up(key)
            elif command.op == "run" and command.ref in execution.open and not execution.ended:
                operation = execution.open[command.ref]
                if key in self.unclaimed:
                    if self.unclaimed[key].call.process == operation.name:
                        continue
                    self._give_up(key)
                if not operation.awaits_call:
                    runs.append(operation)
        return runs

    def _start_runs(self, job: Turns, execution: Execution, runs: list[Operation[Any]]) -> Awaitable[None]:
        """Starts as many as get a slot, and waits briefly for their ends. The caller has taken the first slot."""
        for operation in runs:
            if job.started and not self._runner.take_slot():
                break
            self._start(job, execution, operation)
        job.awaited, job.waits_since = len(job.started), time.monotonic()
        self._waits.add(job, job.waits_since + INLINE_SECONDS)
        return RESUMPTION

    def _stop_waiting(self, job: Turns) -> None:
        """A run that misses the answer costs a call of its own, which would make a busy worker busier still."""
        now = time.monotonic()
        began_at = min((run.call._began_at for run in job.started if run.on_end), default=0.0)
        until = min(min(began_at, now), job.waits_since + QUEUED_SECONDS) + INLINE_SECONDS
        if until > now:
            return self._waits.add(job, until)
        job.awaited = 0
        job.resume()

    def _answer(self, execution: Execution, commands: list[Command], call_id: str) -> bytes:
        texts: list[bytes] = []
        size = 0
        for command in commands:
            ref, text = command.ref, command.text
            key, result = (execution.instance, ref), None
            if command.mark and execution.has_marks:
                text = b'{"mark":%b,%b' % (msgspec.json.encode(command.mark), text[1:])
            if command.op == "run" and (attempt := self.unclaimed.get(key)):
                call = attempt.call
                result = None if call._chunks.count else attempt.result
                text = self._with_progress(text, result)
            size += len(text)
            if texts and size > ANSWER_BYTES:
                break
            if result:
                if call._kept and isinstance(result, bytes):
                    execution.kept[ref], text = call._kept[0], b'{"kept":true,' + text[1:]
                self._claim(key)
                call.log.send_to({"call": call_id, "ref": ref})
            texts.append(text)
        execution.sent(len(texts))
        execution.token = next(self._tokens)
        more = b',"more":true' if execution.commands else b""
        return b'{"token":"%b","commands":[%b]%b}' % (execution.token.encode(), b",".join(texts), more)

    def _with_progress(self, command: bytes, result: Result | None) -> bytes:
        """Adds how far a run has got."""
        if isinstance(result, TypedText):
            return b'%b,"output":%b,"types":%b}' % (command[:-1], result, result.types)
        if isinstance(result, bytes):
            return b'%b,"output":%b}' % (command[:-1], result)
        return b"%b,%b" % (command[:-1], encode(result or {"started": True})[1:])

    # Runs

    def _start(self, job: Turns, execution: Execution, operation: Operation[Any]) -> None:
        described = {
            **execution.origin, "process": operation.name, "instance": execution.instance, "ref": operation.ref,
            "attempt": 1,
        }
        call = Call(described, self._client, Log(self._runner.outbox))
        attempt = self.unclaimed[call.instance, call.ref] = self._attempt(execution, operation, call)
        attempt.on_end, call._chunks.on_write = job.report, functools.partial(job.report, attempt)
        job.started += (attempt,)
        self._runner.begin(attempt)

    def _attempt(self, execution: Execution, operation: Operation[Any], call: Call) -> Attempt:
        function = around_step(execution.definition.middleware, call, function_of(execution, operation, call))
        return Attempt(self._runner, call, function, prepare_run(execution, operation, call))

    def _claim(self, key: tuple[int, int]) -> Attempt:
        self._expiries.remove(key, None)
        return self.unclaimed.pop(key)

    def _give_up(self, key: tuple[int, int]) -> None:
        if key in self.unclaimed:
            self._claim(key).cancel()

    async def _serve_run(self, job: Turns, definition: Definition, assignment: Entry, call: Call) -> Result:
        key, call.process = (call.instance, call.ref), assignment["input"]["run"]["name"]
        if key in self.unclaimed and self.unclaimed[key].call.process == call.process:
            attempt = self._claim(key)
            attempt.call.log.send_to(call.log.address)
            attempt.call._chunks.send_to(assignment["call"])
            return await attempt.outcome()
        await self._lock(call.instance)
        try:
            attempt = await self._find_run(job, definition, assignment, call)
        except (Blocked, Error) as error:
            return {**failure(str(error)), "type": "Mismatch"}
        finally:
            self._unlock(call.instance)
        return await attempt.outcome()

    async def _find_run(self, job: Turns, definition: Definition, assignment: Entry, call: Call) -> Attempt:
        def find(execution: Execution | None) -> Operation[Any] | None:
            operation = execution.open.get(call.ref) if execution else None
            return operation if operation and (operation.op, operation.name) == ("run", call.process) else None

        def go_on(execution: Execution) -> None:
            for outcome in outcomes:
                if not find(execution):
                    execution.deliver(outcome)

        cached = self._cache.get(call.instance)
        if cached and not cached.unconfirmed and (operation := find(cached)):
            return self._attempt(cached, operation, call)
        journal, answered = await self._journal(assignment, 0)
        execution, outcomes = replay(definition, call.instance, journal, answered)
        execution.origin, execution.is_trial = origin_of(assignment), True
        try:
            await job.deliver(execution, [each for each in outcomes if each["seq"] <= answered], go_on)
            operation = find(execution)
            if operation is None:
                raise Blocked("mismatch", f"the function does not reach the run \"{call.process}\" in this worker")
        except BaseException:
            execution.drop()
            raise
        attempt = self._attempt(execution, operation, call)
        if call.instance in self._cache:
            self._cache.pop(call.instance).drop()
        self._keep(execution)  # Without a token it serves only the instance's other runs.
        return attempt


def _blocked(call: Call, error: Exception, level: int) -> bytes:
    log.log(level, "%s cannot continue workflow %d: %s", call.process, call.instance, error)
    message = storable(str(error), MESSAGE_CHARACTERS)
    if isinstance(error, UnreadableValueError):
        message += ". Even a cancellation needs a worker that can decode it; `workflow terminate` needs none"
    return encode({"blocked": {"reason": getattr(error, "reason", "error"), "message": message}})


def read_journal(client: Client, path: str, after: int, **query: Any) -> tuple[list[Entry], int]:
    """Returns the entries after a position, and the position up to which the outcomes have been answered."""
    entries: list[Entry] = []
    while True:
        page = client._coder.open(client.transport.request("GET", with_query(path, after=after, **query)))
        if page["entries"] and page["entries"][0]["type"] == "start":  # The instance may have restarted meanwhile.
            entries.clear()
        entries += page["entries"]
        after = page["next"]
        if not page["more"]:
            return entries, page["answered"]

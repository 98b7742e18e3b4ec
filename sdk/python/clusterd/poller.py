"""Serves calls as a connected worker, with POST /v1/workers/poll.

One poll is always open. When there is something to report, a second poll is sent, and the node responds to the first.
A result is kept until the node has committed it, and is sent again after a failure. Large results travel in a third
poll, so that heartbeats and small results do not wait behind them.

To move to the leader, the worker first ends any registration that it still has there from before a failure. Then it
polls its old node with a concurrency of 0 until no call can be on its way. It does the same before it stops.
It leaves the old node only when another has responded, so that the runs it has begun go to no other worker.

The worker offers only the slots that abandoned attempts do not occupy, and lists the cancelled calls whose code still
runs, so that the cluster holds back their clean-up.
"""

import asyncio
import collections
import contextvars
import functools
import math
import os
import re
import socket
import threading
import time
import uuid
from typing import Any, Callable, Collection, Mapping

import msgspec.json

from .activations import Workflows, read_journal
from .calls import Call, Result, Runner, failure, render
from .client import Client
from .definitions import Definition
from .errors import APIError, UnavailableError
from .json_text import TypedText, encode, encode_packed, parse_json
from .logs import Outbox, Public, log, print_logs
from .pauses import Pauses
from .retirement import Limits
from .sending import Packed
from .step_loop import StepLoop
from .threads import Mailbox, in_thread
from .timeouts import Timeouts
from .transport import CHECK_SECONDS, FAILURES, Node, Pinned, backoff, duration, is_temporary

POLL_PATH = "/v1/workers/poll"
WAIT_SECONDS = 4.0
TIMEOUT_SECONDS = 7.0
LINGER_SECONDS = 0.003  # After new calls, the next poll waits this long for a result, which saves a request.
GATHER_SECONDS = 0.02  # Results wait this much longer while steps are about to begin, to share a poll with theirs.
BATCH_BYTES = 1 << 18
# How long a stopping worker with nothing left to run tries to report, without and with a node that responds.
UNREACHABLE_SECONDS = 5.0
UNTAKEN_SECONDS = 20.0
HOLD_SECONDS = 0.25  # Between the polls of a worker that has ended, while code that has timed out still runs.
SLOWEST_BYTES_PER_SECOND = 1 << 16

_ESCAPED_PRINTABLE = re.compile(rb"\\u00[2-7]")


def _mark_plain_calls(response: Any, text: bytes) -> None:
    """If the text has no mark, tag or encoded value, the results in it need not be searched for one."""
    if b"\\" in text and _ESCAPED_PRINTABLE.search(text):  # It could spell a tag.
        return
    if b"\t" not in text and (b"$" not in text or not (b'"$python"' in text or b'"$encoded"' in text)):
        for assignment in response.get("calls", ()) if type(response) is dict else ():
            assignment["is_plain"] = True


class _Held(msgspec.Struct):
    step: tuple[int, int]  # Its instance and ref.
    kind: str  # "activation", or the kind of its definition.
    result: Result | None = None
    answer: tuple[Call, bytes] | None = None  # That of an activation, before any codec, for the middleware.
    alone: bool = False  # A batch with this result was refused, so it is now sent by itself.
    replaced: bool = False  # The result itself was refused, and was replaced by an error.


class _Poll(msgspec.Struct, eq=False):
    node: Node
    batch: list[str]
    may_be_last: bool
    large: bool
    pauses: int
    logging: Collection[str]  # The calls whose logs it has, but not their results.


class Poller:
    def __init__(
        self, definitions: Mapping[str, Definition], concurrency: int, cache: int, client: Client, steps: StepLoop,
        limits: Limits = Limits(), runner: type[Runner] = Runner,
    ) -> None:
        self.is_retiring = False  # It stops of its own accord, so that a new process can take over.
        self.group = [self]  # The pollers of this process, which retire together.
        self._wants_successor = False
        self._awaited: list[tuple[Runner, Call]] | None = None  # With a stuck step, it serves until these have ended.
        self._client, self._steps = client, steps
        self._worker = uuid.uuid4().hex
        self._runner = runner(definitions, concurrency, client, self._finished, steps, self._worker, limits)
        self._runner.retire = self._retire
        self._workflows = Workflows(self._runner, client, self._read_journal, cache)
        self._runner.serve_workflow = self._workflows.serve
        self._transport, self._coder = client.transport, client._coder
        self._kinds = {name: definition.kind for name, definition in definitions.items()}
        self._pinned = Pinned(self._transport, self._transport.node)
        self._target: Node | None = None  # Where it is moving.
        self._former: Pinned | None = None  # Where it has moved from, and is still registered.
        self._preparation: asyncio.Future[Any] | None = None
        self._processes = [definition.offer() for definition in definitions.values()]
        self.claim({}, lambda: None)
        allocation = os.environ.get("CLUSTERD_ALLOCATION", "")
        self._task = {"allocation": int(allocation)} if allocation.isdecimal() else {}
        self._held: dict[str, _Held] = {}
        self._unsent: dict[str, Result] = {}  # The results of held calls that are in no open poll.
        self._heartbeats: dict[str, float] = {}  # The seconds between heartbeats, for the calls that need them.
        self._heartbeat_at = math.inf
        self._has_large = False  # There may be a large one among them.
        self._polls: set[_Poll] = set()
        self._logging: set[str] = set()  # Calls whose next logs and results wait, or they could overtake an open poll.
        self._mailbox = Mailbox(self._runner.loop)
        self._responses: collections.deque[tuple[_Poll, Any]] = collections.deque()  # Each may be an exception.
        self._ended: asyncio.Future[None] = self._runner.loop.create_future()
        self._is_woken = True  # Until it serves.
        self._context = contextvars.copy_context()
        self._timer: Timeouts[None] = Timeouts(self._wake)
        self._backoff_until = 0.0
        self._runner.on_change, self._workflows.thread.on_idle = self._wake, self._wake_unless_starting
        steps.on_begun.append(self._wake)
        self._has_response = False  # Its present node has responded.
        self._sequence = 0
        self._stopping: dict[str, tuple[int, int]] = {}  # The steps of ended calls, whose code may still run.
        self._lists_overdue = limits.exits_when_stuck  # That holds back their retries, until this process exits.
        self._reported: tuple[int, list[str]] = concurrency, []  # What _capacity gave for the last poll.
        self._busy_at = 0.0
        self._offer_changed = False
        self._stops = 0
        self._drained = False  # It is stopping, and no call can be on its way.
        self._wait = duration(WAIT_SECONDS)
        self._failures = 0
        self._logs_at = 0.0
        self._linger_until = 0.0

    def claim(self, claims: Mapping[str, str], declare_again: Callable[[], None]) -> None:
        """Adds the claims from a declaration's response to the offers. Call it before `serve`."""
        for each in self._processes:
            if each["name"] in claims:
                each["claim"] = claims[each["name"]]
        self._details = encode({"processes": self._processes, "host": socket.gethostname(), "pid": os.getpid()})[1:-1]
        self._declare_again = declare_again

    def stop(self) -> None:
        """The first call lets running calls finish. The second abandons them."""
        self._stops += not self.is_retiring
        self.is_retiring = False
        self._busy_at = time.monotonic()
        self._offer_changed = True
        self._wake()

    def _retire(self, reason: str, is_stuck: bool) -> None:
        if self._stops:
            return
        if not self._wants_successor:
            log.warning("this worker finishes its calls and exits, because %s", Public(reason))
            self._awaited = [(each._runner, call) for each in self.group for call in each._runner.deadlines]
            for each in self.group:
                each._wants_successor = each._offer_changed = True
                each._wake()
        if not is_stuck:
            self._awaited = []
        self._drain_if_due()

    def _drain_if_due(self) -> None:
        if self._awaited is None or self._stops or any(runner.is_at_work(call) for runner, call in self._awaited):
            return
        for each in self.group:
            each.stop()
            each.is_retiring = True

    def _finished(self, call_id: str, result: Result) -> None:
        if (held := self._held.get(call_id)) is None:
            return
        if self._runner.reporter.hooks and held.kind == "activation" and isinstance(result, bytes):
            held.answer = self._runner.running[call_id].call, result
        if held.kind != "process" and self._coder.changes(result if isinstance(result, bytes) else encode(result)):
            sealing = in_thread(functools.partial(self._seal, call_id, held, result))
            sealing.add_done_callback(functools.partial(self._report_sealed, call_id, held))
        else:
            self._report(call_id, held, result)

    def _report_sealed(self, call_id: str, held: _Held, sealing: asyncio.Future[Result]) -> None:
        if self._held.get(call_id) is held:
            self._report(call_id, held, sealing.result())

    def _report(self, call_id: str, held: _Held, result: Result) -> None:
        held.result = self._unsent[call_id] = result
        if not isinstance(result, bytes) or len(result) > BATCH_BYTES:
            self._has_large = True
        self._wake()

    def _seal(self, call_id: str, held: _Held, result: Result) -> Result:
        """Runs in a thread, because it may store files. It outlasts an outage, so that no step has to run again."""
        while True:
            try:
                if isinstance(result, dict):
                    return self._coder.seal(dict(result))
                if held.kind == "activation":
                    return encode(self._coder.seal(parse_json(result)))
                types = {"types": parse_json(result.types)} if isinstance(result, TypedText) else {}
                sealed = self._coder.seal({"output": parse_json(result), **types})
                return encode_packed(Packed(sealed["output"], sealed.get("types")))
            except Exception as error:
                if not (isinstance(error, UnavailableError) and call_id in self._held and self._stops < 2):
                    failed = failure(f"cannot encode a value: {error}", retry=not isinstance(error, ValueError))
                    blocked = {"blocked": {"reason": "error", "message": failed["error"]}}
                    return encode(blocked) if held.kind == "activation" else failed

    def _read_journal(self, assignment: Mapping[str, Any], after: int) -> Any:
        query = {"worker": self._worker, "call": assignment["call"]}
        return read_journal(self._client, "/v1/workers/journal", after, **query)

    def _has_work(self) -> bool:
        now = time.monotonic()
        is_stopping = not self._running_steps(now).isdisjoint(self._stopping.values())
        if any(until > now for call, until in self._runner.deadlines.items() if call not in self._runner.abandoned):
            self._busy_at = now
        elif any(poll.large for poll in self._polls) and not self._failures:
            self._busy_at = now
        elif now - self._busy_at > (UNREACHABLE_SECONDS if self._failures else UNTAKEN_SECONDS) and not is_stopping:
            log.warning("stopping, although no node has taken the results of %d calls; they run again", len(self._held))
            return False
        return bool(self._held or self._workflows.unclaimed or is_stopping or not self._drained)

    def _running_steps(self, after: float) -> set[tuple[int, int]]:
        """Returns the steps whose code runs, and times out after this time."""
        return {(call.instance, call.ref) for call, until in self._runner.deadlines.items() if until > after}

    def _capacity(self) -> tuple[int, list[str]]:
        """Returns the slots to offer, and the cancelled calls that the cluster should wait for."""
        if self._stopping:
            running = self._running_steps(-math.inf if self._lists_overdue else time.monotonic())
            self._stopping = {call_id: step for call_id, step in self._stopping.items() if step in running}
        return 0 if self._stops else self._runner.slots, list(self._stopping)

    async def serve(self) -> None:
        self._pauses = self._runner.pauses = Pauses()
        try:
            self._advance()
            await self._ended
        finally:
            self._ended.cancel()
            for call_id in list(self._runner.running):
                self._runner.cancel(call_id)
            self._workflows.close()
            self._polls.clear()
            # Only leaving tells the node that calls which are still held were not lost in a crash.
            # Only a process that retires is sure to exit, so any other could hold a retry for ever.
            may_hold = self.is_retiring and self._lists_overdue
            if may_hold and not self._held and self._still_executing():
                threading.Thread(target=self._hold_retries, name="clusterd-retries", daemon=True).start()
            else:
                await asyncio.wait([self._leave(each) for each in (self._pinned, self._former) if each])
            await self._runner.reporter.finish()

    def _still_executing(self) -> list[str]:
        steps = {(call.instance, call.ref) for call in self._runner.deadlines.copy() if call._is_executing}
        return [call_id for call_id, step in self._stopping.items() if step in steps]

    def _hold_retries(self) -> None:
        """Leaves when the code has ended. If the process exits first, the node notices the closed connection."""
        members = {"worker": self._worker, "processes": self._processes, "concurrency": 0, "wait": "0ms"}
        members.update(self._task, host=socket.gethostname(), pid=os.getpid())
        while True:
            stopping = self._still_executing()
            try:
                self._pinned.post(POLL_PATH, encode({**members, "stopping": stopping, "leave": not stopping}), 2.0)
            except FAILURES as error:
                if not is_temporary(error):
                    return log.warning("retries no longer wait for this worker's stuck steps: %s", error)
                self._transport.fail_over(self._pinned.node)
                self._pinned = Pinned(self._transport, self._transport.node)
            if not stopping:
                return
            time.sleep(HOLD_SECONDS)

    def _wake(self, _: object = None) -> None:
        if not self._is_woken:
            self._is_woken = True
            self._runner.loop.call_soon(self._advance, context=self._context)

    def _wake_unless_starting(self) -> None:
        if not self._steps.starting:
            self._wake()

    def _advance(self) -> None:
        """Handles the responses that have come, and sends what is due."""
        try:
            if self._ended.done():
                return
            while self._responses:
                self._handle(*self._responses.popleft())
            self._drain_if_due()
            if self._stops > 1 or (self._stops == 1 and not self._has_work()):
                return self._ended.set_result(None)
            now = time.monotonic()
            delay = self._backoff_until - now if now < self._backoff_until else self._send_if_needed(now)
            self._timer.add(None, now + min(delay, CHECK_SECONDS))
        except Exception as error:
            self._ended.set_exception(error)
        finally:
            self._is_woken = False

    def _leave(self, pinned: Pinned) -> asyncio.Future[Any]:
        body = encode({"worker": self._worker, "processes": self._processes, "concurrency": 0, "leave": True})
        leave = in_thread(functools.partial(pinned.post, POLL_PATH, body, 2.0))
        leave.add_done_callback(lambda _: leave.cancelled() or leave.exception())  # The node also notices silence.
        return leave

    def _prepare_move(self, leader: Node) -> None:
        def prepared(leave: asyncio.Future[Any]) -> None:
            if leave is not self._preparation or leave.cancelled():
                return
            self._preparation = None
            if leave.exception():
                self._transport.fail_over(leader)
            else:
                self._target, self._offer_changed = leader, True
                self._wake()

        self._preparation = self._leave(Pinned(self._transport, leader))
        self._preparation.add_done_callback(prepared)

    def _next_batch(self, large: bool) -> list[str]:
        """Returns either one large result, or some small ones."""
        batch: list[str] = []
        size = 0
        for call_id, result in self._unsent.items():
            length = len(result) if isinstance(result, bytes) else len(result["error"] + result.get("traceback", ""))
            if (length > BATCH_BYTES) != large or call_id in self._logging:
                continue
            size, alone = size + length, self._held[call_id].alone
            if batch and (alone or size > BATCH_BYTES):
                break
            batch.append(call_id)
            if alone:
                break
        return batch

    def _send_if_needed(self, now: float) -> float:
        """Returns the seconds until a heartbeat is due."""
        self._pauses.count()
        capacity = slots, stopping = self._capacity()
        if slots != self._reported[0] or stopping != self._reported[1]:
            self._offer_changed = True
        if self._has_large and not any(poll.large for poll in self._polls):
            if batch := self._next_batch(large=True):
                self._send(batch, now, capacity, large=True)
            self._has_large = bool(self._unsent) and bool(batch or self._logging)
        if len(self._polls) >= 2 and sum(not poll.large for poll in self._polls) >= 2:
            return WAIT_SECONDS
        leader = self._transport.leader
        if leader and leader is not self._pinned.node and not self._target and not self._preparation:
            self._prepare_move(leader)
        # A short timer would wake a thread in nearly every batch. Async steps and functions tell when they are done.
        gathering = self._linger_until + GATHER_SECONDS - now
        if (self._runner.threads.jobs or self._steps.starting) and gathering > 0:
            return LINGER_SECONDS if self._runner.threads.jobs else gathering
        batch = self._next_batch(large=False) if self._unsent else []
        has_logs = self._runner.outbox is not None and self._runner.outbox.waiting and now >= self._logs_at
        if not (batch or self._offer_changed or self._polls) and now < self._linger_until:
            return gathering if self._workflows.thread.users else self._linger_until - now
        if batch or self._offer_changed or not self._polls or self._heartbeat_at <= now or has_logs:
            self._send(batch, now, capacity, large=False)
        return self._heartbeat_at - now

    def _send(self, batch: list[str], now: float, capacity: tuple[int, list[str]], large: bool) -> None:
        if not large:
            self._heartbeat_at = now + min(self._heartbeats.values(), default=math.inf)
        draining = bool(self._target) or (self._stops > 0 and not self._drained)
        outbox = self._runner.outbox
        batch, logs, logging = self._take_logs(outbox, batch, large) if outbox and outbox.waiting else (batch, [], ())
        for call_id in batch:
            del self._unsent[call_id]
        # The node responds to a large poll at once, which frees its place for the next large result.
        at_once = large or draining or not self._has_response or self._unsent and self._next_batch(large=False)
        wait = "0ms" if at_once or logging else self._wait
        members: dict[str, Any] = {"worker": self._worker, "wait": wait, "held": list(self._held)}
        members["heartbeats"] = list(self._heartbeats.keys() - (() if large else batch))
        members["concurrency"], stopping = self._reported = capacity
        self._sequence += 1
        members.update(self._task, stopping=stopping, sequence=self._sequence)
        if self._wants_successor:
            members["retiring"] = True
        if logs:
            members["logs"] = logs
        if self._target:
            members["concurrency"] = 0
        results = b",".join([render(msgspec.json.encode(each), self._held[each].result or b"") for each in batch])
        head = msgspec.json.encode(members)[:-1]
        body = b'%b,%b,"results":[%b]}' % (head, self._details, results)
        may_be_last = draining and not self._polls
        poll = _Poll(self._pinned.node, batch, may_be_last, large, self._pauses.count(), logging)
        self._polls.add(poll)
        timeout = TIMEOUT_SECONDS + len(body) // SLOWEST_BYTES_PER_SECOND
        post = functools.partial(self._pinned.post, POLL_PATH, body, timeout, _mark_plain_calls)
        expects_activation = bool(batch) and self._held[batch[0]].kind == "activation"
        self._mailbox.call(post, functools.partial(self._receive, poll), serial=expects_activation)
        self._offer_changed = self._offer_changed and large
        self._logs_at = now + CHECK_SECONDS / 2

    def _take_logs(
        self, outbox: Outbox, batch: list[str], large: bool
    ) -> tuple[list[str], list[dict[str, Any]], Collection[str]]:
        """Returns the results whose logs all fit into a poll, its logs, and their calls whose results come later."""
        logs, left = outbox.take(lambda call_id: call_id in batch if large else call_id not in self._logging)
        if self._coder.codec:  # Logs may contain values.
            print_logs(logs)
            return batch, [], ()
        batch = [call_id for call_id in batch if call_id not in left]
        logging = {each["call"] for each in logs}.difference(batch)
        self._logging |= logging
        return batch, logs, logging

    def _send_results_again(self) -> None:
        self._unsent = {call_id: held.result for call_id, held in self._held.items() if held.result is not None}
        self._has_large = True

    def _receive(self, poll: _Poll, response: Any) -> None:
        self._responses.append((poll, response))
        self._wake()

    def _handle_error(self, poll: _Poll, error: BaseException) -> None:
        if isinstance(error, FAILURES) and is_temporary(error):
            self._recover(poll.node, error)
        elif not isinstance(error, APIError):
            raise error
        elif not self._isolate(poll.batch, error):
            raise error

    def _handle(self, poll: _Poll, response: Any) -> None:
        if poll not in self._polls:
            return
        self._polls.remove(poll)
        if poll.logging:
            self._logging.difference_update(poll.logging)
        if isinstance(response, BaseException):
            return self._handle_error(poll, response)
        self._failures = 0
        if self._former:
            if not self._former.is_same(self._pinned):  # After a failure, it may be back on that node.
                self._leave(self._former)
            self._former = None
        if poll.node is self._pinned.node:
            self._has_response = True
        if response.get("declare") and not self._stops:
            self._declare_again()
        for warning in response.get("warnings", []):
            log.warning("%s: %s", warning["process"], Public(warning["message"]))
        # A lost response may have had `reset`. The delay keeps frequent errors from doubling the results that are sent.
        if self._pinned.may_have_lost_response(WAIT_SECONDS) or response["reset"]:
            self._send_results_again()
        for call_id in response["taken"]:
            self._forget(call_id, response, is_taken=True)
        for call_id in response["cancel"]:
            if call_id in self._held:  # Most of them were taken too.
                self._forget(call_id, response, is_taken=False)
        if poll.pauses != self._pauses.count():
            return  # The response may be old. The node sends its calls again if they are still this worker's.
        if not response["reset"]:
            self._pauses.confirmed.set()
        self._take_calls(response["calls"])
        if poll.may_be_last and not self._polls and not response["calls"]:
            self._drained = self._stops > 0
            self._finish_move()

    def _take_calls(self, assignments: list[Any]) -> None:
        now, held, heartbeats, start = time.monotonic(), self._held, self._heartbeats, self._runner.start
        before = len(held)
        for assignment in assignments:
            if (call_id := assignment["call"]) not in held:
                kind = self._kinds.get(assignment["process"], "process")
                kind = "activation" if kind == "workflow" and "activation" in assignment["input"] else kind
                held[call_id] = _Held((assignment["instance"], assignment["ref"]), kind)
                if assignment["heartbeat_ms"]:
                    heartbeats[call_id] = assignment["heartbeat_ms"] / 3000
                start(assignment)
        if len(held) > before:
            self._heartbeat_at = min(self._heartbeat_at, now + min(heartbeats.values(), default=math.inf))
            self._linger_until = now + LINGER_SECONDS

    def _forget(self, call_id: str, response: Any, is_taken: bool) -> None:
        if (held := self._held.pop(call_id, None)) is None:
            return
        self._heartbeats.pop(call_id, None)
        self._unsent.pop(call_id, None)
        if held.result is None or isinstance(held.result, dict) and held.result.get("timed_out"):
            self._stopping[call_id] = held.step
        if held.result is None:
            self._runner.cancel(call_id, call_id in response.get("timed_out", ()))
        if held.answer and is_taken:
            self._runner.reporter.answer_taken(*held.answer)
        if call_id in self._workflows.endings:
            self._workflows.settle(call_id, is_taken)

    def _finish_move(self) -> None:
        target, self._target = self._target, None
        if target and target is self._transport.leader:
            self._former, self._pinned, self._has_response = self._pinned, Pinned(self._transport, target), False
            self._send_results_again()

    def _recover(self, node: Node, error: Exception) -> None:
        if self._failures == 0:
            log.warning("polling %s failed, retrying: %s", Public(node.url), error)
        if not (isinstance(error, APIError) and error.status == 429):
            self._transport.fail_over(node)
            self._polls.clear()
            self._logging.clear()
            self._pinned, self._target, self._preparation = Pinned(self._transport, self._transport.node), None, None
            self._has_response = False
        self._drained = self._stops > 0  # A node that fails or refuses must not keep it from stopping.
        self._send_results_again()
        self._backoff_until = time.monotonic() + backoff(self._failures)
        self._failures += 1

    def _isolate(self, batch: list[str], error: APIError) -> bool:
        """One bad result must not stop the worker or fail other calls. Returns False if no result was the cause."""
        suspects = {call_id: self._held[call_id] for call_id in batch if call_id in self._held}
        if error.status not in (400, 413) or not batch or any(held.replaced for held in suspects.values()):
            return False
        for call_id, held in suspects.items():
            held.alone = True
            if len(batch) == 1:
                held.result, held.replaced = failure(f"the node refused the result: {error}", retry=False), True
            self._unsent[call_id] = held.result or b""
        self._has_large = True
        return True

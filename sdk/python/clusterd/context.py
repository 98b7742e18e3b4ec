"""The context: the durable operations that a workflow function can use."""

import asyncio
import datetime
import functools
import inspect
import itertools
import os
import sys
import threading
from typing import Any, Awaitable, Callable, Coroutine, Mapping, NoReturn, Sequence, TypedDict, Unpack, overload
from uuid import UUID

from .asyncio_private import running_loop
from .attempt_context import function_variables
from .calls import Call, current_call, running_call
from .child_options import ChildOptions, child_members
from .closures import Capture
from .definitions import Arguments, Target, Task, signal_type, target_of
from .events import SIGNAL_PREFIX, Emitted, beginning, checked_event, event_members
from .handles import NO_VALUE, EventType, SignalType, hint_for, signal_name
from .loop import dismiss, end_of, pass_on
from .marks import digests_of
from .operations import Child, Operation, Pending, Wait, ask, message
from .refusals import refuses
from .requests import Request
from .sending import pack_bare
from .streams import Stream, Written
from .targets import Instance, Key, Start, checked_labels, key_for_start, link_members
from .transport import Seconds, milliseconds, timestamp
from .values import MILLISECOND, describe_hint
from .writing import to_json
lazy from .execution import Execution

EPOCH = datetime.datetime.fromtimestamp(0, datetime.timezone.utc)
UNTRACED = ("ctx.now, ctx.random or ctx.uuid was called in a thread that cannot be traced to one step, so a retry "
            "may get another value; call it before you start the thread")
UNORDERED = ("several tasks or threads of this step call ctx.random or ctx.uuid, so a retry may give them each other's "
             "values; draw the values before you start them")


class StepOptions(TypedDict, total=False):
    retries: int | None
    timeout: Seconds
    backoff: Seconds | None
    backoff_max: Seconds | None
    type: Any
    interruptible: bool
    rate: str | None
    concurrency: int | None
    limit_by: Any
    jitter: bool


def optional_ms(length: Seconds | None) -> int | None:
    return None if length is None else milliseconds(length)


class Context:
    """The first argument of a workflow function.

    The function is run again from its start whenever a worker needs it and does not have it in memory. In such a
    replay, each operation returns its recorded outcome. The function must therefore issue the same operations each
    time, and leave clocks, random numbers, files and the network to this class and to steps.

    An operation begins when its method is called, and can be awaited and cancelled. A method raises TypeError or
    ValueError at once if an argument has no JSON form or is out of range.

    Inside a step, the properties, `log`, `now`, `random` and `uuid` work, and give the same values in each attempt. So
    does `changed`, if the function has asked before. The other methods raise NondeterminismError there.
    """

    def __init__(self, execution: Execution) -> None:
        self._execution = execution

    @property
    def instance(self) -> int:
        """The id of the instance."""
        return self._execution.instance

    @property
    def workflow(self) -> str:
        """The name of the workflow."""
        return self._execution.definition.name

    @property
    def traceparent(self) -> str | None:
        """The W3C trace context with which the instance was started, if any."""
        return self._execution.origin.get("traceparent")

    @property
    def replaying(self) -> bool:
        """Whether the code is repeating what it has done before, or is being discarded.

        Use it to keep logs and metrics from counting twice. The operations of the function must not depend on it.
        """
        return self._execution.replaying and not self._step()

    @property
    def interrupted(self) -> list[str]:
        """The names of the steps that were cancelled or timed out without a result. They may have taken effect."""
        step = self._step()
        return self._execution.interrupted[:step._run.interruptions if step and step._run else None]

    def _step(self, needs: Callable[[Any], object] | None = None) -> Call | None:
        """Returns the attempt that is calling, or None for the function itself.

        A thread that a step starts lacks its context variables, so any attempt may be the one. Unless they agree on
        what the caller `needs`, the log warns, and the result is None.
        """
        execution = self._execution
        if running_loop() is execution.loop:
            return None
        calls = [call] if (call := running_call.get()) else [each for each in execution.users if isinstance(each, Call)]
        found = {(needs or id)(each): each for each in calls if each._run and each._run._execution is execution}
        if needs and len(found) != 1 and (found or not execution.ended):
            for log in [each.log for each in found.values()] or [execution.log]:
                log.warn(UNTRACED)
        return found.popitem()[1] if len(found) == 1 else None

    def _draw(self) -> bytes:
        if step := self._step(needs=id):
            caller = (running_loop() and asyncio.current_task()) or threading.current_thread()
            if vars(step).setdefault("_first_to_draw", caller) is not caller:
                step.log.warn(UNORDERED)
            number = next(vars(step).setdefault("_draws", itertools.count(1)))
            return self._execution.digest(f"step {step.ref} {number}")
        return self._execution.draw() if running_loop() is self._execution.loop else os.urandom(16)

    def _issue(self, op: str, name: str, hint: Any = Any, digests: Any = None, **members: Any) -> Pending[Any]:
        given = {key: value for key, value in members.items() if value is not None}
        kind: Any = Child if op == "start" else Wait if op == "signal" else Pending
        operation: Pending[Any] = self._execution.issue(op, name, given, kind, digests)  # type: ignore[assignment]
        operation._expect(hint, f"the signal {name}" if op == "signal" else "the result")
        return operation

    def _refusals(self, op: str) -> Callable[[str], Callable[[], bool]]:
        return functools.partial(refuses, self._execution, op)

    def _invoke(self, op: str, target: Target, **members: Any) -> Any:
        if target.definition is not None:
            self._execution.invoked[target.name] = target.definition
        members.update(target.arguments.members("args"))
        return self._issue(op, target.name, target.result, **members)

    # Each number of arguments has its overloads, because with a TypeVarTuple mypy misreports a wrong type.
    @overload
    def run[T](self, name: str, function: Callable[[], Awaitable[T]], **options: Unpack[StepOptions]) -> Pending[T]: ...

    @overload
    def run[T](self, name: str, function: Callable[[], T], **options: Unpack[StepOptions]) -> Pending[T]: ...

    @overload
    def run[A, T](
        self, name: str, function: Callable[[A], Awaitable[T]], a: A, /, **options: Unpack[StepOptions]
    ) -> Pending[T]: ...

    @overload
    def run[A, T](
        self, name: str, function: Callable[[A], T], a: A, /, **options: Unpack[StepOptions]
    ) -> Pending[T]: ...

    @overload
    def run[A, B, T](
        self, name: str, function: Callable[[A, B], Awaitable[T]], a: A, b: B, /, **options: Unpack[StepOptions]
    ) -> Pending[T]: ...

    @overload
    def run[A, B, T](
        self, name: str, function: Callable[[A, B], T], a: A, b: B, /, **options: Unpack[StepOptions]
    ) -> Pending[T]: ...

    @overload
    def run[A, B, C, T](
        self, name: str, function: Callable[[A, B, C], Awaitable[T]], a: A, b: B, c: C, /,
        **options: Unpack[StepOptions]
    ) -> Pending[T]: ...

    @overload
    def run[A, B, C, T](
        self, name: str, function: Callable[[A, B, C], T], a: A, b: B, c: C, /, **options: Unpack[StepOptions]
    ) -> Pending[T]: ...

    @overload
    def run(
        self, name: str, function: Callable[..., Any], a: Any, b: Any, c: Any, d: Any, /, *more: Any,
        **options: Unpack[StepOptions]
    ) -> Pending[Any]: ...

    def run(
        self, name: str, function: Callable[..., Any], *args: Any, retries: int | None = None, timeout: Seconds = 3600,
        backoff: Seconds | None = None, backoff_max: Seconds | None = None, type: Any = Any,
        interruptible: bool = False, rate: str | None = None, concurrency: int | None = None, limit_by: Any = None,
        jitter: bool = False,
    ) -> Any:
        """Runs a function in this worker, at least once, and records its result.

        The objects in a closure's variables are shared, so a retry sees what an earlier attempt did to them. Functions
        inside those objects, such as methods or the values of a dictionary, read their variables late. Pass such data
        in `args` if the workflow changes it while the step is open.

        Without `type`, the result keeps its subclasses, generic models, attributes that are not fields, a model's set
        fields, and the `ZoneInfo` of a datetime. Mappings other than Counter, OrderedDict and defaultdict become dicts.

        Args:
            name: Identifies the step in listings and in replays. It need not be unique.
            function: It runs in a thread unless it is async. A closure sees the values that its variables and the
                context variables have now.
            args: Its arguments. They are not recorded, and lists, dictionaries and sets among them are copied
                for each attempt.
            retries: The number of attempts after the first. Default: 2. With 0, its start is recorded first.
            timeout: The longest time for one attempt, in seconds or as a timedelta. Default: one hour.
            backoff: The delay before the first retry, which doubles up to `backoff_max`. Default: 1 s and 1 min.
            jitter: Wait a random time between 0 and that delay.
            type: Record the JSON and convert it to this type. Default: record the names of classes with the value.
            interruptible: A cancellation of the instance stops the attempt instead of waiting for its end.
            rate: The most attempts that may start in a period, such as "10/s", among the runs with this name in all
                instances of this workflow.
            concurrency: The most attempts of those runs that may be in progress at a time.
            limit_by: A value, such as a customer's id. `rate` and `concurrency` then apply to each value separately.

        Returns:
            An operation that gives a copy of the result, or raises StepError after the last attempt.
        """
        if not callable(function):
            raise TypeError(f"ctx.run({name!r}, ...) needs a function, not its result; put `lambda:` before the call")
        seconds = timeout if isinstance(timeout, int) and timeout > 0 else milliseconds(timeout) / 1000
        is_limited = rate is not None or concurrency is not None
        if limit_by is not None and not is_limited:
            raise TypeError("limit_by needs `rate` or `concurrency`")
        if not isinstance(rate, str) and rate is not None:
            raise TypeError(f"a rate must be text such as \"10/s\", but is {rate!r:.100}")
        execution, capture = self._execution, Capture(function, args)
        digests = None
        if execution.identity is not None:
            digests = digests_of(function, args, sys._getframe(1), execution.definition.function)
        if retries is backoff is backoff_max is None and type is Any and not (is_limited or interruptible or jitter):
            operation = execution.issue("run", name, {}, Operation, digests)
        else:
            operation = self._issue(
                "run", name, type, digests, retries=retries, backoff_ms=optional_ms(backoff),
                backoff_max_ms=optional_ms(backoff_max), interruptible=bool(interruptible) or None, rate=rate,
                concurrency=concurrency, limit_by=to_json(limit_by), jitter=bool(jitter) or None,
            )
        operation.awaits_call, operation.interruptions = is_limited or retries == 0, len(execution.interrupted)
        operation.capture, operation.variables, operation.timeout = capture, function_variables(), seconds
        for variable, _ in capture.assigned.values():
            execution.warn(f"the step {name} assigns the variable {variable}, so it shares it with the function, and a "
                           "replay, which skips the step, loses the assignment; return the value instead")
        return operation

    @overload
    def call[**P, T](
        self, step: Callable[P, Coroutine[Any, Any, T]], /, *args: P.args, **named: P.kwargs
    ) -> Pending[T]: ...

    @overload
    def call[**P, T](self, step: Callable[P, T], /, *args: P.args, **named: P.kwargs) -> Pending[T]: ...

    @overload
    def call(self, step: str, args: Arguments | None = None, /, **named: Any) -> Pending[Any]: ...

    def call(self, step: Any, /, *args: Any, **named: Any) -> Any:
        """Calls a process anywhere in the cluster: `call(charge, order)` or `call("Charge", {"order": order})`.

        Args:
            step: A step function followed by its arguments, or the name of any process followed by them by name.

        Returns:
            An operation that gives the result, or raises StepError after the last attempt.
        """
        return self._invoke("call", target_of(step, "step", args, named, self._refusals("call")))

    @overload
    def start[T](self, workflow: Callable[[Context], Awaitable[T]], /, **options: Unpack[ChildOptions]) -> Child[T]: ...

    @overload
    def start[A, T](
        self, workflow: Callable[[Context, A], Awaitable[T]], a: A, /, **options: Unpack[ChildOptions]
    ) -> Child[T]: ...

    @overload
    def start[A, B, T](
        self, workflow: Callable[[Context, A, B], Awaitable[T]], a: A, b: B, /, **options: Unpack[ChildOptions]
    ) -> Child[T]: ...

    @overload
    def start[A, B, C, T](
        self, workflow: Callable[[Context, A, B, C], Awaitable[T]], a: A, b: B, c: C, /, **options: Unpack[ChildOptions]
    ) -> Child[T]: ...

    @overload
    def start[T](
        self, workflow: Callable[..., Awaitable[T]], /, *, named: Arguments, **options: Unpack[ChildOptions]
    ) -> Child[T]: ...

    @overload
    def start(self, workflow: str, args: Arguments | None = None, **options: Unpack[ChildOptions]) -> Child[Any]: ...

    @overload
    def start[T](
        self, workflow: Task[..., Coroutine[Any, Any, T]], /, *args: Any, named: Arguments | None = ...,
        **options: Unpack[ChildOptions]
    ) -> Child[T]: ...

    @overload
    def start[T](
        self, workflow: Task[..., T], /, *args: Any, named: Arguments | None = ..., **options: Unpack[ChildOptions]
    ) -> Child[T]: ...

    def start(
        self, workflow: Any, args: Any = ..., *more: Any, named: Arguments | None = None, key: str | None = None,
        queue: str | None = None, delay: Seconds | None = None, priority: int | None = None, detached: bool = False,
        labels: Mapping[str, str] | None = None, deadline: Seconds | None = None, **options: Any,
    ) -> Any:
        """Starts a child instance. It takes the arguments and options of Client.start, except `signal`.

        Args:
            key: If an instance has this key already, that one is awaited, and is never cancelled. So is the instance
                that takes the place of a skipped or debounced start.
            detached: The child goes on when this instance ends or is cancelled.

        Returns:
            A handle that can be awaited, signalled and cancelled.
        """
        members = child_members(
            key=key, queue=queue, delay=delay, priority=priority, detached=detached, labels=labels, deadline=deadline,
            **options,
        )
        target = target_of(workflow, "workflow", (args, *more), named, self._refusals("start"))
        return self._invoke("start", target, **members)

    def sleep(self, length: Seconds) -> Pending[None]:
        """Returns a durable timer for `length`, in seconds or as a timedelta. asyncio.sleep does the same."""
        return self._issue("sleep", "sleep", ms=milliseconds(length))

    def sleep_until(self, time: datetime.datetime) -> Pending[None]:
        """Returns a durable timer that ends at `time`. Raises ValueError if that has no time zone."""
        return self._issue("sleep", "sleep", until_ms=max(timestamp(time), 1))

    @overload
    def signal[T](self, name: SignalType[T], *, key: Any = ..., timeout: Seconds | None = ...) -> Pending[T]: ...

    @overload
    def signal[T](self, name: str, type: type[T], *, key: Any = ..., timeout: Seconds | None = ...) -> Pending[T]: ...

    @overload
    def signal(self, name: str, type: type[Any], *, key: Any = ..., timeout: Seconds | None = ...) -> Pending[object]:
        ...  # Keeps a class whose value is misused from matching the next overload.

    @overload
    def signal(self, name: str, type: object = ..., *, key: Any = ..., timeout: Seconds | None = ...) -> Pending[Any]:
        ...  # A type checker does not take Optional[int], int | None or Literal["a"] for a type[T].

    def signal(self, name: Any, type: Any = Any, *, key: Any = None, timeout: Seconds | None = None) -> Any:
        """Waits for the next signal. A wait that is cancelled or times out consumes none.

        Args:
            name: The name of the signal, or a SignalType, which also has the `type`.
            type: The type to convert its value to. Default: plain JSON. While the wait is open, the cluster refuses a
                signal of another JSON type. Any other that does not fit is reported as unhandled, and the wait goes on.
            key: Take only a signal that was sent with this key.
            timeout: In seconds or as a timedelta. Default: no limit.

        Returns:
            An operation that gives the value. It raises TimeoutError after `timeout`.
        """
        name, type = signal_name(name), hint_for(name, type)
        members = {"key": to_json(key), "timeout_ms": optional_ms(timeout), **self._type_members(type)}
        return self._issue("signal", name, type, **members)

    def _type_members(self, hint: Any) -> dict[str, Any]:
        return {} if hint is Any else {"value_type": describe_hint(hint)[:256], "accepts": signal_type(hint)}

    @overload
    def signals[T](
        self, name: SignalType[T], *, max: int, within: Seconds | None = ..., key: Any = ...
    ) -> Pending[list[T]]: ...

    @overload
    def signals[T](
        self, name: str, type: type[T], *, max: int, within: Seconds | None = ..., key: Any = ...
    ) -> Pending[list[T]]: ...

    @overload
    def signals(
        self, name: str, type: object = ..., *, max: int, within: Seconds | None = ..., key: Any = ...
    ) -> Pending[list[Any]]: ...

    def signals(self, name: Any, type: Any = Any, *, max: int, within: Seconds | None = None, key: Any = None) -> Any:
        """Takes a batch of signals in one operation. The other arguments are as for `signal`.

        Args:
            max: The batch is full with this many signals, from 1 to 1,000, or with 1 MiB.
            within: After this time, take the signals that are there. Default: wait for a full batch.

        Returns:
            An operation that gives the values, oldest first. The list may be empty. A value that does not fit `type`
            is left out, and is reported as unhandled.
        """
        name, type = signal_name(name), hint_for(name, type)
        members = {"key": to_json(key), "timeout_ms": optional_ms(within), **self._type_members(type)}
        return self._issue("signal", name, type, batch_max=max or 0, **members)

    @overload
    def event[T](
        self, name: EventType[T], *, key: Any = ..., timeout: Seconds | None = ...,
        since: datetime.datetime | None = ...,
    ) -> Pending[T]: ...

    @overload
    def event[T](
        self, name: str, type: type[T], *, key: Any = ..., timeout: Seconds | None = ...,
        since: datetime.datetime | None = ...,
    ) -> Pending[T]: ...

    @overload
    def event(
        self, name: str, type: object = ..., *, key: Any = ..., timeout: Seconds | None = ...,
        since: datetime.datetime | None = ...,
    ) -> Pending[Any]: ...

    def event(
        self, name: Any, type: Any = Any, *, key: Any = None, timeout: Seconds | None = None,
        since: datetime.datetime | None = None,
    ) -> Any:
        """Waits for the oldest event with this name and key that the instance has not had since it was accepted.

        With `since`, such as `ctx.now()`, this wait and later ones ignore earlier events. The other arguments are as
        for `signal`. A value that does not fit `type` is reported, and the wait goes on. The operation raises
        StepError if the event has expired.
        """
        since_ms = beginning(self._execution, since)
        members = {"key": to_json(key), "timeout_ms": optional_ms(timeout), "since_ms": since_ms}
        return self._issue("signal", SIGNAL_PREFIX + checked_event(name), hint_for(name, type), **members)

    def emit[T](self, name: str | EventType[T], value: T = NO_VALUE, *, key: Any = None) -> Pending[Emitted]:
        """Emits an event exactly once, as Client.emit does. The operation raises StepError if it is refused."""
        name = checked_event(name)
        signal = SIGNAL_PREFIX + name
        members = event_members(name, value, key, refuses(self._execution, "send", signal))
        return self._issue("send", signal, Emitted, **members)

    @overload
    def request[T](
        self, name: str | Sequence[str], type: type[T], *, key: Any = ..., timeout: Seconds | None = ...
    ) -> Pending[Request[T]]: ...

    @overload
    def request(
        self, name: str | Sequence[str], type: object = ..., *, key: Any = ..., timeout: Seconds | None = ...
    ) -> Pending[Request[Any]]: ...

    def request(
        self, name: str | Sequence[str], type: Any = Any, *, key: Any = None, timeout: Seconds | None = None
    ) -> Any:
        """Waits for the next request, which shares one queue with the signals. The arguments are as for `signal`.

            request = await ctx.request("add", str)
            request.reply(request.value.upper())

        A request whose value does not fit `type` is refused, and the wait continues. With a list of names, and no
        `key`, it gives the oldest request that has one of them. Later code may add names without a mismatch.

        Returns:
            An operation that gives a Request. It raises TimeoutError after `timeout`.
        """
        if isinstance(name, str) or not isinstance(name, Sequence):
            wait: Any = self.signal(name, type, key=key, timeout=timeout)
        elif key is not None or not 1 <= len(name) <= 64:
            raise ValueError("a wait for several requests needs 1 to 64 names, and takes no key")
        else:
            wait = self._issue("signal", "", names=list(name), timeout_ms=optional_ms(timeout))
        wait.replies = True
        wait._expect(type, f"the request {name}")
        return wait

    def _address(self, instance: Instance, start: Start | None = None, op: str = "", name: str = "") -> dict[str, Any]:
        """Returns the members of a command that name another instance."""
        if isinstance(instance, Key):
            if not isinstance(instance.key, str) or not instance.key:
                raise ValueError(f"a key must be text that is not empty, but is {instance.key!r:.100}")
        elif not isinstance(instance, int):
            raise TypeError(f"{instance!r:.100} is not the id of an instance; for a key, pass a clusterd.Key")
        if start is None:
            return {"instance_key": instance.key} if isinstance(instance, Key) else {"instance": instance}
        if unusable := sorted(start.options.keys() - {"named"}):
            raise TypeError(f"in a workflow function, Start takes no {unusable[0]}; use ctx.start for that")
        target = target_of(start.workflow, "workflow", start.args, start.options.get("named"),
                           lambda _: refuses(self._execution, op, name))
        if target.definition is not None:
            self._execution.invoked[target.name] = target.definition
        return {"instance_key": key_for_start(instance), "workflow": target.name, **target.arguments.members("args")}

    def send[T](
        self, instance: Instance, name: str | SignalType[T], value: T = NO_VALUE, *, key: Any = None,
        start: Start | None = None, redeliver: bool = False,
    ) -> Pending[None]:
        """Sends a signal to the instance with this id or Key, exactly once. `value` and `key` are as for Client.signal.

        Args:
            start: What to start if no unfinished instance has the Key. That instance is not a child.
            redeliver: With `start`: if the instance ends without receiving the signal, a new one gets it.

        Returns:
            An operation that ends when the signal is stored, or raises StepError if the instance has finished.
        """
        if redeliver and start is None:
            raise TypeError("redeliver needs `start`, which says what to start")
        name = signal_name(name)
        members = {**self._address(instance, start, "send", name), **message(self._execution, "send", name, value)}
        return self._issue("send", name, **members, key=to_json(key), redeliver=bool(redeliver) or None)

    def ask(
        self, instance: Instance, name: str, value: Any = None, *, key: Any = None, timeout: Seconds | None = None,
        start: Start | None = None, type: Any = Any,
    ) -> Pending[Any]:
        """Sends a request to another instance, exactly once. The arguments are as for Client.request.

        Returns:
            An operation that gives the reply. It raises RequestError or TimeoutError as Client.request does, and
            StepError if there is no such unfinished instance.
        """
        return ask(self._execution, self._address(instance, start, "ask", name), name, value, key, timeout, type)

    def wait(self, instance: Instance, *, type: Any = Any) -> Pending[Any]:
        """Waits for the instance with this id or Key to finish. Cancelling the wait does not cancel that instance.

        Returns:
            An operation that gives its result, converted to `type`, or raises StepError as a child does.
        """
        return self._issue("await", "await", type, **self._address(instance))

    def race(self, *racers: Awaitable[Any]) -> asyncio.Future[Any]:
        """Waits for the first of several operations, tasks or coroutines, and cancels the others.

        Returns:
            A future that gives the winner's result or raises its error. If several have ended already, the one that
            ended first wins. A losing wait consumes no signal.
        """
        if not racers or not all(map(inspect.isawaitable, racers)):
            raise TypeError("ctx.race needs one or more operations or coroutines, as separate arguments")
        self._execution.check_caller()
        loop = self._execution.loop
        futures = sorted((asyncio.ensure_future(each, loop=loop) for each in racers), key=end_of)
        winner, losers = loop.create_future(), list(futures)

        def decide(first: asyncio.Future[Any]) -> None:
            if losers:
                dismiss(each for each in losers if each is not first)
                self._execution.dismiss([each for each in losers if each is not first])
                losers.clear()
            if winner.done():
                return
            if first.cancelled():
                winner.cancel()
            elif error := pass_on(first, winner):
                winner.set_exception(error)
            else:
                winner.set_result(first.result())

        for each in (*futures, winner):
            each.add_done_callback(decide)
        return winner

    def log(self, *values: object) -> None:
        """Writes a line, joined as by print, to the instance's log. A replay does not repeat it."""
        write = step.log.write if (step := self._step()) else self._execution.write
        write(" ".join(map(str, values)))

    def now(self) -> datetime.datetime:
        """Returns the time, in UTC, at which the cluster recorded the latest outcome that the function has received."""
        step = self._step(needs=lambda call: call._run.issued_ms)
        return EPOCH + (step._run.issued_ms if step and step._run else self._execution.time_ms) * MILLISECOND

    def random(self) -> float:
        """Returns a number from 0 up to but excluding 1, which is the same in every replay. It is not a secret."""
        return (int.from_bytes(self._draw()[:8], "big") >> 11) / (1 << 53)

    def uuid(self) -> UUID:
        """Returns a version 4 UUID, which is the same in every replay. It is not a secret."""
        return UUID(bytes=self._draw()[:16], version=4)

    def publish(self, name: str, value: Any) -> None:
        """Makes `value` the latest one under `name` for Client.published, and adds an event."""
        if not isinstance(name, str) or not 1 <= len(name.encode()) <= 256:
            raise ValueError(f"a published name must be text of 1 to 256 bytes, but is {name!r:.300}")
        self._execution.check_caller()
        data = pack_bare(value, f"the published value {name}", refuses(self._execution))
        self._execution.tell("publish", {"name": name, "value": data})

    def stream(self, name: str) -> Stream:
        """Returns the instance's stream with this name. A replay does not repeat what the function writes to it."""
        execution = self._execution

        def write(stream: str, text: bytes) -> None:
            execution.check_caller()
            seq, offset = max(execution.written, (execution.seq, 0))
            execution.written = seq, offset + 1
            if execution.seq > execution.after and not execution.ended:
                execution.chunks.append(Written(stream, text, offset, seq))

        def close() -> None:
            execution.check_caller()
            execution.tell("close", {"name": name})

        return Stream(name, write, close, refuses(execution))

    def label(self, name: str, value: str | None) -> None:
        """Sets a label, by which Client.instances finds the instance. None removes it."""
        checked_labels({name: "" if value is None else value})
        self._execution.check_caller()
        self._execution.tell("label", {"name": name, "value": value})

    def link(self, name: str | SignalType[Any], *, ttl: Seconds | None = None, key: Any = None) -> Pending[str]:
        """Makes a URL with which anybody can send this instance the signal `name`, by a POST without a token.

        Args:
            ttl: For how long it works, in seconds or as a timedelta. Default: until the instance ends.
            key: The key of the signal, as for Client.signal.

        Returns:
            An operation that gives the URL, which is the same in every replay.
        """
        name = signal_name(name)
        if not isinstance(name, str) or not 1 <= len(name.encode()) <= 256:
            raise ValueError(f"the name of a signal must be text of 1 to 256 bytes, but is {name!r:.300}")
        members = link_members(ttl, name, key)
        operation = self.run("link", lambda: current_call()._make_link(members), type=str)
        operation.awaits_call = True
        return operation

    def changed(self, name: str) -> bool:
        """Guards a change of the code. `name` identifies the change.

        Returns:
            True, except in an instance that had passed this point before the change was deployed.
        """
        return self._execution.changed(name)

    def restart(self, *args: Any, **named: Any) -> Awaitable[NoReturn]:
        """Continues this instance from the start of the function, with these arguments and an empty journal.

        Queued signals stay. Like a return, it waits for the open steps, and cancels the children that are not detached.
        A task that begins a further step then fails the instance.
        If the instance's cancellation is waiting, that is raised instead.

        Returns:
            Something to await, which never returns. Operations in `finally` blocks have no effect after this.
        """
        return self._execution.restart(self._execution.definition.bind(args, named, lambda: not self._execution.ended))

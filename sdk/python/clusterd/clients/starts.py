"""The client's methods that register and start workflows, and wait for their results."""

import contextlib
import datetime
import itertools
import time
from typing import (
    Any, Awaitable, Callable, Coroutine, Iterable, Mapping, NamedTuple, Sequence, TypedDict, Unpack, cast, overload,
)

from .. import surroundings
from ..definitions import Arguments, Target, Task, definition_of, target_of
from ..errors import APIError, Error
from ..failures import workflow_error
from ..json_text import encode
from ..sending import pack, unpack
from ..suspending import Suspending, complete
from ..targets import Instance, Key, Signal, checked_labels
from ..transport import Seconds, duration, quote, time_limit, timestamp, with_query
from ..waits import Wait
from ..writing import to_json
from .base import Base, StrPath, as_text, body_of, pass_on_warning, warn_about
lazy from ..context import Context

BATCH_STARTS = 1000
BATCH_BYTES = 2 << 20  # After which a request takes no further start.


class StartOptions(TypedDict, total=False):
    key: str
    version: int | None
    priority: int | None
    queue: str | None
    delay: Seconds | None
    at: datetime.datetime | None
    reuse_key: bool
    signal: Signal | None
    labels: Mapping[str, str] | None
    deadline: Seconds | None
    debounce: Seconds | None
    debounce_max: Seconds | None
    release_files: bool
    resume: bool
    rerun: str | Sequence[str]
    no_cache: bool


class RunOptions(StartOptions, total=False):
    timeout: float | None


class Started(NamedTuple):
    """An instance, and whether the request has started it."""

    id: int
    started: bool


def _is_active(row: Mapping[str, Any]) -> bool:
    return row["state"] in ("running", "paused")


def _introduce(workflow: Any) -> None:
    if (surrounding := surroundings.current()) and not isinstance(workflow, str):
        surrounding.introduce(definition_of(workflow, "workflow"))


def prepare_start(
    workflow: Any, values: Sequence[Any], *, named: Arguments | None = None, key: str = "", version: int | None = None,
    priority: int | None = None, queue: str | None = None, delay: Seconds | None = None,
    at: datetime.datetime | None = None, labels: Mapping[str, str] | None = None, deadline: Seconds | None = None,
    debounce: Seconds | None = None, debounce_max: Seconds | None = None, release_files: bool = False,
    resume: bool = False, rerun: str | Sequence[str] = (), no_cache: bool = False, **unknown: Any,
) -> tuple[Target, dict[str, Any]]:
    """Also returns the query parameters that all routes which start an instance take."""
    for name in unknown:
        raise TypeError(f'a start has no option {name}; to pass an argument by name, use named={{"{name}": ...}}')
    lengths = {"delay": delay, "deadline": deadline, "debounce": debounce, "debounce_max": debounce_max}
    _introduce(workflow)
    return target_of(workflow, "workflow", values, named), {
        "key": as_text("key", key), "version": version, "priority": priority, "queue": as_text("queue", queue),
        "at": None if at is None else timestamp(at),
        "labels": encode(checked_labels(labels)) if labels else None,
        "release_files": "true" if release_files else None,
        "resume": "true" if resume else None, "no_cache": "true" if no_cache else None,
        "rerun": (rerun if isinstance(rerun, str) else ",".join(rerun)) or None,
        **{name: duration(length) for name, length in lengths.items() if length is not None},
    }


class Starting[R]:
    """The signatures of `start`, which Client and AsyncClient share."""

    _start: Callable[..., tuple[dict[str, Any], Any]]

    @overload
    def start(self, workflow: Callable[[Context], Awaitable[Any]], /, **options: Unpack[StartOptions]) -> R: ...

    @overload
    def start[A](
        self, workflow: Callable[[Context, A], Awaitable[Any]], a: A, /, **options: Unpack[StartOptions]
    ) -> R: ...

    @overload
    def start[A, B](
        self, workflow: Callable[[Context, A, B], Awaitable[Any]], a: A, b: B, /, **options: Unpack[StartOptions]
    ) -> R: ...

    @overload
    def start[A, B, C](
        self, workflow: Callable[[Context, A, B, C], Awaitable[Any]], a: A, b: B, c: C, /,
        **options: Unpack[StartOptions]
    ) -> R: ...

    @overload
    def start(
        self, workflow: Callable[..., Awaitable[Any]], /, *, named: Arguments, **options: Unpack[StartOptions]
    ) -> R: ...

    @overload
    def start(self, workflow: str, args: Arguments | None = None, **options: Unpack[StartOptions]) -> R: ...

    @overload
    def start(self, workflow: Task[..., Any], args: Any = ..., *more: Any, **options: Any) -> R: ...

    def start(
        self, workflow: Any, args: Any = ..., *more: Any, key: str = "", version: int | None = None,
        priority: int | None = None, **options: Any,
    ) -> R:
        """Starts a workflow: `start(checkout, order)` or `start("Checkout", {"order": order})`.

        Args:
            workflow: A workflow function or task followed by its arguments, or a name followed by a dictionary of them.
            named: Arguments of a workflow function by name.
            key: A unique name for the instance. If an instance has it already, nothing is started.
            version: The version of the workflow. Default: the newest.
            priority: From -1000 to 1000. The steps of higher ones run first.
            queue: Instances with the same queue run in the order of their starts, one at a time unless `set_queue`
                says otherwise.
            delay: Seconds, or a timedelta, to wait before running.
            at: The time at which to run, with a time zone.
            reuse_key: Start a new instance if the one with this key has finished.
            signal: A Signal for the unfinished instance with this key. If there is none, one is started with it.
            labels: Text by which `instances` finds it, such as {"customer": "4711"}.
            deadline: Seconds, or a timedelta, after which the instance is cancelled. A delay does not count.
            debounce: Begin when no start with this key has come for this long, with the arguments of the last one.
            debounce_max: But at most this long after the first one. Default: ten times `debounce`.
            release_files: When the instance completes, drop the references of its steps to stored files.
            resume: Reuse the earlier results of `.flow` processes that take a file and return one.
            rerun: The names of processes whose results are not reused.
            no_cache: Reuse no result, even of a process with `cache`.

        Returns:
            The id of the new instance, or of the one that has the key.

        Raises:
            TypeError: An argument is missing, unknown, or has no JSON form.
            APIError: There is no such workflow, or an argument does not have its declared type.
        """
        options.update(key=key, version=version, priority=priority)
        return cast(R, self._start(workflow, (args, *more), 0, **options)[0]["id"])


class Starts(Base, Starting[int]):
    def register(
        self, source: str, *, path: str = "main.flow", files: Mapping[str, StrPath] | None = None
    ) -> list[dict[str, Any]]:
        """Registers the text of a .flow file. Each of its warnings is issued as a DefinitionWarning.

        Args:
            source: The text.
            path: The file's name in messages.
            files: The local file for each name in a `files` setting.

        Returns:
            The definitions, each with `name`, `version`, `kind` and `signature`.

        Raises:
            APIError: The source has a mistake. `problem["diagnostics"]` has its position.
        """
        return list(warn_about(self._submit("/v1/definitions", source, path, files))["processes"])

    def _start(
        self, workflow: Any, values: Sequence[Any], wait: float, *, reuse_key: bool = False,
        signal: Signal | None = None, redeliver: bool = False, idempotency_key: str | None = None, **options: Any,
    ) -> tuple[dict[str, Any], Any]:
        """Returns the instance's row and the type of its result."""
        (name, arguments, hint, _), query = prepare_start(workflow, values, **options)
        if signal is None:
            if redeliver:
                raise TypeError("redeliver needs a signal")
            query.update(wait=duration(wait) if wait > 0 else None, reuse_key="true" if reuse_key else None)
            body, form = body_of(arguments, "args")
            path = with_query(f"/v1/workflows/{quote(name)}/start", **query, **form)
            return self._post("start", name, path, encode(body), idempotency_key, wait), hint
        if not query["key"]:
            raise ValueError("a start with a signal needs a key")
        query["signal_key"] = None if signal.key is None else encode(to_json(signal.key)).decode()
        query["redeliver"] = "true" if redeliver else None
        path = with_query(f"/v1/workflows/{quote(name)}/signals/{quote(signal.name)}", **query)
        body = {**arguments.members("args"), **pack(signal.value, f"the signal {signal.name}").members()}
        return {**self._post("signal", signal.name, path, encode(body), idempotency_key), "state": "running"}, hint

    def start_many(
        self, /, workflow: str | Callable[..., Any], arguments: Iterable[Arguments], *,
        keys: Iterable[str] | None = None, reuse_key: bool = False, **options: Any,
    ) -> list[int]:
        """Starts an instance for each dictionary of arguments, 1,000 in one request, and returns their ids.

        `keys` has the key of each, which makes a repeated call harmless. The other options are as for `start`.

        Raises:
            Error: Its attribute `ids` has the ids so far, with None for each start that was refused.
        """
        if wrong := sorted(options.keys() & {"key", "named"}):
            raise TypeError(f"start_many takes no {wrong[0]}")
        items = [encode(target_of(workflow, "workflow", (), each).arguments.members("args")) for each in arguments]
        keys = [""] * len(items) if keys is None else keys
        given = [str(as_text("key", "" if key is None else key)) for key in keys]
        if len(given) != len(items):
            raise ValueError(f"there are {len(given)} keys for {len(items)} starts")
        texts = [b'%b,"key":%b}' % (item[:-1], encode(key)) for item, key in zip(items, given)]
        name = workflow if isinstance(workflow, str) else definition_of(workflow, "workflow").name
        _introduce(workflow)
        query = {**prepare_start(name, (), **options)[1], "key": None, "reuse_key": "true" if reuse_key else None}
        path = with_query(f"/v1/workflows/{quote(name)}/starts", **query)
        answers: list[dict[str, Any]] = []
        try:
            while len(answers) < len(texts):
                batch = texts[len(answers):len(answers) + BATCH_STARTS]
                count = 1 + sum(size < BATCH_BYTES for size in itertools.accumulate(map(len, batch)))
                body = b"[%b]" % b",".join(batch[:count])
                answers += map(pass_on_warning, self._post("start", name, path, body, None)["items"])
            if refused := [each["error"] for each in answers if "error" in each]:
                raise APIError(409, {"code": "conflict", "detail": f"{len(refused)} starts were refused: {refused[0]}"})
        except Error as error:
            vars(error)["ids"] = [each.get("id") for each in answers]
            if 0 < len(answers) < len(texts):
                error.args = (f"after the first {len(answers)} starts: {error}",)
            raise
        return [each["id"] for each in answers]

    def signal_with_start(
        self, /, workflow: str | Callable[..., Awaitable[Any]], *args: Any, key: str, signal: Signal,
        idempotency_key: str | None = None, redeliver: bool = False, **options: Any,
    ) -> Started:
        """Signals the unfinished instance with this key, or starts one and signals it.

        The arguments are as for `start`, and `idempotency_key` is as for `signal`. With `redeliver`, a signal that the
        instance has not received when it ends goes to a new instance, once.

        Returns:
            The instance's `id`, and whether it was `started` now.
        """
        options.update(key=key, signal=signal, idempotency_key=idempotency_key, redeliver=redeliver)
        row = self._start(workflow, args, 0, **options)[0]
        return Started(row["id"], row["started"])

    @overload
    def run[T](self, workflow: Callable[[Context], Awaitable[T]], /, **options: Unpack[RunOptions]) -> T: ...

    @overload
    def run[A, T](
        self, workflow: Callable[[Context, A], Awaitable[T]], a: A, /, **options: Unpack[RunOptions]
    ) -> T: ...

    @overload
    def run[A, B, T](
        self, workflow: Callable[[Context, A, B], Awaitable[T]], a: A, b: B, /, **options: Unpack[RunOptions]
    ) -> T: ...

    @overload
    def run[A, B, C, T](
        self, workflow: Callable[[Context, A, B, C], Awaitable[T]], a: A, b: B, c: C, /, **options: Unpack[RunOptions]
    ) -> T: ...

    @overload
    def run[T](
        self, workflow: Callable[..., Awaitable[T]], /, *, named: Arguments, **options: Unpack[RunOptions]
    ) -> T: ...

    @overload
    def run(self, workflow: str, args: Arguments | None = None, **options: Unpack[RunOptions]) -> Any: ...

    @overload
    def run[T](self, workflow: Task[..., Coroutine[Any, Any, T]], args: Any = ..., *more: Any, **options: Any) -> T: ...

    @overload
    def run[T](self, workflow: Task[..., T], args: Any = ..., *more: Any, **options: Any) -> T: ...

    def run(
        self, workflow: Any, args: Any = ..., *more: Any, key: str = "", timeout: float | None = None, **options: Any
    ) -> Any:
        """Starts a workflow like `start`, and waits for it like `wait`.

        Returns:
            The result: of the annotated type if `workflow` is a function, and plain JSON if it is a name.

        Raises:
            WorkflowError: It failed or was cancelled.
            TimeoutError: There is no result after `timeout` seconds. If it has started, it goes on running.
        """
        return complete(self._run(workflow, (args, *more), timeout, {"key": key, **options}))

    def _run(
        self, workflow: Any, values: Sequence[Any], timeout: float | None, options: Mapping[str, Any]
    ) -> Suspending[Any]:
        with time_limit(timeout) as deadline:
            wait = Wait(self.transport, deadline)
            row, hint = yield from wait.write(lambda seconds: self._start(workflow, values, seconds, **options))
            if row["state"] == "completed" and "result" not in row:  # Its key was known, and the start did not wait.
                row = yield from wait.read(self._path(row["id"]))
            return (yield from self._result(row, wait, hint))

    def wait(self, instance: Instance, timeout: float | None = None, *, type: Any = Any) -> Any:
        """Waits for an instance to finish.

        Args:
            instance: An id or a Key, as in all methods that take an instance.
            timeout: Seconds. Default: no limit.
            type: The type to convert the result to. Default: plain JSON.

        Returns:
            The result.

        Raises:
            WorkflowError: It failed or was cancelled.
            TimeoutError: It is still running after `timeout`, and goes on running.
        """
        return complete(self._wait(instance, timeout, type=type))

    def _wait(self, instance: Instance, timeout: float | None = None, *, type: Any = Any) -> Suspending[Any]:
        with time_limit(timeout) as deadline:
            wait, path = Wait(self.transport, deadline), self._path(instance)
            row = (yield from wait.read(path)) if isinstance(instance, Key) else {"id": instance, "state": "running"}
            row = yield from wait.next("instances", row, _is_active)
            return (yield from self._result(row, wait, type))

    def _result(self, row: dict[str, Any], wait: Wait, hint: Any) -> Suspending[Any]:
        while _is_active(row):
            if time.monotonic() >= wait.deadline:
                raise TimeoutError(f"workflow {row['id']} is still {row['state']}")
            row = yield from wait.next("instances", row, _is_active)
        if row["state"] != "completed":
            if "failure" not in row:
                with contextlib.suppress(Error):  # Only an instance's row has its exception. The failure matters more.
                    row = {**(yield from wait.read(self._path(row["id"]))), **row}
            ending = self._coder.open({"error": row.get("error"), "failure": row.get("failure")}, strict=False)
            raise workflow_error(row["id"], row["state"], ending["error"], ending["failure"])
        return unpack(self._coder.unwrap(row["result"]), self._coder.unwrap(row.get("types")), hint, "the result")

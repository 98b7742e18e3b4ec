"""The client: workflows, events, jobs, files, SQL, keys and locks."""

from __future__ import annotations

import base64
import datetime
import hashlib
import http.client
import json
import os
import ssl
import time
import uuid
import warnings
from pathlib import Path
from typing import (
    TYPE_CHECKING, Any, Awaitable, Callable, Generator, Iterator, Mapping, NamedTuple, Sequence, TypedDict, TypeVar,
    Union, overload,
)

from .definitions import Arguments, target_of
from .errors import APIError, DefinitionWarning, Error, WorkflowError
from .local import default_directory, read_line
from .lock import Lock
from .logs import log
from .roundtrip import to_checked_json
from .transport import (
    FAILURES, Node, Pinned, Seconds, Transport, backoff, duration, encode, is_temporary, quote, timestamp, with_query
)
from .values import from_json, to_json

if TYPE_CHECKING:
    from .context import Context

A = TypeVar("A")
B = TypeVar("B")
C = TypeVar("C")
T = TypeVar("T")
StrPath = Union[str, "os.PathLike[str]"]

POLL_SECONDS = 20.0
EVENT_SILENCE_SECONDS = 40.0  # A node sends a comment every 15 s.
FILE_SECONDS = 120.0
CHUNK_BYTES = 1 << 20
PART_BYTES = 8 << 20


class File(TypedDict):
    """A value of the type File."""

    name: str
    size: int
    sha256: str


class Entry(NamedTuple):
    """A key of the key-value store."""

    key: str
    value: bytes
    version: int


class Key(NamedTuple):
    """Names an instance by the key that it was started with, wherever an id is accepted: `Key("order-17")`."""

    key: str


class Signal(NamedTuple):
    """A signal to send together with a start."""

    name: str
    value: Any = None
    key: Any = None


class Started(NamedTuple):
    """An instance, and whether the request has started it."""

    id: int
    started: bool


Instance = Union[int, Key]


def deadline_after(timeout: float | None) -> float:
    return time.monotonic() + (float("inf") if timeout is None else timeout)


def is_finished(row: Mapping[str, Any], deadline: float) -> bool:
    if row["state"] not in ("running", "paused"):
        return True
    if time.monotonic() >= deadline:
        raise TimeoutError(f"workflow {row['id']} is still {row['state']}")
    return False


def result_of(row: Mapping[str, Any], hint: Any) -> Any:
    if row["state"] != "completed":
        raise WorkflowError(row["id"], row["state"], row.get("error"))
    return from_json(row["result"], hint, "the result")


def warn_about(response: Mapping[str, Any]) -> None:
    for found in response.get("diagnostics", []):
        place = f"{found['path']}:{found['line']}:{found['column']}"
        warnings.warn(f"{place}: {found['message']}", DefinitionWarning, stacklevel=3)


def _pass_on_warning(response: Any) -> Any:
    """The cluster warns about a request that has less effect than its sender may expect."""
    if isinstance(response, dict) and response.get("warning"):
        log.warning("%s", response["warning"])
    return response


def _once(idempotency_key: str | None) -> dict[str, str]:
    return {} if idempotency_key is None else {"Idempotency-Key": idempotency_key}


def _attachments(files: Mapping[str, StrPath]) -> list[dict[str, Any]]:
    return [
        {"path": name, "base64": base64.b64encode(Path(path).read_bytes()).decode()} for name, path in files.items()
    ]


def _precondition(version: int | None) -> dict[str, str]:
    if version is None:
        return {}
    return {"If-Match": f'"{version}"'} if version else {"If-None-Match": "*"}


def _server_sent_events(response: http.client.HTTPResponse) -> Iterator[tuple[str, str | None, str]]:
    """Yields the type, id and data of each complete message."""
    fields: dict[str, str] = {}
    data: list[str] = []
    for raw in response:
        name, _, value = raw.decode().rstrip("\r\n").partition(":")
        value = value.removeprefix(" ")
        if name == "data":
            data.append(value)
        elif name:
            fields[name] = value
        elif raw in (b"\n", b"\r\n"):
            yield fields.get("event", "message"), fields.get("id"), "\n".join(data)
            fields, data = {}, []


class Client:
    """A client of one cluster. Threads may share it, and it can be used after a fork and be pickled.

    Every method that sends a request raises APIError if the cluster refuses it, for example with the code "not_found",
    and UnavailableError if no node is available. A write that is repeated after a failure takes effect once.

    Args:
        urls: The addresses of some nodes. Default: CLUSTERD_URL (comma-separated), or that of the local node.
        token: Default: CLUSTERD_TOKEN, or that of the local node.
        data_dir: The local node's data directory. Default: CLUSTERD_DATA_DIR, ./clusterd-data or /var/lib/clusterd.
        retry_for: For how many seconds a request is retried while no node is available.
        ssl_context: For HTTPS with your own certificate authority.

    Raises:
        Error: There is no address or token, and the data directory cannot be read.
    """

    def __init__(
        self,
        urls: str | Sequence[str] | None = None,
        token: str | None = None,
        *,
        data_dir: StrPath | None = None,
        retry_for: float = 30.0,
        ssl_context: ssl.SSLContext | None = None,
    ) -> None:
        environment = {} if data_dir else dict(os.environ)
        urls = urls or environment.get("CLUSTERD_URL")
        token = token or environment.get("CLUSTERD_TOKEN")
        local = None
        if not (urls and token):
            directory = Path(data_dir or environment.get("CLUSTERD_DATA_DIR") or default_directory()).absolute()
            local = None if urls else directory
            urls = urls or read_line(directory / "http-endpoint")
            token = token or read_line(directory / "token")
        addresses = [url.strip() for url in (urls.split(",") if isinstance(urls, str) else urls) if url.strip()]
        self.transport = Transport(addresses, token.strip(), retry_for, ssl_context, local)

    def close(self) -> None:
        """Closes idle connections. The client remains usable."""
        self.transport.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _pages(self, path: str, limit: int | None = None, **filters: Any) -> Iterator[dict[str, Any]]:
        after = None
        left = float("inf") if limit is None else limit
        while left > 0:
            page = self.transport.request("GET", with_query(path, **filters, after=after, limit=min(left, 1000)))
            yield from page["items"]
            left -= len(page["items"])
            after = page["next"]
            if after is None:
                return

    # Workflows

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
        body = {"files": [{"path": path, "text": source}], "attachments": _attachments(files or {})}
        response = self.transport.write("POST", "/v1/definitions", encode(body))
        warn_about(response)
        return list(response["processes"])

    def _start(
        self, workflow: Any, values: Sequence[Any], wait: float, *, named: Arguments | None = None, key: str = "",
        version: int | None = None, priority: int | None = None, queue: str | None = None,
        delay: Seconds | None = None, at: datetime.datetime | None = None, reuse_key: bool = False,
        signal: Signal | None = None, idempotency_key: str | None = None,
    ) -> tuple[dict[str, Any], Any]:
        """Returns the instance's row and the type of its result."""
        name, arguments, hint, _ = target_of(workflow, "workflow", values, named)
        options = {
            "key": key, "version": version, "priority": priority, "queue": queue,
            "delay": None if delay is None else duration(delay),
            "at": None if at is None else timestamp(at),
        }
        if signal is None:
            options.update(wait=duration(wait) if wait > 0 else None, reuse_key="true" if reuse_key else None)
            path = with_query(f"/v1/workflows/{quote(name)}/start", **options)
            row = self.transport.write("POST", path, encode(arguments), _once(idempotency_key), max(wait, 0))
            return _pass_on_warning(row), hint
        if not key:
            raise ValueError("a start with a signal needs a key")
        options["signal_key"] = None if signal.key is None else encode(to_json(signal.key)).decode()
        path = with_query(f"/v1/workflows/{quote(name)}/signals/{quote(signal.name)}", **options)
        body = {"args": arguments, "value": to_checked_json(signal.value, Any, f"the signal {signal.name}")}
        row = self.transport.write("POST", path, encode(body), _once(idempotency_key))
        return {**_pass_on_warning(row), "state": "running"}, hint

    def signal_with_start(
        self, /, workflow: str | Callable[..., Awaitable[Any]], *args: Any, key: str, signal: Signal,
        idempotency_key: str | None = None, **options: Any,
    ) -> Started:
        """Signals the unfinished instance with this key, or starts one and signals it.

        The arguments are as for `start`, and `idempotency_key` is as for `signal`.

        Returns:
            The instance's `id`, and whether it was `started` now.
        """
        row = self._start(workflow, args, 0, key=key, signal=signal, idempotency_key=idempotency_key, **options)[0]
        return Started(row["id"], row["started"])

    @overload
    def start(
        self, workflow: Callable[[Context], Awaitable[T]], /, *, key: str = ..., version: int | None = ...,
        priority: int | None = ..., queue: str | None = ..., delay: Seconds | None = ...,
        at: datetime.datetime | None = ..., reuse_key: bool = ..., signal: Signal | None = ...
    ) -> int:
        ...

    @overload
    def start(
        self, workflow: Callable[[Context, A], Awaitable[T]], a: A, /, *, key: str = ..., version: int | None = ...,
        priority: int | None = ..., queue: str | None = ..., delay: Seconds | None = ...,
        at: datetime.datetime | None = ..., reuse_key: bool = ..., signal: Signal | None = ...
    ) -> int:
        ...

    @overload
    def start(
        self, workflow: Callable[[Context, A, B], Awaitable[T]], a: A, b: B, /, *, key: str = ...,
        version: int | None = ..., priority: int | None = ..., queue: str | None = ..., delay: Seconds | None = ...,
        at: datetime.datetime | None = ..., reuse_key: bool = ..., signal: Signal | None = ...
    ) -> int:
        ...

    @overload
    def start(
        self, workflow: Callable[[Context, A, B, C], Awaitable[T]], a: A, b: B, c: C, /, *, key: str = ...,
        version: int | None = ..., priority: int | None = ..., queue: str | None = ..., delay: Seconds | None = ...,
        at: datetime.datetime | None = ..., reuse_key: bool = ..., signal: Signal | None = ...
    ) -> int:
        ...

    @overload
    def start(
        self, workflow: Callable[..., Awaitable[T]], /, *, named: Arguments, key: str = ..., version: int | None = ...,
        priority: int | None = ..., queue: str | None = ..., delay: Seconds | None = ...,
        at: datetime.datetime | None = ..., reuse_key: bool = ..., signal: Signal | None = ...
    ) -> int:
        ...

    @overload
    def start(
        self, workflow: str, args: Arguments | None = None, *, key: str = ..., version: int | None = ...,
        priority: int | None = ..., queue: str | None = ..., delay: Seconds | None = ...,
        at: datetime.datetime | None = ..., reuse_key: bool = ..., signal: Signal | None = ...
    ) -> int:
        ...

    def start(
        self, workflow: Any, args: Any = ..., *more: Any, key: str = "", version: int | None = None,
        priority: int | None = None, **options: Any,
    ) -> int:
        """Starts a workflow: `start(checkout, order)` or `start("Checkout", {"order": order})`.

        Args:
            workflow: A workflow function followed by its arguments, or a name followed by a dictionary of them.
            named: Arguments of a workflow function by name.
            key: A unique name for the instance. If an instance has it already, nothing is started.
            version: The version of the workflow. Default: the newest.
            priority: From -1000 to 1000. The steps of higher ones run first.
            queue: Instances with the same queue run one at a time, in the order of their starts.
            delay: Seconds, or a timedelta, to wait before running.
            at: The time at which to run, with a time zone.
            reuse_key: Start a new instance if the one with this key has finished.
            signal: A Signal for the unfinished instance with this key. If there is none, one is started with it.

        Returns:
            The id of the new instance, or of the one that has the key.

        Raises:
            TypeError: An argument is missing, unknown, or has no JSON form.
            APIError: There is no such workflow, or an argument does not have its declared type.
        """
        options.update(key=key, version=version, priority=priority)
        return int(self._start(workflow, (args, *more), 0, **options)[0]["id"])

    @overload
    def run(
        self, workflow: Callable[[Context], Awaitable[T]], /, *, timeout: float | None = ..., key: str = ...,
        version: int | None = ..., priority: int | None = ..., queue: str | None = ..., delay: Seconds | None = ...,
        at: datetime.datetime | None = ..., reuse_key: bool = ..., signal: Signal | None = ...
    ) -> T:
        ...

    @overload
    def run(
        self, workflow: Callable[[Context, A], Awaitable[T]], a: A, /, *, timeout: float | None = ..., key: str = ...,
        version: int | None = ..., priority: int | None = ..., queue: str | None = ..., delay: Seconds | None = ...,
        at: datetime.datetime | None = ..., reuse_key: bool = ..., signal: Signal | None = ...
    ) -> T:
        ...

    @overload
    def run(
        self, workflow: Callable[[Context, A, B], Awaitable[T]], a: A, b: B, /, *, timeout: float | None = ...,
        key: str = ..., version: int | None = ..., priority: int | None = ..., queue: str | None = ...,
        delay: Seconds | None = ..., at: datetime.datetime | None = ..., reuse_key: bool = ...,
        signal: Signal | None = ...
    ) -> T:
        ...

    @overload
    def run(
        self, workflow: Callable[[Context, A, B, C], Awaitable[T]], a: A, b: B, c: C, /, *, timeout: float | None = ...,
        key: str = ..., version: int | None = ..., priority: int | None = ..., queue: str | None = ...,
        delay: Seconds | None = ..., at: datetime.datetime | None = ..., reuse_key: bool = ...,
        signal: Signal | None = ...
    ) -> T:
        ...

    @overload
    def run(
        self, workflow: Callable[..., Awaitable[T]], /, *, named: Arguments, timeout: float | None = ...,
        key: str = ...,
        version: int | None = ..., priority: int | None = ..., queue: str | None = ..., delay: Seconds | None = ...,
        at: datetime.datetime | None = ..., reuse_key: bool = ..., signal: Signal | None = ...
    ) -> T:
        ...

    @overload
    def run(
        self, workflow: str, args: Arguments | None = None, *, timeout: float | None = ..., key: str = ...,
        version: int | None = ..., priority: int | None = ..., queue: str | None = ..., delay: Seconds | None = ...,
        at: datetime.datetime | None = ..., reuse_key: bool = ..., signal: Signal | None = ...
    ) -> Any:
        ...

    def run(
        self, workflow: Any, args: Any = ..., *more: Any, key: str = "", timeout: float | None = None, **options: Any
    ) -> Any:
        """Starts a workflow like `start`, and waits for it like `wait`.

        Returns:
            The result: of the annotated type if `workflow` is a function, and plain JSON if it is a name.

        Raises:
            WorkflowError: It failed or was cancelled.
            TimeoutError: It is still running after `timeout` seconds, and goes on running.
        """
        deadline = deadline_after(timeout)
        wait = min(POLL_SECONDS, deadline - time.monotonic())
        row, hint = self._start(workflow, (args, *more), wait, key=key, **options)
        while not is_finished(row, deadline):
            row = self._poll(row["id"], deadline)
        return result_of(row, hint)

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
        deadline = deadline_after(timeout)
        row = self._poll(instance, deadline)
        while not is_finished(row, deadline):
            row = self._poll(row["id"], deadline)
        return result_of(row, type)

    @staticmethod
    def _path(instance: Instance, rest: str = "") -> str:
        if isinstance(instance, Key):
            return f"/v1/instances/{quote('key:' + instance.key)}{rest}"
        if not str(instance).isdigit():
            raise TypeError(f"{instance!r} is not the id of an instance; for a key, pass clusterd.Key({instance!r})")
        return f"/v1/instances/{instance}{rest}"

    def _poll(self, instance: Instance, deadline: float) -> dict[str, Any]:
        return self._await(self._path(instance), deadline)

    def _await(self, path: str, deadline: float) -> dict[str, Any]:
        wait = max(min(POLL_SECONDS, deadline - time.monotonic()), 0)
        return dict(self.transport.request("GET", with_query(path, wait=duration(wait)), wait=wait))

    def instance(self, instance: Instance) -> dict[str, Any]:
        """Returns an instance's `id`, `key`, `process`, `state`, `args`, `result`, `error` and times."""
        return self._poll(instance, 0)

    def instances(
        self, *, workflow: str | None = None, state: str | None = None, queue: str | None = None,
        parent: int | None = None, since: datetime.datetime | None = None, until: datetime.datetime | None = None,
        limit: int | None = None, key: str | None = None, phase: str | None = None,
    ) -> Iterator[dict[str, Any]]:
        """Lists instances, newest first.

        Args:
            workflow: Only those of the workflow with this name.
            state: Only those in this state, such as "running" or "failed".
            queue: Only those of this queue.
            parent: Only the children of the instance with this id.
            since: Only those started at or after this time.
            until: Only those started before this time.
            limit: At most this many. Default: all.
            key: Only the one with this key.
            phase: Only those that are "delayed", "queued" or "cancelling".

        Yields:
            The same rows as `instance`.
        """
        times = {"since": since and timestamp(since), "until": until and timestamp(until)}
        return self._pages(
            "/v1/instances", limit, process=workflow, state=state, queue=queue, parent=parent, key=key, phase=phase,
            **times,
        )

    def history(self, instance: Instance) -> Iterator[dict[str, Any]]:
        """Yields an instance's events so far. Unlike `events`, it does not wait for more."""
        yield from self._pages(self._path(instance, "/history"))

    def calls(self, instance: Instance) -> Iterator[dict[str, Any]]:
        """Yields an instance's calls in order, with `ref`, `process`, `state`, `result`, `error` and `attempts`."""
        yield from self._pages(self._path(instance, "/calls"))

    def waiting(self, instance: Instance) -> list[dict[str, Any]]:
        """Returns why the calls of an instance wait, each with `ref`, `reason` and `message`."""
        return list(self.transport.request("GET", self._path(instance, "/waiting"))["calls"])

    def logs(self, instance: Instance, *, ref: int | None = None) -> Iterator[dict[str, Any]]:
        """Reads what the steps of an instance have logged so far. Warns if a node with logs cannot be reached.

        Args:
            ref: Only this call.

        Yields:
            Pieces of text, each with `ref`, `attempt`, `process`, `node`, `time_ms` and `text`.
        """
        path, page = self._path(instance, "/logs"), {"more": True, "next": None}
        while page["more"]:
            response = page = self.transport.request("GET", with_query(path, ref=ref, after=page["next"]))
            yield from response["items"]
        if response["unavailable"]:
            warnings.warn(f"the logs on {', '.join(response['unavailable'])} are missing: no response", stacklevel=2)

    def published(self, instance: Instance) -> dict[str, Any]:
        """Returns the latest value of each name that the instance has given to `ctx.publish`, as plain JSON."""
        items = self.transport.request("GET", self._path(instance, "/published"))["items"]
        return {item["name"]: item["value"] for item in items}

    def signal(
        self, instance: Instance, name: str, value: Any = None, *, key: Any = None, idempotency_key: str | None = None
    ) -> None:
        """Sends a signal, which is queued until the workflow waits for it.

        Args:
            name: The name of the signal.
            value: Its value.
            key: Selects the wait that has this key.
            idempotency_key: Another signal with the same one, within 24 hours, has no effect. Use a webhook's event id.

        Raises:
            APIError: The instance has finished, or the value does not have the declared type.
        """
        path = self._path(instance, f"/signals/{quote(name)}")
        path = with_query(path, key=None if key is None else encode(to_json(key)))
        body = encode(to_checked_json(value, Any, f"the signal {name}"))
        _pass_on_warning(self.transport.write("POST", path, body, _once(idempotency_key)))

    def cancel(self, instance: Instance) -> None:
        """Cancels an instance, which then compensates. Raises APIError "conflict" if it has finished."""
        _pass_on_warning(self.transport.write("POST", self._path(instance, "/cancel")))

    def terminate(self, instance: Instance) -> None:
        """Ends an instance without running any more of it. Raises APIError "conflict" if it has finished."""
        self.transport.write("POST", self._path(instance, "/terminate"))

    def pause(self, instance: Instance) -> None:
        """Starts no more steps of an instance until `resume`. Raises APIError "conflict" if it has finished."""
        self.transport.write("POST", self._path(instance, "/pause"))

    def resume(self, instance: Instance) -> None:
        """Continues a paused instance. Raises APIError "conflict" if it has finished."""
        self.transport.write("POST", self._path(instance, "/resume"))

    def retry(self, instance: Instance) -> None:
        """Continues a failed instance. Raises APIError "conflict" if it has not failed, or has compensated."""
        _pass_on_warning(self.transport.write("POST", self._path(instance, "/retry")))

    def delete_instance(self, instance: Instance) -> None:
        """Deletes a finished instance with its history. Raises APIError "conflict" if it has not finished."""
        self.transport.write("DELETE", self._path(instance))

    def events(self, instance: Instance | None = None, *, after: int | None = None) -> Iterator[dict[str, Any]]:
        """Follows history events in order, each once, across node failures.

        Args:
            instance: Start at its first event, and stop when it has finished. Default: all instances, from now on.
            after: The `seq` of the last event that the caller already has.

        Yields:
            Events, each with `seq`, `instance`, `time_ms`, `kind`, `ref`, `process`, `args`, `result` and `error`.
        """
        yield from filter(None, self._events(instance, after))

    def _events(self, instance: Instance | None, after: int | None) -> Generator[dict[str, Any] | None, None, None]:
        """Also yields None while it waits, at least every 15 s, so that the caller can stop."""
        if isinstance(instance, Key):
            instance = self.instance(instance)["id"]
        if instance is None and after is None:
            after = self.sql("SELECT coalesce(max(value), 0) AS seq FROM meta WHERE key = 'history_seq'")[0]["seq"]
        while True:
            node = self.transport.node
            path = with_query("/v1/events", instance=instance, after=after)
            try:
                with self.transport.open(node, "GET", path, timeout=EVENT_SILENCE_SECONDS) as response:
                    for kind, seq, data in _server_sent_events(response):
                        if kind == "end":
                            return
                        if seq is not None and data:
                            after = int(seq)
                        yield json.loads(data) if seq is not None and data else None
            except FAILURES as error:
                if not is_temporary(error):
                    raise
            self.transport.fail_over(node)
            time.sleep(backoff(2))
            self.transport.request("GET", "/v1/health")  # Finds a ready node, or raises UnavailableError.

    def workers(self) -> list[dict[str, Any]]:
        """Returns the connected workers, with their host, the processes that they serve and their load."""
        return list(self.transport.request("GET", "/v1/workers")["items"])

    # Jobs. A job is given by its id, or by a name, which means the newest job of that name.

    def run_jobs(
        self, source: str, *, path: str = "main.flow", files: Mapping[str, StrPath] | None = None, plan: bool = False
    ) -> dict[str, Any]:
        """Registers the text of a .flow file like `register`, and runs or updates its jobs.

        Args:
            plan: Only report what would happen.

        Returns:
            The response of POST /v1/jobs, whose `jobs` has an entry for each job.
        """
        body = {"files": [{"path": path, "text": source}], "attachments": _attachments(files or {})}
        response = self.transport.write("POST", with_query("/v1/jobs", plan="true" if plan else None), encode(body))
        warn_about(response)
        return dict(response)

    def dispatch_job(
        self, name: str, args: Arguments | None = None, *, key: str = "", version: int | None = None
    ) -> int:
        """Runs a registered batch job with arguments, and returns its id. `key` and `version` are as for `start`."""
        path = with_query(f"/v1/jobs/{quote(name)}/dispatch", key=key, version=version)
        return int(self.transport.write("POST", path, encode(to_json(dict(args or {}))))["id"])

    def job(self, job: int | str) -> dict[str, Any]:
        """Returns a job's `id`, `name`, `type`, `state`, `error`, times and numbers of tasks."""
        return self._await(f"/v1/jobs/{quote(job)}", 0)

    def wait_job(self, job: int | str, timeout: float | None = None) -> dict[str, Any]:
        """Waits for a job to finish.

        Returns:
            The same row as `job`. Its `state` tells whether the job completed.

        Raises:
            TimeoutError: It has not finished after `timeout` seconds.
        """
        deadline = deadline_after(timeout)
        row = self._poll_job(job, deadline)
        while row["finished_ms"] is None:
            row = self._poll_job(row["id"], deadline)
        return row

    def _poll_job(self, job: int | str, deadline: float) -> dict[str, Any]:
        row = self._await(f"/v1/jobs/{quote(job)}", deadline)
        if row["finished_ms"] is None and time.monotonic() >= deadline:
            raise TimeoutError(f"job {job} is still {row['state']}")
        return row

    def jobs(
        self, *, name: str | None = None, state: str | None = None, type: str | None = None, limit: int | None = None
    ) -> Iterator[dict[str, Any]]:
        """Yields at most `limit` jobs with this `name`, `state` and `type`, newest first, as the rows of `job`."""
        return self._pages("/v1/jobs", limit, name=name, state=state, type=type)

    def scale_job(self, job: int | str, count: int) -> None:
        """Sets the number of a service's tasks to `count`."""
        self.transport.write("POST", f"/v1/jobs/{quote(job)}/scale", encode({"count": count}))

    def stop_job(self, job: int | str) -> None:
        """Asks a job's tasks to stop. `wait_job` waits until they have."""
        self.transport.write("POST", f"/v1/jobs/{quote(job)}/stop")

    def allocations(self, job: int | str) -> Iterator[dict[str, Any]]:
        """Yields each placement of a job's tasks, newest first, with `id`, `task`, `node_name` and `state`."""
        yield from self._pages("/v1/allocations", job=self.job(job)["id"])

    def task_logs(self, allocation: int, *, stderr: bool = False) -> str:
        """Returns the retained standard output, or standard error, of the allocation with this id."""
        path, parts, offset = f"/v1/allocations/{quote(allocation)}/logs", [], 0
        while True:
            part = self.transport.request("GET", with_query(path, stream="stderr" if stderr else None, offset=offset))
            parts.append(part["text"])
            if part["ended"] or not part["text"]:
                return "".join(parts)
            offset = part["next"]

    # Files

    def upload(self, path: StrPath, name: str | None = None) -> File:
        """Stores a local file in the cluster.

        Args:
            path: The local file.
            name: Its name in the cluster. Default: the last part of `path`.

        Returns:
            Its File value. Use it in a workflow within ten minutes.

        Raises:
            OSError: The file cannot be opened.
        """
        with open(path, "rb") as source:
            digest = hashlib.sha256()
            while chunk := source.read(CHUNK_BYTES):
                digest.update(chunk)
            size = source.tell()
            whole = {"name": name or Path(path).name, "size": size, "sha256": digest.hexdigest()}

            def attempt(node: Node) -> File:
                progress: Any = {}  # All parts must go to one node, so a retry starts again.
                pinned = Pinned(self.transport, node, needed=size > PART_BYTES)
                while "sha256" not in progress:
                    source.seek(progress.get("offset", 0))
                    target = with_query("/v1/files", **whole, **progress)
                    part = source.read(PART_BYTES)
                    if not part and size:
                        raise Error(f"{path} was truncated during its upload")
                    progress = pinned.post(target, part, FILE_SECONDS)
                return File(name=progress["name"], size=progress["size"], sha256=progress["sha256"])

            return self.transport.retry(attempt)

    def download(self, file: File, path: StrPath) -> Path:
        """Saves the content of a File value.

        Args:
            file: The value.
            path: The local file, which appears only when its checksum has been verified.

        Returns:
            `path`.

        Raises:
            OSError: The file cannot be created.
            Error: It cannot be written.
        """
        partial = Path(path).with_name(f".{uuid.uuid4().hex}.partial")
        with open(partial, "xb") as target:

            def attempt(node: Node) -> None:
                digest = hashlib.sha256()
                target.seek(0)
                target.truncate()
                with self.transport.open(node, "GET", f"/v1/files/{quote(file['sha256'])}") as response:
                    while chunk := response.read(CHUNK_BYTES):
                        digest.update(chunk)
                        try:
                            target.write(chunk)
                            target.flush()
                        except OSError as error:  # Another node would not help.
                            raise Error(f"cannot write {path}: {error.strerror}") from error
                if digest.hexdigest() != file["sha256"]:
                    raise ConnectionError(f"the download of {file['name']} is incomplete")

            try:
                self.transport.retry(attempt)
                return partial.replace(Path(path))
            finally:
                partial.unlink(missing_ok=True)

    # SQL

    def sql(self, query: str, *parameters: str | float | bool) -> list[dict[str, Any]]:
        """Runs a read-only query on the catalog.

        Args:
            query: One SQLite statement.
            parameters: The values of ?1, ?2 and so on. Each keeps its type; a bool is 1 or 0.

        Returns:
            A dictionary for each row.

        Raises:
            Error: There are more rows than one response can hold.
        """
        result = self.transport.request("POST", "/v1/sql", encode({"sql": query, "parameters": parameters}))
        if result["truncated"]:
            raise Error(f"the result has more than {len(result['rows'])} rows; add a LIMIT or a condition")
        return [dict(zip(result["columns"], row)) for row in result["rows"]]

    # Keys and locks

    def get(self, key: str) -> Entry | None:
        """Returns a key with its value and version, or None if it does not exist."""

        def read(response: http.client.HTTPResponse) -> Entry:
            return Entry(key, response.read(), int(response.headers["ETag"].strip('"')))

        try:
            entry: Entry = self.transport.request("GET", f"/v1/kv/{quote(key)}", read=read)
        except APIError as error:
            if error.status == 404:
                return None
            raise
        return entry

    def put(self, key: str, value: bytes | str, *, if_version: int | None = None) -> int:
        """Sets a key.

        Args:
            value: Text is stored as UTF-8.
            if_version: The version that the key must have. 0: it must not exist.

        Returns:
            The new version.

        Raises:
            APIError: With the code "precondition_failed", the key has another version than `if_version`.
        """
        body = value.encode() if isinstance(value, str) else value
        return int(self.transport.write("PUT", f"/v1/kv/{quote(key)}", body, _precondition(if_version))["version"])

    def delete(self, key: str, *, if_version: int | None = None) -> None:
        """Deletes a key. `if_version` is as for `put`."""
        self.transport.write("DELETE", f"/v1/kv/{quote(key)}", None, _precondition(if_version))

    def entries(self, prefix: str = "") -> Iterator[Entry]:
        """Yields the keys that start with `prefix`, in order."""
        for item in self._pages("/v1/kv", prefix=prefix):
            value = base64.b64decode(item["base64"]) if "base64" in item else item["value"].encode()
            yield Entry(item["key"], value, item["version"])

    def lock(self, name: str, *, ttl: float = 10.0, timeout: float | None = None) -> Lock:
        """Returns a cluster-wide lock for use in a `with` or `async with` statement.

        Args:
            name: The name of the lock.
            ttl: The seconds after which a holder that cannot be reached loses it.
            timeout: The seconds after which acquiring it raises TimeoutError. Default: no limit.
        """
        return Lock(self.transport, name, ttl, timeout)

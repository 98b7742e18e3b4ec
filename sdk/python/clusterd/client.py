"""The client: workflows, events, files, SQL, keys and locks."""

from __future__ import annotations

import base64
import hashlib
import http.client
import json
import os
import ssl
import time
import uuid
from pathlib import Path
from typing import Any, Iterator, Mapping, NamedTuple, Sequence, TypedDict, Union

from .errors import APIError, Error, WorkflowError
from .lock import Lock
from .transport import FAILURES, Node, Transport, backoff, duration, encode, is_temporary, quote, with_query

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


def _from_data_dir(data_dir: StrPath | None, name: str) -> str:
    path = Path(data_dir or os.environ.get("CLUSTERD_DATA_DIR") or "clusterd-data", name)
    try:
        return path.read_text().partition("\n")[0]
    except OSError as error:
        raise Error(
            f"cannot read {path}: {error.strerror}; start a node there, or set CLUSTERD_URL and CLUSTERD_TOKEN"
        ) from error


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
    """A client of one cluster. Several threads may share it.

    `urls` defaults to CLUSTERD_URL (comma-separated) and `token` to CLUSTERD_TOKEN. If these are not set, both are
    read from the data directory of a local node. While no node is available, a request is retried for `retry_for`
    seconds and then raises UnavailableError.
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
        urls = urls or environment.get("CLUSTERD_URL") or _from_data_dir(data_dir, "http-endpoint")
        token = token or environment.get("CLUSTERD_TOKEN") or _from_data_dir(data_dir, "token")
        addresses = [url.strip() for url in (urls.split(",") if isinstance(urls, str) else urls) if url.strip()]
        self.transport = Transport(addresses, token.strip(), retry_for, ssl_context)

    def close(self) -> None:
        """Closes idle connections. The client remains usable."""
        self.transport.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    # Workflows

    def register(
        self, source: str, *, path: str = "main.flow", files: Mapping[str, StrPath] | None = None
    ) -> list[dict[str, Any]]:
        """Registers the text of a .flow file and returns its definitions.

        `files` maps each name in a `files` setting to a local file. A mistake in the source raises APIError.
        """
        body = {"files": [{"path": path, "text": source}], "attachments": _attachments(files or {})}
        definitions: list[dict[str, Any]] = self.transport.write("POST", "/v1/definitions", encode(body))["processes"]
        return definitions

    def _start(self, workflow: str, args: Mapping[str, Any] | None, wait: float, **options: Any) -> dict[str, Any]:
        path = with_query(f"/v1/workflows/{quote(workflow)}/start", wait=duration(wait) if wait else None, **options)
        started: dict[str, Any] = self.transport.write("POST", path, encode(dict(args or {})), wait=wait)
        return started

    def start(
        self,
        workflow: str,
        args: Mapping[str, Any] | None = None,
        *,
        key: str = "",
        version: int | None = None,
        priority: int | None = None,
    ) -> int:
        """Starts a workflow and returns its id. If an instance with this `key` exists, returns that one."""
        return int(self._start(workflow, args, 0, key=key, version=version, priority=priority)["id"])

    def run(
        self, workflow: str, args: Mapping[str, Any] | None = None, *, key: str = "", timeout: float | None = None
    ) -> Any:
        """Starts a workflow and waits for its result, like `wait`."""
        deadline = time.monotonic() + (float("inf") if timeout is None else timeout)
        return self._result(
            self._start(workflow, args, min(POLL_SECONDS, deadline - time.monotonic()), key=key), deadline
        )

    def wait(self, instance: int, timeout: float | None = None) -> Any:
        """Returns the result of a workflow.

        Raises WorkflowError if it has none, and TimeoutError if it is still running after `timeout` seconds.
        """
        deadline = time.monotonic() + (float("inf") if timeout is None else timeout)
        return self._result(self._poll(instance, deadline), deadline)

    def _poll(self, instance: int, deadline: float) -> dict[str, Any]:
        wait = max(min(POLL_SECONDS, deadline - time.monotonic()), 0)
        path = with_query(f"/v1/instances/{quote(instance)}", wait=duration(wait))
        row: dict[str, Any] = self.transport.request("GET", path, wait=wait)
        return row

    def _result(self, row: dict[str, Any], deadline: float) -> Any:
        while row["state"] in ("running", "paused"):
            if time.monotonic() >= deadline:
                raise TimeoutError(f"workflow {row['id']} is still {row['state']}")
            row = self._poll(row["id"], deadline)
        if row["state"] != "completed":
            raise WorkflowError(row["id"], row["state"], row.get("error"))
        return row["result"]

    def instance(self, instance: int) -> dict[str, Any]:
        """Returns the state, arguments, result and times of a workflow."""
        return self._poll(instance, 0)

    def signal(self, instance: int, name: str, value: Any = None, *, key: Any = None) -> None:
        """Sends a signal. `key` selects a `signal(name, key)` in the workflow."""
        path = f"/v1/instances/{quote(instance)}/signals/{quote(name)}"
        self.transport.write("POST", with_query(path, key=None if key is None else encode(key)), encode(value))

    def cancel(self, instance: int) -> None:
        self.transport.write("POST", f"/v1/instances/{quote(instance)}/cancel")

    def retry(self, instance: int) -> None:
        """Continues a failed workflow from the calls that failed."""
        self.transport.write("POST", f"/v1/instances/{quote(instance)}/retry")

    def events(self, instance: int | None = None, *, after: int | None = None) -> Iterator[dict[str, Any]]:
        """Yields history events in order, each once, across node failures.

        With `instance`, it starts at the first event and stops when the workflow has finished. Without, it follows all
        workflows from now on. `after` is the `seq` of the last event that the caller already has.
        """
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
                            yield json.loads(data)
            except FAILURES as error:
                if not is_temporary(error):
                    raise
            self.transport.fail_over(node)
            time.sleep(backoff(2))
            self.transport.request("GET", "/v1/health")  # Finds a ready node, or raises UnavailableError.

    # Files

    def upload(self, path: StrPath, name: str | None = None) -> File:
        """Stores a local file in the cluster. Use the returned value in a workflow within ten minutes."""
        with open(path, "rb") as source:
            digest = hashlib.sha256()
            while chunk := source.read(CHUNK_BYTES):
                digest.update(chunk)
            whole = {"name": name or Path(path).name, "size": source.tell(), "sha256": digest.hexdigest()}

            def attempt(node: Node) -> File:
                progress: Any = {}  # All parts must go to one node, so a retry starts again.
                while "sha256" not in progress:
                    source.seek(progress.get("offset", 0))
                    target = with_query("/v1/files", **whole, **progress)
                    part = source.read(PART_BYTES)
                    if not part and whole["size"]:
                        raise Error(f"{path} was truncated during its upload")
                    with self.transport.open(node, "POST", target, part, timeout=FILE_SECONDS) as response:
                        progress = json.loads(response.read())
                return File(name=progress["name"], size=progress["size"], sha256=progress["sha256"])

            return self.transport.retry(attempt)

    def download(self, file: File, path: StrPath) -> Path:
        """Saves the content of a File value as `path`, which appears only when its checksum has been verified."""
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
        """Runs a read-only query on the catalog. Parameters (?1, ?2, ...) are bound as text."""
        result = self.transport.request("POST", "/v1/sql", encode({"sql": query, "parameters": parameters}))
        if result["truncated"]:
            raise Error(f"the result has more than {len(result['rows'])} rows; add a LIMIT or a condition")
        return [dict(zip(result["columns"], row)) for row in result["rows"]]

    # Keys and locks

    def get(self, key: str) -> Entry | None:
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
        """Sets a key and returns its new version.

        With `if_version` (0: the key does not exist), any other version raises APIError "precondition_failed".
        """
        body = value.encode() if isinstance(value, str) else value
        return int(self.transport.write("PUT", f"/v1/kv/{quote(key)}", body, _precondition(if_version))["version"])

    def delete(self, key: str, *, if_version: int | None = None) -> None:
        self.transport.write("DELETE", f"/v1/kv/{quote(key)}", None, _precondition(if_version))

    def entries(self, prefix: str = "") -> Iterator[Entry]:
        """Yields the keys that start with `prefix`, in order."""
        after = None
        while True:
            page = self.transport.request("GET", with_query("/v1/kv", prefix=prefix, after=after, limit=1000))
            for item in page["items"]:
                value = base64.b64decode(item["base64"]) if "base64" in item else item["value"].encode()
                yield Entry(item["key"], value, item["version"])
            after = page["next"]
            if after is None:
                return

    def lock(self, name: str, *, ttl: float = 10.0, timeout: float | None = None) -> Lock:
        """Returns a cluster-wide lock for use in a `with` statement."""
        return Lock(self.transport, name, ttl, timeout)

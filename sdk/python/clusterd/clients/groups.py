"""The client's methods for many instances: the filter, bulk actions, the limits of queues, and schedules."""

import dataclasses
import datetime
from typing import Any, Awaitable, Callable, Iterator, Mapping

from ..coding import Coder
from ..definitions import Arguments, Schedule, definition_of, target_of
from ..errors import Error
from ..json_text import encode
from ..sending import pack, without_types
from ..targets import Key, Signal, checked_labels
from ..transport import generated_key, quote, timestamp, with_query
from ..writing import to_json
from .base import Base, once, pass_on_warning, warn_about
from .instances import fork_members

FILTERS = (
    "workflow", "state", "labels", "since", "until", "error", "waiting", "queue", "parent", "key", "key_prefix",
    "phase", "forked_from", "build",
)
TEXT_FILTERS = ("workflow", "state", "error", "waiting", "queue", "key", "key_prefix", "phase", "build")
BULK_PAGE = 1000  # This is the most that a node takes. It ends a slow page early.


@dataclasses.dataclass
class BulkResult:
    """What Client.bulk has done.

    Attributes:
        done: The ids of the instances that it has acted on.
        skipped: Those that no longer matched when their turn came.
        refused: For each instance that refused the action, the reason.
        forks: For the action "fork", the new id for each old one.
    """

    done: list[int] = dataclasses.field(default_factory=list)
    skipped: list[int] = dataclasses.field(default_factory=list)
    refused: dict[int, str] = dataclasses.field(default_factory=dict)
    forks: dict[int, int] = dataclasses.field(default_factory=dict)


def _parameters(given: Mapping[str, Any]) -> dict[str, Any]:
    """Turns a filter into query parameters."""
    found = {}
    for name, value in given.items():
        if name not in FILTERS:
            raise TypeError(f"{name} is not a filter; the filters are {', '.join(FILTERS)}")
        if name == "workflow" and callable(value):
            value = definition_of(value, "workflow").name
        elif name == "key" and isinstance(value, Key):
            value = value.key
        elif name in TEXT_FILTERS and not isinstance(value, (str, type(None))):
            raise TypeError(f"the filter {name} must be text, but is {value!r:.100}")
        elif name == "labels":
            value = encode(checked_labels(value)) if value else None
        elif name in ("since", "until"):
            value = value and timestamp(value)
        if name == "key" and value == "":
            raise ValueError("the filter key is empty; leave it out to select instances whatever their keys")
        if value is not None:
            found["process" if name == "workflow" else name] = value
    return found


def _bulk_body(action: str, signal: Signal | None, from_ref: int | None, force: bool) -> dict[str, Any]:
    if (signal is not None) != (action == "signal"):
        raise TypeError("the action \"signal\", and no other, takes signal=clusterd.Signal(name, value)")
    if action != "fork" and (from_ref is not None or (force and action != "retry")):
        raise TypeError("only the action \"fork\" takes from_ref and force, and \"retry\" takes force")
    if signal is None:
        return fork_members(from_ref, force)
    body = {"name": signal.name, **pack(signal.value, f"the signal {signal.name}").members()}
    return body if signal.key is None else {**body, "key": to_json(signal.key)}


class Groups(Base):
    def instances(
        self, *, workflow: str | Callable[..., Awaitable[Any]] | None = None, state: str | None = None,
        queue: str | None = None, parent: int | None = None, since: datetime.datetime | None = None,
        until: datetime.datetime | None = None, limit: int | None = None, key: str | Key | None = None,
        phase: str | None = None,
        labels: Mapping[str, str] | None = None, error: str | None = None, waiting: str | None = None,
        key_prefix: str | None = None, forked_from: int | None = None, build: str | None = None,
    ) -> Iterator[dict[str, Any]]:
        """Lists instances, newest first. `count` and `bulk` take the same filter.

        Args:
            workflow: Only those of this workflow, given by its name or its function.
            state: Only those in this state, such as "running" or "failed".
            queue: Only those of this queue.
            parent: Only the children of the instance with this id.
            since: Only those started at or after this time.
            until: Only those started before this time.
            limit: At most this many. Default: all.
            key: Only the one with this key.
            phase: Only those that are "delayed", "queued" or "cancelling".
            labels: Only those that have all these labels.
            error: Only those whose error contains this text, in which * stands for any text.
            waiting: Only those that wait for this reason, such as "signal:approve" or "no_worker".
            key_prefix: Only those whose key begins with this.
            forked_from: Only the forks of the instance with this id.
            build: Only those on this build of a worker job, such as "shop@3".

        Yields:
            The same rows as `instance`.
        """
        given = {name: value for name, value in locals().items() if name in FILTERS}
        return self._pages("/v1/instances", limit, **_parameters(given))

    def count(self, /, **filter: Any) -> int:
        """Returns the number of instances that match a filter, which is as for `instances`."""
        return int(self.transport.request("GET", with_query("/v1/instance-counts", **_parameters(filter)))["count"])

    def bulk(
        self, /, action: str, *, everything: bool = False, signal: Signal | None = None, from_ref: int | None = None,
        force: bool = False, idempotency_key: str | None = None,
        progress: Callable[[BulkResult], object] | None = None, **filter: Any,
    ) -> BulkResult:
        """Acts on all instances that match a filter, oldest first: `bulk("retry", workflow="Checkout", error="503")`.

        An action takes only the instances that need it, so the call can be repeated after an interruption.

        Args:
            action: "retry", "cancel", "terminate", "pause", "resume", "signal", "fork", "delete" or "move".
            filter: As for `instances`, but no value can be None.
            everything: Allows an empty filter.
            signal: What the action "signal" sends.
            from_ref: As for `fork`, and so is `force`, which "retry" takes too.
            idempotency_key: With the same one, a repeated "signal" reaches no instance twice.
            progress: Is called with the result so far, after every page of instances.
        """
        if unset := [name for name, value in filter.items() if value is None]:
            raise TypeError(f"the filter {unset[0]} is None; leave it out to {action} instances whatever they have")
        parameters = _parameters(filter)
        if not parameters and not everything:
            raise TypeError(f"this would {action} every instance; give a filter, or everything=True")
        body = self._coder.seal_request("/v1/bulk", encode(_bulk_body(action, signal, from_ref, force)))
        headers = once(idempotency_key or (generated_key() if signal else None))
        # With this cursor, a first page that has to be repeated leaves out what it has started itself.
        after = self.transport.request("GET", with_query("/v1/instance-counts", **parameters, action=action))["cursor"]
        result = BulkResult()
        while True:
            path = with_query(f"/v1/bulk/{quote(action)}", **parameters, after=after, limit=BULK_PAGE)
            page = self.transport.write("POST", path, body, headers)
            result.done += [pass_on_warning(each)["id"] for each in page["done"]]
            result.skipped += page["skipped"]
            result.refused.update({each["id"]: each["error"] for each in page["refused"]})
            result.forks.update({each["id"]: each["fork"] for each in page["done"] if "fork" in each})
            if progress is not None:
                progress(result)
            after = page["next"]
            if after is None:
                return result

    def set_queue(self, name: str, concurrency: int | None) -> None:
        """Lets the queue with this name run `concurrency` instances at a time. None removes the setting.

        A name that ends in * applies to each queue with that prefix.
        """
        path = f"/v1/queue-limits/{quote(name)}"
        if concurrency is None:
            self.transport.write("DELETE", path)
        else:
            self.transport.write("PUT", path, encode({"concurrency": concurrency}))

    def queues(self) -> dict[str, int]:
        """Returns what `set_queue` has set."""
        return {item["pattern"]: item["concurrency"] for item in self._pages("/v1/queue-limits")}

    def schedule(
        self, name: str, cron: str, workflow: str | Callable[..., Any], /, *args: Any,
        named: Arguments | None = None, timezone: str | None = None, overlap: str | None = None,
        catch_up: bool | None = None,
    ) -> int:
        """Starts a workflow periodically: `schedule("report-4711", "0 3 * * *", report, customer)`.

        It creates or updates the periodic job `name`, and returns its id. The workflow and its arguments are as for
        `start`, and the options as for Schedule.
        """
        target = target_of(workflow, "workflow", args, named)
        times = Schedule(cron, timezone, overlap, catch_up)._members()
        coder = Coder(self._codec, self.transport, stores=False)
        arguments = without_types(target.arguments, target.definition.hints if target.definition else {})
        body = encode(coder.seal({**times, "workflow": target.name, "args": arguments}))
        return int(warn_about(self.transport.write("PUT", f"/v1/schedules/{quote(name)}", body))["jobs"][0]["id"])

    def unschedule(self, name: str) -> None:
        """Ends a schedule, and cancels its run in progress. Raises Error for a job that is not periodic."""
        job = self.transport.request("GET", f"/v1/jobs/{quote(name)}")
        if job["type"] != "periodic":
            raise Error(f"{name} is not a schedule but a job of the type {job['type']}; use stop_job to stop it")
        self.transport.write("POST", f"/v1/jobs/{job['id']}/stop")

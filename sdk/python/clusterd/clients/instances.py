"""The client's methods that read, signal and control one instance."""

import contextlib
import datetime
import warnings
from typing import Any, Iterator, Sequence

import msgspec.json

from ..coding import has_encoded
from ..errors import APIError
from ..events import Emitted, checked_event, event_members
from ..following import Feed, follow
from ..handles import NO_VALUE, EventType, SignalType, hint_for, signal_name
from ..json_text import encode
from ..sending import as_json, pack, unpack
from ..targets import Instance
from ..transport import quote, timestamp, with_query
from ..writing import to_json
from .base import body_of, pass_on_warning
from .storage import Storage


def fork_members(from_ref: int | None, force: bool) -> dict[str, Any]:
    return {**({} if from_ref is None else {"from": from_ref}), **({"force": True} if force else {})}


class Instances(Storage):
    def instance(self, instance: Instance) -> dict[str, Any]:
        """Returns an instance's `id`, `key`, `process`, `state`, `args`, `result`, `error`, `failure` and times."""
        return self._shown(self._row(instance))

    def history(self, instance: Instance) -> Iterator[dict[str, Any]]:
        """Yields an instance's events so far. Unlike `events`, it does not wait for more."""
        yield from self._pages(self._path(self._id(instance), "/history"))

    def calls(self, instance: Instance) -> Iterator[dict[str, Any]]:
        """Yields an instance's calls in order, with `ref`, `process`, `state`, `result`, `error` and `attempts`."""
        yield from self._pages(self._path(self._id(instance), "/calls"))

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
        path, page = self._path(self._id(instance), "/logs"), {"more": True, "next": None}
        while page["more"]:
            response = page = self.transport.request("GET", with_query(path, ref=ref, after=page["next"]))
            yield from response["items"]
        if response["unavailable"]:
            warnings.warn(f"the logs on {', '.join(response['unavailable'])} are missing: no response", stacklevel=2)

    def published(self, instance: Instance) -> dict[str, Any]:
        """Returns the latest value of each name that the instance has given to `ctx.publish`, as plain JSON."""
        path, after, values = self._path(self._id(instance), "/published"), None, {}
        while True:
            page = self.transport.request("GET", with_query(path, after=after))
            values.update({item["name"]: as_json(self._coder.unwrap(item["value"])) for item in page["items"]})
            if (after := page.get("next")) is None:
                return values

    def signal[T](
        self, instance: Instance, name: str | SignalType[T], value: T = NO_VALUE, *, key: Any = None,
        idempotency_key: str | None = None,
    ) -> None:
        """Sends a signal, which is queued until the workflow waits for it.

        Args:
            name: The name of the signal, or its SignalType.
            value: Its value.
            key: Selects the wait that has this key.
            idempotency_key: Another signal with the same one, within 24 hours, has no effect. Use a webhook's event id.

        Raises:
            APIError: The instance has finished, or the value does not have the declared type.
        """
        name = signal_name(name)
        path = self._path(instance, f"/signals/{quote(name)}")
        body, form = body_of(pack(value, f"the signal {name}"), "value")
        path = with_query(path, key=None if key is None else encode(to_json(key)), **form)
        self._post("signal", name, path, encode(body), idempotency_key)

    def emit[T](
        self, name: str | EventType[T], value: T = NO_VALUE, *, key: Any = None, idempotency_key: str | None = None
    ) -> Emitted:
        """Starts every workflow that declares this event with `on`, and wakes every open wait with its name and key.

        That happens at once or not at all. `idempotency_key` is as for `signal`.

        Raises:
            APIError: The event has more than 10,000 receivers.
        """
        name = checked_event(name)
        return self._emit(name, event_members(name, value, key), idempotency_key)

    def emit_again(self, name: str | EventType[Any], id: int, *, idempotency_key: str | None = None) -> Emitted:
        """Emits a new event with the key and the value of the one that `emitted` lists with this `id`."""
        return self._emit(checked_event(name), {"again": id}, idempotency_key)

    def _emit(self, name: str, members: dict[str, Any], idempotency_key: str | None) -> Emitted:
        response = self._post("emit", name, f"/v1/events/{quote(name)}", encode(members), idempotency_key)
        return Emitted(response["started"], response["woken"])

    def emitted(
        self, name: str | EventType[Any] | None = None, *, key: Any = None, since: datetime.datetime | None = None,
        until: datetime.datetime | None = None, instance: Instance | None = None, limit: int | None = None,
        type: Any = Any,
    ) -> Iterator[dict[str, Any]]:
        """Lists the emitted events that match every given filter, newest first.

        Args:
            since: Only those emitted at or after this time. `until` is exclusive.
            instance: Only those that have started or reached this instance.
            type: The type to convert the values to. Default: that of the EventType. Other values stay JSON.

        Yields:
            Events, each with `id`, `name`, `key`, `value`, `time_ms`, `sender`, `started`, `woken` and `receipts`.
        """
        rows = self._pages(
            "/v1/event-log", limit, name=None if name is None else checked_event(name),
            key=None if key is None else msgspec.json.encode(to_json(key), order="sorted"),
            since=since and timestamp(since), until=until and timestamp(until),
            instance=None if instance is None else self._id(instance),
        )
        for row in rows:
            if has_encoded(row):  # A large value is in a stored file.
                row = self._coder.open(row, strict=False)
            if not has_encoded(row):
                with contextlib.suppress(TypeError):
                    row["value"] = unpack(row["value"], row.get("types"), hint_for(name or "", type), "the event")
            yield row

    def cancel(self, instance: Instance) -> None:
        """Cancels an instance, which then compensates. A failed one runs no code, and can no longer be retried.

        Raises APIError "conflict" if it has finished in another way.
        """
        pass_on_warning(self.transport.write("POST", self._path(instance, "/cancel")))

    def terminate(self, instance: Instance) -> None:
        """Ends an instance without running any more of it. Raises APIError "conflict" if it has finished."""
        self.transport.write("POST", self._path(instance, "/terminate"))

    def pause(self, instance: Instance) -> None:
        """Starts no more steps of an instance until `resume`. Raises APIError "conflict" if it has finished."""
        self.transport.write("POST", self._path(instance, "/pause"))

    def resume(self, instance: Instance) -> None:
        """Continues a paused instance. Raises APIError "conflict" if it has finished."""
        self.transport.write("POST", self._path(instance, "/resume"))

    def retry(self, instance: Instance, *, force: bool = False) -> None:
        """Continues a failed instance.

        Raises APIError "conflict" if it has not failed or, without `force`, if it has handled its failure.
        """
        body = encode({"force": True}) if force else None
        pass_on_warning(self.transport.write("POST", self._path(instance, "/retry"), body))

    def fork(self, instance: Instance, *, from_ref: int | None = None, force: bool = False) -> int:
        """Starts a new instance with the arguments of this one, and returns its id.

        Args:
            from_ref: Keep the results of the operations before the one with this ref. Default: keep none.
            force: Repeat steps that have succeeded, run beside an unfinished function, or keep undone results.

        Raises:
            APIError: With the code "conflict", it needs `force`. The message says why.
        """
        body = encode(fork_members(from_ref, force))
        return int(pass_on_warning(self.transport.write("POST", self._path(instance, "/fork"), body))["id"])

    def move(self, instance: Instance, *, force: bool = False) -> None:
        """Tries again to move an unfinished instance to the current build of its worker job.

        Args:
            force: Even if signals are queued for it, which that build may not decode.
        """
        pass_on_warning(self.transport.write("POST", self._path(instance, "/move"), encode({"force": force})))

    def delete_instance(self, instance: Instance) -> None:
        """Deletes a finished instance with its history. Raises APIError "conflict" if it has not finished."""
        self.transport.write("DELETE", self._path(instance))

    def events(
        self, instance: Instance | None = None, *, after: int | None = None, types: Sequence[str] | None = None
    ) -> Iterator[dict[str, Any]]:
        """Follows history events in order, each once, across node failures.

        Args:
            instance: Start at its first event, and stop when it has finished. Default: all instances, from now on.
            after: The `seq` of the last event that the caller already has.
            types: Only events with one of these values of `kind`.

        Yields:
            Events, each with `seq`, `instance`, `time_ms`, `kind`, `ref`, `process`, `args`, `result` and `error`.
        """
        yield from follow(self.transport, self._event_feed(instance, after, types))

    def _last_seq(self) -> int | None:
        """A token with a scope cannot use SQL. But the nodes that accept such tokens say where their stream begins."""
        try:
            return int(self.sql("SELECT coalesce(max(value), 0) AS seq FROM meta WHERE key = 'history_seq'")[0]["seq"])
        except APIError as error:
            if error.status != 403:
                raise
            return None

    def _event_feed(self, instance: Instance | None, after: int | None, types: Sequence[str] | None) -> Feed:
        if instance is not None:
            instance = self._id(instance)
        elif after is None:
            after = self._last_seq()
        kinds = types if types is None or isinstance(types, str) else ",".join(types)
        return Feed("/v1/events", after, self._shown, instance=instance, type=kinds)

    def workers(self) -> list[dict[str, Any]]:
        """Returns the connected workers, with their host, the processes that they serve and their load."""
        return list(self.transport.request("GET", "/v1/workers")["items"])

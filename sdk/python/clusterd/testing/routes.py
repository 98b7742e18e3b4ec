"""Answers a client's requests in a Simulation. They arrive as for a node, so the client needs no second code path."""

import contextlib
import io
import math
import re
import urllib.parse
import uuid
import weakref
from typing import Any, AsyncContextManager, Callable, Iterator, Mapping, NoReturn

from .. import surroundings
from ..coding import ENVELOPE
from ..definitions import Definition
from ..directories import check_name
from ..errors import APIError, Error
from ..execution import Entry
from ..events import SIGNAL_PREFIX
from ..json_text import encode, parse_json
from ..transport import Node, Transport
from .emitting import emit, list_events
from .instances import Message, State, TestInstance, carried
lazy from .simulation import Simulation

ROUTE = re.compile(r"/v1/(workflows|instances|events)/([^/]+)(?:/([a-z]+))?(?:/([^/]+))?")
DURATIONS = {"delay", "deadline", "debounce", "debounce_max"}
DEBOUNCES_BY_DEFAULT = 10
UNSUPPORTED = (
    "a client in a simulation can start, signal, ask, cancel, read and await instances, emit events, list them by "
    "name, key and time, transfer files, and nothing else; test this with clusterd.testing.Node"
)


def _refuse(status: int, code: str, detail: str) -> NoReturn:
    raise APIError(status, {"code": code, "detail": detail})


class _Body(io.BytesIO):
    def getheader(self, name: str, default: str = "") -> str:
        return default


class Routes(Transport):
    is_simulated = True

    def __init__(self, simulation: Simulation) -> None:
        super().__init__(["simulation.invalid"], "", 0, None)
        self._simulation = weakref.proxy(simulation)  # A cycle would delay the end of its functions.
        self._responses: dict[str, Any] = {}
        self.async_call: Callable[[], AsyncContextManager[None]] = simulation._turns.async_call
        # The contents by their SHA-256. The simulations of a crash test need the files that the test has uploaded.
        outer = surroundings.current()
        self._files: dict[str, bytes] = outer._files if isinstance(outer, Routes) else {}
        self._uploads: dict[str, bytearray] = {}

    def introduce(self, definition: Definition) -> None:
        self._simulation._started[definition.name] = definition

    def common_headers(self) -> NoReturn:
        raise Error(UNSUPPORTED)

    def _attempt(self, *_: Any, **__: Any) -> NoReturn:
        raise Error(UNSUPPORTED)

    def identify(self, *_: Any, **__: Any) -> str:
        return ""

    @contextlib.contextmanager
    def open(self, node: Node, method: str, path: str, body: bytes | None = None, *_: Any, **__: Any) -> Iterator[Any]:
        self._note_use(method, path)
        route, text = path.partition("?")[::2]
        if (method, route) == ("POST", "/v1/files"):
            yield _Body(encode(self._store(dict(urllib.parse.parse_qsl(text)), body or b"")))
        elif method != "GET" or not route.startswith("/v1/files/"):
            raise Error(UNSUPPORTED)
        elif (sha256 := route.removeprefix("/v1/files/")) in self._files:
            yield _Body(self._files[sha256])
        else:
            _refuse(404, "not_found", f"the simulation has no file {sha256}; upload it with simulation.client")

    def _store(self, query: dict[str, str], part: bytes) -> Entry:
        upload, name = query.get("upload") or uuid.uuid4().hex, check_name(query["name"])
        content = self._uploads.setdefault(upload, bytearray())
        content += part
        if len(content) < int(query["size"]):
            return {"upload": upload, "offset": len(content)}
        self._files[query["sha256"]] = bytes(self._uploads.pop(upload))
        return {"name": name, "size": len(content), "sha256": query["sha256"]}

    def request(
        self, method: str, path: str, body: bytes | None = None, headers: Mapping[str, str] | None = None, *,
        wait: float = 0.0, read: Callable[[Any], Any] | None = None,
    ) -> Any:
        self._note_use(method, path)
        key = (headers or {}).get("Idempotency-Key", "")
        route, _, text = path.partition("?")
        query = dict(urllib.parse.parse_qsl(text))
        if route == "/v1/event-log" and "instance" not in query:
            return list_events(self._simulation, query)
        if not (found := ROUTE.fullmatch(route)):
            raise Error(UNSUPPORTED)
        with self._simulation._turns.taking():
            if not key or key not in self._responses:
                parts = [urllib.parse.unquote(part or "") for part in found.groups()]
                self._responses[key] = self._serve(method, parts, query, parse_json(body or b"null"), wait)
            response = self._responses[key]
            self._simulation._run_eager()
        return response

    def _serve(self, method: str, parts: list[str], query: Entry, body: Any, wait: float) -> Any:
        subject, name, action, message = parts
        if subject == "events" and "again" in body:
            raise Error(UNSUPPORTED)
        if subject == "events":
            return emit(self._simulation, {**body, "name": SIGNAL_PREFIX + name})
        if subject == "workflows" and action == "start":
            return self._row(self._start(name, body if ENVELOPE in query else {"args": body}, query), wait)
        if subject == "workflows" and action == "starts":
            return {"items": [{"id": self._start(name, carried(each, "args"), {**query, **each}).id} for each in body]}
        if subject == "workflows":
            before = self._simulation._keys.get(query["key"])
            instance = self._start(name, carried(body, "args"), {**query, "reuse_key": True}, compares=False)
            signal = Message(message, _json(query, "signal_key"), body["value"], body.get("types"))
            sent = self._send(instance, action, signal)
            return {"id": instance.id, "started": instance is not before, **sent}
        instance = self._find(name)
        if (method, action) == ("GET", ""):
            return self._row(instance, wait)
        if action == "published":
            return {"items": [{"name": name, "value": value} for name, value in instance.published.items()]}
        if method != "POST" or action not in ("signals", "requests", "cancel"):
            raise Error(UNSUPPORTED)
        if instance.end is not None:
            _refuse(409, "conflict", f"workflow {instance.id} is not running")
        if action == "cancel":
            return self._simulation._later(0, lambda: self._simulation._cancel(instance))
        value, types = (body["value"], body["types"]) if ENVELOPE in query else (body, None)
        return self._send(instance, action, Message(message, _json(query, "key"), value, types))

    def _find(self, name: str) -> State:
        is_key = name.startswith("key:")
        simulation = self._simulation
        found: State | None = simulation._keys.get(name[4:]) if is_key else simulation._instances.get(int(name))
        return found or _refuse(404, "not_found", f"the simulation has no instance {name}")

    def _start(self, name: str, arguments: Entry, query: Entry, compares: bool = True) -> State:
        simulation, key = self._simulation, query.get("key")
        lengths = {f"{each}_ms": int(query[each].removesuffix("ms")) for each in query.keys() & DURATIONS}
        debounce = lengths.get("debounce_ms")
        held: State | None = simulation._keys.get(key)
        if held and debounce and not held.journal and not held.end:
            limit = held.started_ms + lengths.get("debounce_max_ms", DEBOUNCES_BY_DEFAULT * debounce)
            held.arguments, held.due_ms = arguments, min(simulation._now_ms + debounce, limit)
            held.signals = [each for each in held.signals if each.emitted_ms is None]
            return held
        if held and not debounce and not (held.end and query.get("reuse_key")):
            if held.execution.definition.name != name or (compares and held.arguments["args"] != arguments["args"]):
                _refuse(409, "idempotency_conflict", f"workflow {held.id} has the key {key}, and other arguments")
            return held
        definition = simulation._known.get(name) or simulation._started.get(name)
        if definition is None or definition.kind not in ("workflow", "task"):
            _refuse(404, "not_found", f"the simulation has no workflow or task {name}; pass it its worker")
        delay = int(query["at"]) - simulation._now_ms if "at" in query else debounce or lengths.get("delay_ms", 0)
        options = {**lengths, "delay_ms": delay, "queue": query.get("queue"), "labels": _json(query, "labels") or {}}
        instance: State = simulation._create(definition, arguments, options)
        simulation._shared = True
        if key:
            simulation._keys[key] = instance
        if simulation.eager and definition.kind == "task" and delay <= 0:
            simulation._eager.append(instance)
        return instance

    def _send(self, instance: State, action: str, message: Message) -> Entry:
        answers: list[Entry] = []
        message.answer = answers.append if action == "requests" else None
        self._simulation._later(0, lambda: self._simulation._signal(instance, message))
        if message.answer is None:
            return {}
        self._simulation._proceed(math.inf, lambda: bool(answers))
        if not answers:
            raise Error(f"the request {message.name} never gets a reply")
        state = answers[0]["error"]["cause"] if "error" in answers[0] else "replied"
        return {"instance": instance.id, "state": state, **answers[0]}

    def _row(self, instance: State, wait: float = 0.0) -> Entry:
        handle: TestInstance[Any] = TestInstance(self._simulation, instance)
        if wait > 0:
            handle._await_end()
        end = instance.end or {}
        return {
            "id": instance.id, "process": instance.execution.definition.name, "state": handle.state,
            **instance.arguments, "labels": instance.labels, "result": end.get("value"), "types": end.get("types"),
            "error": f"{end['type']}: {end['error']}" if "error" in end else instance.reason,
            "failure": {**end, "message": end["error"]} if "error" in end else None,
        }


def _json(query: Entry, name: str) -> Any:
    return parse_json(query[name]) if name in query else None

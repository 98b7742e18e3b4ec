"""Delivers events in a simulation, where none expires, and starts their subscribers and the handlers of failures."""

import copy
import dataclasses
import functools
import math
from typing import Any, Iterator

from ..definitions import Definition, declared_last
from ..errors import Error, NonRetryableError
from ..events import SIGNAL_PREFIX
from ..execution import Entry
from ..json_text import parse_json
from ..sending import Packed
from .instances import Message, State, TestInstance
lazy from .simulation import Simulation

FAILURE_LABEL = "clusterd/failure-of"


def emit(simulation: Simulation, sent: Entry) -> dict[str, int]:
    """`sent` has the members of the command `send`. Returns the numbers `started` and `woken`."""
    event = Message(sent["name"], sent.get("key"), sent.get("value"), sent.get("types"), emitted_ms=simulation._now_ms)
    name, started, woken = event.name.removeprefix(SIGNAL_PREFIX), 0, 0
    for instance in simulation._instances.values():
        if instance.end is None and instance.admits(event):
            waits = instance.waits_for(event)
            woken += sum(not any(each.matches(wait) for each in instance.signals) for wait in waits)
            instance.signals.append(dataclasses.replace(event))
            if waits:
                simulation._later(0, functools.partial(simulation._offer, instance))
    for definition in list(simulation._declared.values()):
        if name in definition.settings.get("on", ()):
            offered = {"event": name, "key": event.key, "value": event.value}
            labels, parameters = {"clusterd/event": name}, [] if definition.is_open else definition._members()
            unknown = [one for each in parameters for one in _unknown_members(each["type"], offered.get(each["name"]))]
            if unknown:
                simulation._create(_failing(definition, unknown[0]), {"args": offered}, {"labels": labels})
            else:
                _trigger(simulation, definition.name, offered, sent.get("args_types"), labels)
            started += 1
    row = {"name": name, "key": event.key, "value": event.value, "types": event.types, "time_ms": event.emitted_ms}
    simulation._emitted.append({"id": len(simulation._emitted) + 1, **copy.deepcopy(row)})
    return {"started": started, "woken": woken}


def list_events(simulation: Simulation, query: Entry) -> Entry:
    """Returns a page of `GET /v1/event-log`."""
    rows = [
        row for row in reversed(simulation._emitted)
        if query.get("name", row["name"]) == row["name"]
        and ("key" not in query or parse_json(query["key"]) == row["key"])
        and int(query.get("since", 0)) <= row["time_ms"] < float(query.get("until", math.inf))
        and row["id"] < float(query.get("after", math.inf))
    ]
    page = rows[:int(query["limit"])]
    return {"items": copy.deepcopy(page), "next": page[-1]["id"] if len(page) < len(rows) else None}


def start_failure_handler(simulation: Simulation, instance: State) -> None:
    handle: TestInstance[Any] = TestInstance(simulation, instance)
    handler, end = instance.execution.definition.settings.get("on_failure"), instance.end or {}
    has_failed = handle.state == "failed" or (handle.state == "cancelled" and instance.reason)
    if handler and has_failed and FAILURE_LABEL not in instance.labels:
        error = f"{end['type']}: {end['error']}\n{end['traceback']}" if "error" in end else instance.reason
        key = next((key for key, each in simulation._keys.items() if each is instance), None)
        offered = dict(instance=instance.id, workflow=handle.name, key=key, args=handle.args, error=error)
        if types := instance.arguments.get("args_types"):
            nodes, root = ([], types) if isinstance(types, str) else (types, len(types) - 1)
            types = [*nodes, {"is": "dict", "members": {"args": root}}]
        _trigger(simulation, handler, offered, types, {FAILURE_LABEL: str(instance.id)})


def _unknown_members(declared: Any, value: Any) -> Iterator[str]:
    """Yields the members that a declared type lacks. The cluster refuses them, whereas a worker would ignore them."""
    match declared, value:
        case {"optional": inner}, _:
            yield from _unknown_members(inner, value)
        case {"list": inner}, list():
            for item in value:
                yield from _unknown_members(inner, item)
        case {"record": members}, dict():
            known = {each["name"]: each["type"] for each in members} | {"$unreadable": "json"}
            for name, item in value.items():
                yield from _unknown_members(known[name], item) if name in known else [name]


def _failing(definition: Definition, member: str) -> Definition:
    async def fail(ctx: Any, **_: Any) -> None:
        raise NonRetryableError(f'the event does not fit {definition.name}: unknown member "{member}"')

    return Definition("workflow", definition.name, fail, {"on_failure": definition.settings.get("on_failure")})


def _trigger(simulation: Simulation, name: str, offered: Entry, types: Any, labels: Entry) -> None:
    """Starts a subscriber or a failure handler, with those of the offered arguments for which it has parameters."""
    definition = receiver = simulation._declared.get(name) or declared_last.get(name)
    if name in simulation._replaced and (definition is None or definition.kind != "task"):
        definition = Definition("task", name, lambda **_: None, {"retries": 0})  # Its attempt runs the replacement.
        receiver = Definition("process", name, simulation._replaced[name])
    if definition is None or receiver is None:
        raise Error(f"the simulation has no function for {name}; pass its worker, or use replace()")
    arguments = {each: offered[each] for each in offered if receiver.is_open or each in receiver.signature.parameters}
    given = Packed(arguments, types if arguments.keys() & {"value", "args"} else None)
    instance = simulation._create(definition, copy.deepcopy(given.members("args")), {"labels": labels})
    simulation._shared = True
    if simulation.eager and definition.kind == "task":
        simulation._eager.append(instance)

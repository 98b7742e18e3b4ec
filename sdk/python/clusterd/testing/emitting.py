"""Delivers an event in a simulation, without the cluster's limits."""

import copy
import functools
from typing import Any, Mapping

from ..events import SIGNAL_PREFIX
from .instances import Message
lazy from .simulation import Simulation


def emit(simulation: Simulation, event: Mapping[str, Any]) -> dict[str, int]:
    """`event` has the members of the command `send`. Returns the numbers `started` and `woken`."""
    signal = Message(event["name"], event.get("key"), event.get("value"), event.get("types"))
    name, started, woken = signal.name.removeprefix(SIGNAL_PREFIX), 0, 0
    for instance in simulation._instances.values():
        if instance.end is None and (signal.name, signal.key) in instance.listens:
            waits = [each for each in instance.open.values() if each["op"] == "signal" and signal.matches(each)]
            unserved = max(len(waits) - sum(each.matches(event) for each in instance.signals), 0)
            woken += unserved
            instance.signals += [copy.deepcopy(signal) for _ in range(unserved or 1)]
            simulation._later(0, functools.partial(simulation._offer, instance))
    for definition in list(simulation._declared.values()):
        if name in definition.settings.get("on", ()):
            offered = {"event": name, "key": signal.key, "value": signal.value}
            simulation._trigger(definition.name, offered, event.get("args_types"), {"clusterd/event": name})
            started += 1
    return {"started": started, "woken": woken}

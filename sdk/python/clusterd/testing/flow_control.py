"""Tells whether flow control would hold back, merge, skip or cancel a start, which a Simulation does not do."""

import collections
import json
import re
from typing import Any

from ..execution import Entry
from .instances import State

UNITS_MS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}


class FlowControl:
    """Each method notes a step of an instance, and returns the option that a cluster would apply to it, if any."""

    def __init__(self) -> None:
        self._started: dict[str, list[State]] = collections.defaultdict(list)
        self._begun: dict[str, list[State]] = collections.defaultdict(list)

    @staticmethod
    def group(name: str, flow: Entry, arguments: Entry) -> str:
        """The instances of a group share the limits."""
        value: Any = arguments if "limit_by" in flow else None
        for member in flow.get("limit_by", "").split("."):
            value = value.get(member) if isinstance(value, dict) else None
        return json.dumps([name, value], sort_keys=True, default=str)

    def start(self, instance: State, flow: Entry, group: str) -> str | None:
        busy = [each for each in self._started[group] if each.end is None]
        self._started[group] = [*busy, instance]
        if "debounce_ms" in flow and any(each.due_ms > instance.started_ms for each in busy):
            return "debounce"
        return "when_busy" if "when_busy" in flow and busy else None

    def begin(self, instance: State, flow: Entry, group: str) -> str | None:
        earlier = list(self._begun[group])
        self._begun[group].append(instance)
        running = sum(each.end is None for each in earlier)
        if ("concurrency" in flow or "debounce_ms" in flow) and running >= flow.get("concurrency", 1):
            return "concurrency" if "concurrency" in flow else "debounce"
        if not (rate := re.match(r"(\d+)/(\d*)(ms|[smhd])", flow.get("rate", ""))):
            return None
        since_ms = instance.due_ms - int(rate[2] or 1) * UNITS_MS[rate[3]]
        return "rate" if sum(each.due_ms > since_ms for each in earlier) >= int(rate[1]) else None

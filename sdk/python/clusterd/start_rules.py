"""The options of a workflow or task that say when it starts, and what its failure starts."""

from typing import Any, Callable, Iterable, Literal, Sequence, TypedDict

from .definitions import definition_of
from .events import checked_event
from .handles import EventType
from .transport import Seconds, milliseconds


class Triggers(TypedDict, total=False):
    on_failure: str | Callable[..., Any] | None
    on: str | EventType[Any] | Sequence[str | EventType[Any]] | None


class StartRules(Triggers, total=False):
    limit_by: str | None
    concurrency: int | None
    rate: str | None
    debounce: Seconds | None
    debounce_max: Seconds | None
    when_busy: Literal["skip", "replace"] | None


def trigger_members(on_failure: Any = None, on: Any = None) -> dict[str, Any]:
    if on_failure is not None and not isinstance(on_failure, str):
        on_failure = definition_of(on_failure, "workflow").name
    events = list(on or ()) if isinstance(on, Iterable | None) and not isinstance(on, str) else [on]
    handles = [each for each in events if isinstance(each, EventType)]
    return {"on_failure": on_failure, "on": [checked_event(each) for each in events] or None, "events": handles or None}


def rule_members(rules: StartRules) -> dict[str, Any]:
    """The cluster checks the values when the worker declares the workflow."""
    if unknown := sorted(rules.keys() - StartRules.__optional_keys__):
        raise TypeError(f"a workflow has no option {unknown[0]!r}")
    flow: dict[str, Any] = {name: value for name, value in rules.items() if value is not None}
    triggers = trigger_members(flow.pop("on_failure", None), flow.pop("on", None))
    for name in flow.keys() & {"debounce", "debounce_max"}:
        flow[f"{name}_ms"] = milliseconds(flow.pop(name))
    return {**triggers, "flow": flow or None}

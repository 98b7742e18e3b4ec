"""Gives a wait the signal, the request or the batch that it has taken.

A value that does not fit the wait's type is dropped, and that verdict is recorded for replays. A wait for one signal
then goes on, and a batch leaves the value out.
"""

from typing import Any, Mapping

from . import decoding
from .comparison import dropped_member
from .errors import Blocked, describe, storable
from .requests import Request
from .values import is_json_type
lazy from .execution import Execution
lazy from .operations import Wait

DROPPED = object()


def resolve(execution: Execution, wait: Wait[Any], outcome: Mapping[str, Any]) -> None:
    if not (name := wait.name or outcome.get("name")):  # This code may wait for more names.
        return execution.wait_again(wait)
    if "entries" in outcome:
        value = _batch(execution, wait, outcome["entries"])
        wait.is_flag = not value
    elif (value := _decode(execution, wait, name, outcome)) is DROPPED:
        return execution.wait_again(wait, "request" not in outcome)
    else:
        wait.request = outcome.get("request")
        wait.is_flag = outcome.get("value") is None and not wait.replies
    execution.taken[wait.ref], wait.observed = wait, wait.listeners > 0
    wait.set_result(Request(execution, outcome, value, name) if wait.replies else value)


def _batch(execution: Execution, wait: Wait[Any], signals: list[Mapping[str, Any]]) -> list[Any]:
    source, values = execution.source, []
    for index, signal in enumerate(signals):
        execution.source = f"{source}.{index}"  # Each value has its own record of the first delivery.
        if (value := _decode(execution, wait, wait.name, signal)) is DROPPED:
            execution.tell("unread", {"ref": wait.ref, "misfit": True})
        else:
            values.append(value)
    execution.source = source
    return values


def _decode(execution: Execution, wait: Wait[Any], name: str, signal: Mapping[str, Any]) -> Any:
    if "traceparent" in signal and not execution.replaying:
        for listener in execution.on_traced_message:
            listener(name, signal["traceparent"])
    refusal = execution.first_deliveries.get(execution.source, {}).get("refused")
    try:
        if refusal is not None:  # A looser type must not take what the function has done without.
            raise TypeError(refusal)
        value = decoding.result_of(execution, wait, signal)
        is_loose = not signal.get("types") and not is_json_type(wait.hint)
        if is_loose and (lost := dropped_member(signal.get("value"), value)):
            execution.warn(f"the signal {name}{lost} is not a field of its type, and was dropped")
        return value
    except Blocked:
        raise
    except Exception as mistake:
        # Only a release that records each refusal has given the cluster the type of a wait.
        was_accepted = "accepts" in wait.recorded and execution.seq <= execution.after
        if refusal is None and (execution.is_strict or was_accepted or signal.get("strict")):
            raise Blocked("error", f"cannot convert the result of {wait.name}: {mistake}") from mistake
        mark = "refused a request: " if "request" in signal else "ignored a signal: "
        execution.write(f"{mark}{mistake}")
        if refusal is None and execution.may_record_delivery():
            execution.record_delivery({"filled": [], "refused": storable(str(mistake), 1000)})
        elif refusal is None and execution.seq <= execution.after:
            execution.misfit = f"the replay {mark}{mistake}"
            decoding.note(execution, execution.misfit)
        execution.reply(signal.get("request"), {"error": describe(mistake)["error"], "type": "TypeError"})
        return DROPPED

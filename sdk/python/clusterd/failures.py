"""Carries an exception's `details` and its chain of causes to the workflow function, which gets them in a StepError."""

import contextlib
from typing import Any, Mapping

from . import error_classes
from .errors import RequestError, SignalTimeout, StepError, WorkflowError, message_of, storable
from .json_text import encode_value
from .logs import warn
from .masking import mask_json
from .sending import as_json, pack_bare, pack_exact, unpack_exact
lazy from .operations import Operation

MEMBER_BYTES = 16 << 10
CAUSES = 8
CAUSE_CHARACTERS = 1000

type Scope = Mapping[str, Any]


def _details(error: BaseException, scope: Scope | None) -> dict[str, Any]:
    try:
        details = getattr(error, "details", None)
        if details is None or callable(details):
            return {}
        data = pack_bare(details, "details") if scope is None else pack_exact(details, scope, "details")
        data = mask_json(data)
        if len(encode_value(data)) > MEMBER_BYTES:
            raise ValueError(f"they have more than {MEMBER_BYTES} bytes")
        return {"details": data}
    except Exception as problem:
        warn(f"the details of {type(error).__name__} are left out: {problem}")
        return {}


def members_of(error: BaseException, scope: Scope | None = None) -> dict[str, Any]:
    """With the `scope` of a workflow function, details keep their classes, as the result of its `ctx.run` does."""
    members = last = _details(error, scope)
    cause: Any = error
    room = MEMBER_BYTES
    for position in range(CAUSES):
        if position or not isinstance(error, StepError):  # The step's own exception is the first cause of a StepError.
            cause = cause.__cause__ or (None if cause.__suppress_context__ else cause.__context__)
        if cause is None:
            break
        kind, text = (cause.type, cause.message) if isinstance(cause, StepError) else (type(cause).__name__, None)
        described = {"type": kind, "message": storable(text or message_of(cause), CAUSE_CHARACTERS)}
        described.update(_details(cause, scope))
        room -= len(encode_value({"caused_by": described}))
        if room < 0:
            warn(f"the cause {kind} of {type(error).__name__} is left out: the causes exceed {MEMBER_BYTES} bytes")
            break
        last["caused_by"] = described
        last = described
    return members


def operation_error(operation: Operation[Any], failure: Mapping[str, Any], scope: Scope) -> Exception:
    """Returns what a failed operation raises in its function."""
    if operation.op == "signal" and failure["cause"] == "timeout":
        names = operation.name or " or ".join(operation.members["names"])
        return SignalTimeout(f"the signal {names} did not arrive in time")
    if operation.op == "ask" and failure["cause"] == "timeout":
        return SignalTimeout(f"the reply to {operation.name} did not arrive in time")
    if operation.op == "ask" and failure["cause"] in ("refused", "unanswered"):
        return request_error(failure["cause"], failure)
    return step_error(operation.name, failure, scope if operation.op == "run" else None, operation.is_adapted)


def request_error(state: str, error: Mapping[str, Any], instance: int | None = None) -> RequestError:
    reason = "refused" if state == "refused" else "ended"
    return RequestError(reason, error["message"], as_json(error.get("details")), error.get("type"), instance)


def workflow_error(instance: int, state: str, text: str | None, failure: Mapping[str, Any] | None) -> WorkflowError:
    """`failure` describes the exception that has ended the function, if one has."""
    error = WorkflowError(instance, state, text)
    if failure:
        found = step_error(f"workflow {instance}", failure, None)
        error.type, error.message, error.details = failure["type"], found.message, found.details
        error.__cause__ = found.__cause__
    return error


def step_error(step: str, failure: Mapping[str, Any], scope: Scope | None, is_adapted: bool = False) -> StepError:
    details, cause = failure.get("details"), failure.get("cause", "error")
    with contextlib.suppress(Exception):  # Their class is gone. The error matters more.
        details = as_json(details) if scope is None else unpack_exact(details, scope)
    traceback, line = error_classes.split(failure.get("traceback") or "")
    error = StepError(step, failure.get("type") or cause, failure["message"], traceback, cause, details)
    if line and not (is_adapted and line.startswith(error_classes.LABEL)):
        error = error_classes.with_classes(error, line)
    if failure.get("caused_by"):
        error.__cause__ = step_error(step, failure["caused_by"], scope)
    return error

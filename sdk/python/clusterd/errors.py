"""The exceptions of this package. All of them can be pickled, so they can cross a process pool."""

import datetime
import traceback
from typing import Any

from .masking import mask

MESSAGE_CHARACTERS = 4000
TRACEBACK_CHARACTERS = 12000
RETRY_AFTER_SECONDS = 3650 * 86400


class Error(Exception):
    """Base class of the errors that the client raises."""

    def __reduce__(self) -> tuple[Any, ...]:
        return restore, (type(self), self.args), self.__dict__


class Blocked(Exception):
    """The function cannot continue with this code. The instance waits for another worker."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


def restore[E: Error](kind: type[E], args: tuple[Any, ...]) -> E:
    error = kind.__new__(kind)
    error.args = args
    return error


class APIError(Error):
    """A node refused a request. `code` is the API's stable error code, such as "not_found"."""

    def __init__(self, status: int, problem: dict[str, Any]) -> None:
        super().__init__(problem.get("detail") or f"HTTP status {status}")
        self.status = status
        self.code: str = problem.get("code", "unknown")
        self.problem = problem


def is_absent(error: APIError) -> bool:
    """Whether a node has looked for the object and found none. A 404 from a proxy or for a wrong URL does not say so.

    Only the text tells an unknown route apart, and it is the same in all releases.
    """
    detail = error.problem.get("detail")
    return error.code == "not_found" and isinstance(detail, str) and not detail.startswith("there is no route ")


class UnavailableError(Error):
    """No node served the request in time. A write may or may not have taken effect."""


class UnavailableInTime(UnavailableError, TimeoutError):
    """The `timeout` of a client's call has passed without a response."""


class UnreadableValueError(Error):
    """A value is encrypted with a key that this program lacks, or its file cannot be read."""


class WorkflowError(Error):
    """A workflow finished without a result. `state` tells how, for example "failed" or "cancelled".

    If a function has raised, `type`, `message`, `details` and `__cause__` describe its exception, as in a StepError.
    """

    def __init__(self, instance: int, state: str, message: str | None) -> None:
        super().__init__(f"workflow {instance} {state}" + (f": {message}" if message else ""))
        self.instance = instance
        self.state = state
        self.type = ""
        self.message = message or ""
        self.details: Any = None


class StepError(Error):
    """Raised in a workflow function when a step has used up its retries, or a child workflow has no result.

    `type`, `message` and `traceback` describe the exception of the last attempt. `step` is the name of the step.
    `cause` is "error", "timeout", "type", "limit", "not_found" or "cancelled", and is the `type` if nothing raised.
    `details` is the exception's attribute of that name, or None. `__cause__` is a StepError for the exception's cause.

    It is also an instance of the program's own classes of that exception, but lacks their attributes.
    """

    def __init__(
        self, step: str, type: str, message: str, traceback: str | None = None, cause: str = "error",
        details: Any = None,
    ) -> None:
        super().__init__(f"{step} failed: {message}" if type == "error" else f"{step} failed: {type}: {message}")
        self.step = step
        self.type = type
        self.message = message
        self.traceback = traceback or ""
        self.cause = cause
        self.details = details

    @property
    def reason(self) -> str:
        """The same as `cause`."""
        return self.cause


class RequestError(Error):
    """A request has no reply. `reason` is "refused", or "ended" if the instance ended or restarted without replying.

    `message` and `details` are those of `Request.refuse`. If the instance ended, `type` is "NotReceived" or "NoReply".
    `instance` is the id of the instance, if it is known.
    """

    def __init__(
        self, reason: str, message: str, details: Any = None, type: str | None = None, instance: int | None = None
    ) -> None:
        super().__init__(message)
        self.reason = reason
        self.message = message
        self.details = details
        self.type = type
        self.instance = instance


class ReplayError(Error):
    """`Worker.replay` has reached no result. The message says where the function waits, or how the code differs."""

    def __init__(self, message: str, waits: bool = False) -> None:
        super().__init__(message)
        self.waits = waits  # The code agrees with the journal, which ends before the function does.


class NondeterminismError(Error):
    """A workflow function did something that a replay cannot repeat."""


class NonRetryableError(Exception):
    """Raise this in a step to fail the call without further attempts. `details` become those of the StepError."""

    def __init__(self, *args: object, details: Any = None) -> None:
        super().__init__(*args)
        if details is not None or not hasattr(self, "details"):  # A subclass may have its own.
            self.details = details


class RetryableError(Exception):
    """Raise this in a step to say when its next attempt is due. It uses a retry, like any other exception.

    `after` is in seconds or a timedelta, and replaces the backoff. The cluster keeps the delay, and no slot is in use
    meanwhile. A negative delay counts as 0, and the longest is ten years. `details` become those of the StepError.
    """

    after: float | None = None

    def __init__(self, *args: object, after: float | datetime.timedelta | None = None, details: Any = None) -> None:
        super().__init__(*args)
        if after is not None:
            seconds = after.total_seconds() if isinstance(after, datetime.timedelta) else after
            if not isinstance(seconds, (int, float)) or seconds != seconds:
                raise TypeError(f"after must be a number of seconds or a datetime.timedelta, not {after!r:.100}")
            self.after = min(max(seconds, 0), RETRY_AFTER_SECONDS)
        if details is not None or not hasattr(self, "details"):  # A subclass may have its own.
            self.details = details


class DefinitionWarning(UserWarning):
    """The cluster accepted a definition, but found something in it that is probably a mistake."""


class SignalTimeout(TimeoutError):
    """A signal or a reply did not arrive in time."""


def leaves(error: BaseException) -> list[BaseException]:
    """Returns the members of an exception group, at any depth, or else the exception itself."""
    if isinstance(error, BaseExceptionGroup):
        return [leaf for member in error.exceptions for leaf in leaves(member)]
    return [error]


def storable(text: str, limit: int) -> str:
    """Masks secrets, shortens text in the middle, and replaces what the cluster cannot store."""
    text = mask(text)
    if len(text) > limit:
        text = text[:limit // 2] + " [...] " + text[-(limit // 2 - 7):]
    return text.replace("\0", "\ufffd").encode(errors="replace").decode()


def message_of(error: BaseException) -> str:
    try:
        return str(error)
    except Exception:
        return "(its __str__ method failed)"


def describe(error: BaseException) -> dict[str, str]:
    """Returns the `type`, message (`error`) and `traceback` of an exception. The traceback includes the causes."""
    message = message_of(error)
    members = leaves(error)
    if members[0] is not error:
        message += ": " + "; ".join(f"{type(leaf).__name__}: {message_of(leaf)}" for leaf in members)
    frames = error.__traceback__
    while frames and frames.tb_next and frames.tb_frame.f_globals.get("__package__") == __package__:
        frames = frames.tb_next
    text = "".join(traceback.format_exception(type(error), error, frames))
    for leaf in members:
        if isinstance(leaf, StepError) and leaf.traceback:
            text = f"{leaf.traceback.rstrip()}\n\nThe above exception in {leaf.step} caused the following:\n\n{text}"
    return {
        "type": type(error).__name__,
        "error": storable(message, MESSAGE_CHARACTERS),
        "traceback": storable(text, TRACEBACK_CHARACTERS),
    }

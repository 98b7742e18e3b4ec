"""The exceptions of this package."""

from __future__ import annotations

from typing import Any


class Error(Exception):
    """Base class of the errors that the client raises."""


class APIError(Error):
    """A node refused a request. `code` is the API's stable error code, such as "not_found"."""

    def __init__(self, status: int, problem: dict[str, Any]) -> None:
        super().__init__(problem.get("detail") or f"HTTP status {status}")
        self.status = status
        self.code: str = problem.get("code", "unknown")
        self.problem = problem


class UnavailableError(Error):
    """No node served the request in time. A write may or may not have taken effect."""


class WorkflowError(Error):
    """A workflow finished without a result. `state` tells how, for example "failed" or "cancelled"."""

    def __init__(self, instance: int, state: str, message: str | None) -> None:
        super().__init__(f"workflow {instance} {state}" + (f": {message}" if message else ""))
        self.instance = instance
        self.state = state


class NonRetryableError(Exception):
    """Raise this in a worker's function to fail the call without further attempts."""

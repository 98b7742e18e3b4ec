"""Client and worker for clusterd, over its HTTP API."""

from .calls import Call, current_call
from .client import Client, Entry, File
from .errors import APIError, Error, NonRetryableError, UnavailableError, WorkflowError
from .lock import Lock
from .worker import Worker

__all__ = [
    "APIError",
    "Call",
    "Client",
    "Entry",
    "Error",
    "File",
    "Lock",
    "NonRetryableError",
    "UnavailableError",
    "Worker",
    "WorkflowError",
    "current_call",
]

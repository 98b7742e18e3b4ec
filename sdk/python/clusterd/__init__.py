"""Durable workflows as Python functions, and a client for clusterd's HTTP API."""

from .async_client import AsyncClient
from .calls import Call, current_call
from .client import Client, Entry, File
from .clients.groups import BulkResult
from .coding import Codec
from .context import Context
from .converters import register_converter
from .definitions import Schedule
from .directories import Directory
from .errors import (
    APIError, DefinitionWarning, Error, NondeterminismError, NonRetryableError, ReplayError, RequestError,
    RetryableError, StepError, UnavailableError, UnreadableValueError, WorkflowError,
)
from .handles import EventType, SignalType
from .lease import Lease
from .lock import Lock
from .middleware import ClientCall, Failure, Middleware
from .operations import Child, Pending
from .requests import Request
from .streams import Chunk, Stream
from .targets import Key, Signal, Start
from .watches import Changes, Leader
from .worker import Mismatch, Worker

__all__ = [
    "APIError",
    "AsyncClient",
    "BulkResult",
    "Call",
    "Changes",
    "Child",
    "Chunk",
    "Client",
    "ClientCall",
    "Codec",
    "Context",
    "DefinitionWarning",
    "Directory",
    "Entry",
    "Error",
    "EventType",
    "Failure",
    "File",
    "Key",
    "Leader",
    "Lease",
    "Lock",
    "Middleware",
    "Mismatch",
    "NonRetryableError",
    "NondeterminismError",
    "Pending",
    "Request",
    "ReplayError",
    "RequestError",
    "RetryableError",
    "Schedule",
    "Signal",
    "SignalType",
    "Start",
    "StepError",
    "Stream",
    "UnavailableError",
    "UnreadableValueError",
    "Worker",
    "WorkflowError",
    "current_call",
    "register_converter",
]

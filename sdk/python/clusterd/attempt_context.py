"""Gives an attempt its own copies of the objects that libraries keep for each thread.

An attempt runs in a copy of the program's context, so that it sees the values which the program set at its start. But
that copy is shallow, and some libraries change the objects in their context variables in place.
"""

from __future__ import annotations

import contextlib
import contextvars
import decimal
import sys

# Each of these opens a new connection for a thread that has none. Database connections are not in the context.
DJANGO_HANDLERS = (("django.core.cache", "caches"), ("django.tasks", "task_backends"))


def separate() -> None:
    """Changes the current context, which must belong to one attempt."""
    has_django_locals = False
    for variable, value in contextvars.copy_context().items():
        kind = type(value)  # `isinstance` would evaluate a lazy proxy.
        if issubclass(kind, decimal.Context):
            variable.set(value.copy())
        elif variable.name == "asgiref.local":
            has_django_locals = True
            if kind is dict:  # Before version 3.9, asgiref changes it in place.
                variable.set(value.copy())
        elif kind.__module__ == "sentry_sdk.scope" and hasattr(kind, "fork"):
            variable.set(value.fork())
        elif kind.__module__ == "sentry_sdk.hub" and "sentry_sdk.scope" in sys.modules:
            if not hasattr(sys.modules["sentry_sdk.scope"].Scope, "fork"):  # In version 1, a hub holds the scopes.
                variable.set(kind(value))
    if has_django_locals:
        _forget_django_connections()


def _forget_django_connections() -> None:
    for module, name in DJANGO_HANDLERS:
        if (handler := getattr(sys.modules.get(module), name, None)) is not None:
            for alias in vars(handler).get("settings", ()):  # A handler that was never used has not read them.
                with contextlib.suppress(AttributeError):
                    del handler[alias]

"""Gives an attempt its own copies of the objects that libraries keep for each thread.

An attempt runs in a copy of the program's context, so that it sees the values which the program set at its start. But
that copy is shallow, and some libraries change the objects in their context variables in place.
"""

import contextlib
import contextvars
import decimal
import functools
import sys

from .logs import Public, log
from .settings import copy_settings, have_same_settings, is_initial

# Each of these opens a new connection for a thread that has none. Database connections are not in the context.
DJANGO_HANDLERS = (("django.core.cache", "caches"), ("django.tasks", "task_backends"))

_shared: contextvars.ContextVar[tuple[decimal.Context, ...]] = contextvars.ContextVar("clusterd_decimals", default=())
_probe = contextvars.Context()
_probe.run(decimal.getcontext)
_current = next(iter(_probe), None)  # The variable of `decimal`. Python can be built to keep its context in the thread.
UNCHANGED = decimal.Context()  # In the variables of a run, it stands for the function's first decimal context.


def function_variables() -> contextvars.Context:
    """Returns the context variables that a run gets. The function may change its decimal context in place later."""
    variables = contextvars.copy_context()
    if _current and (decimals := variables.get(_current)):
        variables.run(_current.set, UNCHANGED if is_initial(decimals) else decimals.copy())
    return variables


def share_decimals() -> None:
    """Lets the attempts that start from the current context use its decimal context itself."""
    _shared.set((decimal.getcontext(),))


def shares_decimals() -> bool:
    return bool(_shared.get())


def keep_decimals_or_warn(initial: decimal.Context, step: str) -> None:
    """Most attempts have no decimal context, and `getcontext` would create one."""
    if (_current and _current.get(None) is None) or have_same_settings(decimal.getcontext(), initial):
        return
    if initial in _shared.get():  # The attempt has replaced it with `setcontext`.
        copy_settings(decimal.getcontext(), initial)
    else:
        with contextlib.suppress(ValueError):  # Logging raises it if the step has closed sys.stderr.
            _warn_once(step)


@functools.lru_cache(maxsize=256)
def _warn_once(step: str) -> None:
    advice = "" if shares_decimals() else ". To keep such changes, use Worker(share_decimal_context=True)"
    log.warning(
        "%s has changed its decimal context, which later attempts do not see. Set it before the worker runs, or use "
        "decimal.localcontext()%s", Public(step), Public(advice),
    )


def separate() -> decimal.Context:
    """Changes the current context, which must belong to one attempt. Returns the decimal settings that outlast it."""
    has_django_locals = False
    decimals = decimal.DefaultContext
    for variable, value in contextvars.copy_context().items():
        if variable.name.startswith("clusterd_"):
            continue
        kind = type(value)  # `isinstance` would evaluate a lazy proxy.
        if issubclass(kind, decimal.Context) and value in _shared.get():
            decimals = value
        elif issubclass(kind, decimal.Context):
            decimals = value.copy()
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
    return decimals


def _forget_django_connections() -> None:
    for module, name in DJANGO_HANDLERS:
        if (handler := getattr(sys.modules.get(module), name, None)) is not None:
            for alias in vars(handler).get("settings", ()):  # A handler that was never used has not read them.
                with contextlib.suppress(AttributeError):
                    del handler[alias]

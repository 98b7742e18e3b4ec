"""What a Django project has once: the setting CLUSTERD, its client, and the tasks and workflows of all its apps."""

import functools
import importlib
import os
import re
import sys
from collections import Counter
from typing import Any, Callable, Collection

import django
from django.apps import apps
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import setting_changed
from django.db import transaction
from django.utils.module_loading import autodiscover_modules, import_string

from .. import surroundings
from ..client import Client
from ..definitions import ATTRIBUTE, Definition
from ..errors import APIError
from ..logs import log
from ..processes.program import Program
from ..worker import Worker

DEFAULTS = {"CLIENT": {}, "WORKER": {}, "TASK": {}, "IMPORTS": (), "ON_COMMIT": True, "EAGER": False}
DEFAULT_QUEUE = "default"
VALID_NAME = re.compile(r"[A-Z]\w{0,127}", re.ASCII)

_declared: dict[str, tuple[Definition, str]] = {}  # With the queue of each.
modules: dict[str, None] = {}  # Those that define tasks, in the order of their import.


def setting(name: str) -> Any:
    given = getattr(settings, "CLUSTERD", {})
    for unknown in given.keys() - DEFAULTS.keys():
        raise ImproperlyConfigured(f"the setting CLUSTERD has no key {unknown!r}; its keys are {', '.join(DEFAULTS)}")
    return given.get(name, DEFAULTS[name])


@functools.cache
def arguments_of(name: str) -> dict[str, Any]:
    """For CLIENT and WORKER. Middleware may be the path of a class, because settings cannot import models."""
    middleware = setting(name).get("middleware", ())
    return {**setting(name), "middleware": [import_string(m)() if isinstance(m, str) else m for m in middleware]}


@functools.cache
def _client(in_test: bool) -> Client:
    test_node: dict[str, Any] = {"urls": None, "data_dir": None} if in_test else {}
    return Client(**arguments_of("CLIENT") | test_node)


def get_client() -> Client:
    """Returns the project's client. It uses a test's Simulation or Node even if the settings have an address."""
    if setting("EAGER") and surroundings.current() is None:
        raise ImproperlyConfigured("EAGER has no cluster; call get_client inside `with Simulation(eager=True)`")
    return _client(surroundings.current() is not None)


@functools.cache
def discover() -> None:
    autodiscover_modules("tasks", "workflows")
    for module in setting("IMPORTS"):
        importlib.import_module(module)


def _forget(setting: str, **_: Any) -> None:
    if setting in ("CLUSTERD", "INSTALLED_APPS"):
        arguments_of.cache_clear()
        _client.cache_clear()
        discover.cache_clear()


setting_changed.connect(_forget)


def get_worker(queues: Collection[str] = (), processes: int | None = None) -> Worker:
    """Returns a new Worker with the tasks and workflows of all apps, or only with those in `queues`.

    `processes` overrides that of the setting WORKER.
    """
    discover()
    for unknown in set(queues) - {queue for _, queue in _declared.values()}:
        raise ImproperlyConfigured(f"no task has the queue {unknown!r}")
    client = _client(surroundings.current() is not None)
    if os.environ.get("CLUSTERD_BUILD"):  # Only the token from its node lets a deployed worker serve its job.
        given = arguments_of("CLIENT")
        client = Client(**{name: given[name] for name in given.keys() - {"urls", "token", "data_dir", "namespace"}})
    worker = Worker(client, **{**arguments_of("WORKER"), **({} if processes is None else {"processes": processes})})
    imported = [name for name in (getattr(settings, "ROOT_URLCONF", ""), *modules) if name in sys.modules]
    worker._loader = functools.partial(_load_in_child, imported)
    for name, (definition, queue) in _declared.items():
        if queue in queues or not queues:
            definition.middleware, worker.definitions[name] = worker._middleware, definition
    return worker


def _load_in_child(imported: list[str]) -> Program:
    if not apps.ready:
        django.setup()
    for module in imported:
        importlib.import_module(module)
    worker = get_worker()
    return worker.definitions, worker._connect()


def unknown_names(client: Client) -> Counter[str]:
    """Counts the unfinished instances of the tasks and workflows that the project lacks."""
    discover()
    known = {*_declared, "ClusterdNotice"}  # The cluster has that one itself.
    unfinished = (row for state in ("running", "paused") for row in client.instances(state=state))
    return Counter(row["process"] for row in unfinished if row["process"] not in known)


def name_of(function: Callable[..., Any], given: str | None) -> str:
    """`shop.tasks.send_mail` becomes `Shop_Tasks_SendMail`. A valid name stays as it is."""
    name = given or f"{function.__module__}.{function.__name__}"
    if not VALID_NAME.fullmatch(name):
        name = "_".join(re.sub(r"(?:^|[-_: ])(.)", lambda found: found[1].upper(), part) for part in name.split("."))
    if not VALID_NAME.fullmatch(name):
        raise ValueError(f'{name!r} is not a valid name; give {function.__name__} one such as name="SendMail"')
    return name


def declare(definition: Definition, queue: str) -> None:
    if definition.name in _declared:
        raise ValueError(f"two tasks or workflows are named {definition.name}; give one of them another `name`")
    _declared[definition.name] = definition, queue


def workflow(function: Any = None, /, *, name: str | None = None, **options: Any) -> Any:
    """A decorator like `Worker.workflow`, which names the function like a task."""
    if function is None:
        return functools.partial(workflow, name=name, **options)
    Worker().workflow(name_of(function, name), **options)(function)
    declare(getattr(function, ATTRIBUTE), DEFAULT_QUEUE)
    return function


def _raise_refusal_last(action: Callable[[], object]) -> None:
    """Django drops the remaining callbacks of a transaction if one raises, so the error goes behind them."""
    try:
        action()
    except APIError as error:
        log.exception("a task has not been started, because it was refused after the commit")
        # Django has taken the list from the connection by now. A test's captureOnCommitCallbacks has none.
        remaining = sys._getframe(1).f_locals.get("current_run_on_commit")
        if not remaining:
            raise
        remaining.append((set(), functools.partial(_raise, error), False)[:len(remaining[0])])


def _raise(error: Exception) -> None:
    raise error


def after_commit(action: Callable[[], object], on_commit: bool | None = None, using: str | None = None) -> None:
    """Outside a transaction, `transaction.on_commit` would connect to the database for nothing."""
    if (setting("ON_COMMIT") if on_commit is None else on_commit) and transaction.get_connection(using).in_atomic_block:
        transaction.on_commit(functools.partial(_raise_refusal_last, action), using)
    else:
        action()

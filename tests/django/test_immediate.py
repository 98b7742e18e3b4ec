"""Runs tasks under Django's ImmediateBackend and under ours, and compares attempts, signals and outcomes.

Django has no backend that delays or retries. This needs Django 6, and a process of its own.
"""

import asyncio
import datetime
import decimal
import uuid

import django
import pytest
from clusterd.django import get_worker
from clusterd.testing import Node
from django.conf import settings
from django.tasks import signals, task
from support import until

settings.configure(INSTALLED_APPS=["clusterd.django"], TASKS={
    "default": {"BACKEND": "clusterd.django.backend.Backend"},
    "django": {"BACKEND": "django.tasks.backends.immediate.ImmediateBackend"},
})
django.setup()
seen = []


class Refusal(Exception):
    pass


VALUES = [
    None, True, 1.5, 2 ** 70, "é\0", b"text", b"\xff", (1, (2,)), {1: 2}, {"$python": 1}, {"a": [{}]}, {1}, range(2),
    decimal.Decimal(1), uuid.UUID(int=1), datetime.date(2026, 1, 2),
]
ERRORS = [ValueError, Refusal, SystemExit, StopIteration, TimeoutError, asyncio.CancelledError, BaseException]


@task
def takes(value, *rest, named=None):
    return repr([value, rest, named])


@task
def returns(index):
    return VALUES[index]


@task
def raises(index):
    raise ERRORS[index]("no")


@task
async def divides(divisor):
    return 1 / divisor


@task(takes_context=True, priority=5)
def describes(context):
    result = context.task_result
    return [context.attempt, str(result.status), result.task.priority, result.task.name, result.is_finished]


def note(signal, task_result, **_):
    seen.append("started" if signal is signals.task_started else task_result.status)


@pytest.fixture(scope="module", autouse=True)
def node():
    signals.task_started.connect(note)
    signals.task_finished.connect(note)
    with Node() as node:
        node.serve(get_worker())
        yield


def outcome(function, args, kwargs):
    seen.clear()
    try:
        result = function.enqueue(*args, **kwargs)
    except Exception as error:
        return type(error)
    until(lambda: result.is_finished or result.refresh())
    value = [each.exception_class for each in result.errors] or result.return_value
    return result.status, result.attempts, result.args, result.kwargs, value, seen.copy()


@pytest.mark.parametrize("function, args, kwargs", [
    *[(takes, [value], {}) for value in VALUES], *[(returns, [index], {}) for index in range(len(VALUES))],
    *[(raises, [index], {}) for index in range(len(ERRORS))], (takes, [1, 2], {"named": 3}), (takes, [], {}),
    (takes, [1], {"other": 2}), (divides, [2], {}), (divides, [0], {}), (describes, [], {}),
    (describes.using(priority=-3), [], {}),
])
def test_the_outcome_is_that_of_djangos_backend(function, args, kwargs):
    assert outcome(function, args, kwargs) == outcome(function.using(backend="django"), args, kwargs)

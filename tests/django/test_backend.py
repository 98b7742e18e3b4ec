"""The backend for django.tasks, with a real node. It needs Django 6, and a process of its own."""

import asyncio
import datetime
import threading

import django
import pytest
from clusterd.django import get_client, get_worker
from clusterd.encryption import Encryption
from clusterd.testing import Node, Simulation
from django.conf import settings
from django.db import transaction
from django.tasks import TaskResultStatus, default_task_backend, signals, task
from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist, TaskResultMismatch
from django.test import override_settings
from django.utils import timezone
from support import until

CODEC = Encryption(b"k" * 32)
settings.configure(
    INSTALLED_APPS=["clusterd.django"], CLUSTERD={"CLIENT": {"codec": CODEC}, "WORKER": {"concurrency": 1}},
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    TASKS={
        name: {"BACKEND": "clusterd.django.backend.Backend", "QUEUES": ["default", "mail"], "OPTIONS": options}
        for name, options in [("default", {}), ("same", {}), ("long", {"time_limit": 7200})]
    },
)
django.setup()
seen, gate = [], threading.Event()


class Refusal(Exception):
    pass


@task
def add(*numbers, scale=1):
    seen.append(numbers)
    return sum(numbers) * scale


@task(queue_name="mail", takes_context=True, priority=7)
async def describe(context, text):
    return [text, context.attempt, context.task_result.id, context.task_result.task.priority]


@task
def refuse():
    seen.append("refuse")
    raise Refusal("no")


@task
def block():
    gate.wait()


@task
def unsendable():
    return object()


@pytest.fixture(scope="module", autouse=True)
def node():
    with Node(codec=CODEC) as node:
        node.serve(get_worker())
        yield node


@pytest.fixture(autouse=True)
def clear():
    seen.clear()


def finished(result):
    until(lambda: result.refresh() or result.is_finished)
    return result


def test_a_result_is_found_by_its_id():
    result = add.enqueue(1, 2, scale=10)
    assert result.status == TaskResultStatus.READY and result.enqueued_at and len(result.id) < 64
    assert finished(result).return_value == 30
    found = default_task_backend.get_result(result.id)
    assert (found.task, found.args, found.kwargs, found.attempts) == (add, [1, 2], {"scale": 10}, 1)
    assert found.enqueued_at <= found.started_at <= found.finished_at
    with pytest.raises(TaskResultMismatch):
        refuse.get_result(result.id)
    for unknown in "", "1", result.id + "0":
        with pytest.raises(TaskResultDoesNotExist):
            add.get_result(unknown)


def test_large_values():
    text = "x" * (2 << 20)
    result = finished(describe.enqueue(text))
    assert result.return_value[0] == describe.get_result(result.id).args[0] == text


def test_async_with_a_context():
    result = finished(asyncio.run(describe.using(priority=9).aenqueue("a")))
    assert asyncio.run(describe.aget_result(result.id)).return_value == ["a", 1, result.id, 9]


def test_an_exception_is_final_and_has_its_class():
    [error] = finished(refuse.enqueue()).errors
    assert error.exception_class is Refusal and 'raise Refusal("no")' in error.traceback
    assert seen == ["refuse"]
    assert finished(unsendable.enqueue()).errors[0].exception_class is TypeError


def test_priorities_and_the_state_running():
    blocking = block.enqueue()
    try:
        until(lambda: blocking.refresh() or blocking.status == TaskResultStatus.RUNNING)
        results = [add.using(priority=priority).enqueue(priority) for priority in (-100, 0, 100)]
    finally:
        gate.set()
    list(map(finished, results))
    assert seen == [(100,), (0,), (-100,)]


def test_run_after():
    at = timezone.now().replace(microsecond=0) + datetime.timedelta(seconds=2)
    result = finished(add.using(run_after=at).enqueue())
    assert result.started_at >= at == add.get_result(result.id).task.run_after


def test_a_cancelled_task_has_failed():
    result = add.using(run_after=timezone.now() + datetime.timedelta(days=1)).enqueue()
    [row] = get_client().instances(state="running")
    get_client().cancel(row["id"])
    assert finished(result).errors[0].exception_class.__name__ == "WorkflowError"


def test_queues():
    assert list(get_worker(["mail"]).definitions) == ["TestBackend_Describe"]
    with pytest.raises(InvalidTask):
        add.using(queue_name="other")


@pytest.mark.parametrize("chosen, end", [(add, "SUCCESSFUL"), (refuse, "FAILED")])
def test_signals(chosen, end):
    sent = {}

    def note(signal, sender, task_result, **_):
        sent[signal] = (sender.__name__, task_result.id, task_result.status)

    for signal in (expected := [signals.task_enqueued, signals.task_started, signals.task_finished]):
        signal.connect(note)
    with transaction.atomic():
        result = chosen.enqueue()
        assert not sent
    finished(result)
    assert [sent[each] for each in expected] == [("Backend", result.id, each) for each in ("READY", "RUNNING", end)]


def test_without_a_cluster():
    with Simulation(eager=True):
        assert finished(add.enqueue(1, 2)).return_value == 3
        assert finished(refuse.enqueue()).errors[0].exception_class is Refusal
    with override_settings(CLUSTERD={"EAGER": True}):
        assert add.using(run_after=timezone.now()).enqueue(4).return_value == 4


def test_another_backend_warns_if_its_options_differ(caplog):
    for name in "same", "long":
        add.using(backend=name).enqueue(1)
        assert ("keeps the OPTIONS of the backend 'default'" in caplog.text) == (name == "long")

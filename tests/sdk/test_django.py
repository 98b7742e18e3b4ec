"""clusterd.django with SQLite and a real node. `tools/check django` repeats this with newer versions of Django."""

import contextlib
import dataclasses
import datetime
import decimal
import functools
import io
import sys
import uuid
from pathlib import Path

import clusterd
import pytest
from clusterd.testing import Node, Simulation

django = pytest.importorskip("django", reason="run tools/bootstrap --python")
from clusterd.django import MaxRetriesExceededError, Retry, Task, get_client, get_worker, task, workflow  # noqa: E402
from django.conf import settings  # noqa: E402
from django.core.exceptions import ImproperlyConfigured  # noqa: E402
from django.core.management import CommandError, call_command  # noqa: E402
from django.db import transaction  # noqa: E402
from django.test import override_settings  # noqa: E402

sys.path.insert(0, str(Path(__file__).parents[2] / "examples/django"))
settings.configure(
    INSTALLED_APPS=["clusterd.django", "shop", "blog"], USE_TZ=True, DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
)
django.setup()
seen = []


@dataclasses.dataclass
class Point:
    x: decimal.Decimal


def with_user(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        return function("ann", *args, **kwargs)

    return wrapper


class Wrapping(Task):
    def __call__(self, *args, **kwargs):
        return ["wrapped", *args, super().__call__(*args, **kwargs)]


class Noting(clusterd.Middleware):
    def step(self, call):
        seen.append(call.process)
        return contextlib.nullcontext()


@task
def note(*args, **kwargs):
    seen.append((args, kwargs))


@task
def loose(id: int, user: "Missing" = object(), *, flag=False) -> int:  # noqa: F821
    return repr([id, flag])


@task
@with_user
def injected(user, count):
    return f"{user} {count}"


@task(base=Wrapping, name="my.double-it", queue="slow", rate_limit="100/m", max_retries=None, expires=600)
def double(n):
    return 2 * n


@task(bind=True)
async def own_id(self):
    return self.request.id


@task(autoretry_for=(KeyError,), retry_kwargs={"max_retries": 2}, retry_backoff=0.01)
def fail(name):
    seen.append(name)
    raise {"key": KeyError, "value": ValueError}[name]("no")


@task(bind=True, autoretry_for=(OSError,), max_retries=5)
def again(self, with_error):
    seen.append(self.request.retries)
    raise self.retry(exc=OSError("down") if with_error else None, countdown=0, max_retries=2)


@task(autoretry_for=(KeyError,), max_retries=2)
def slow_retries():
    raise KeyError


@task
def unsendable():
    return object()


@task
def total():
    return {"sum": decimal.Decimal("1.5"), "days": (datetime.date(2026, 1, 2),)}


@workflow
async def doubled(ctx) -> str:
    return str(2 * (await ctx.call(total))["sum"])


@task(bind=True, max_retries=1)
def gives_up(self):
    try:
        self.retry(countdown=0.01)
    except self.MaxRetriesExceededError:
        return self.request.retries


@task(ignore_result=True)
def ignored():
    return object()


@task
def outer():
    note.apply_async(["inner"], countdown=60)
    seen.append("outer")


@task(schedule="0 3 1 1 *")
def yearly(depth=3):
    return depth


@workflow
async def chain(ctx, n: int) -> str:
    return await ctx.call(loose, await ctx.call(injected, n))


@pytest.fixture(scope="module")
def node():
    with Node() as node:
        node.serve(get_worker())
        yield node


@pytest.fixture(params=["node", "simulation", "eager"])
def anywhere(request):
    if request.param == "node":
        yield request.getfixturevalue("node")
    else:
        with Simulation() if request.param == "simulation" else override_settings(CLUSTERD={"EAGER": True}):
            yield


@pytest.fixture(autouse=True)
def clear():
    seen.clear()


def manage(*arguments):
    call_command("clusterd", *arguments, stdout=(output := io.StringIO()))
    return output.getvalue().splitlines()


def failure_of(result):
    with pytest.raises(clusterd.WorkflowError) as caught:
        result.get()
    return caught.value


def test_arguments_keep_their_types(anywhere):
    values = (
        uuid.uuid4(), decimal.Decimal("1.10"), datetime.datetime.now(datetime.timezone.utc), datetime.date.today(),
        b"\0", {1: (2, {3})}, Point(decimal.Decimal(1)), {"$python": 1}, {"$clusterd": 1},
    )
    note.delay(*values, args=1, self=2, id=values[0]).get()
    assert seen == [(values, {"args": 1, "self": 2, "id": values[0]})]


def test_signatures_of_all_kinds(anywhere):
    assert loose.delay("7").get() == "['7', False]"
    assert loose.apply_async(kwargs={"id": None, "flag": True}).get() == "[None, True]"
    assert injected.delay(3).get() == injected(3) == "ann 3"
    assert double.delay(4).get() == ["wrapped", 4, 8]
    result = own_id.delay()
    assert result.get() == result.id == str(uuid.UUID(result.id))


def test_only_the_listed_exceptions_are_retried(anywhere):
    assert failure_of(fail.delay("key")).type == "KeyError"
    error = failure_of(fail.delay("value"))
    assert (error.type, error.message) == ("ValueError", "no")
    assert seen == ["key", "key", "key", "value"]


def test_retry_ends_with_its_exception(anywhere):
    assert failure_of(again.delay(True)).type == "OSError"
    assert failure_of(again.delay(False)).type == MaxRetriesExceededError.__name__
    assert seen == [0, 1, 2] * 2
    with pytest.raises(OSError):
        again(True)
    with pytest.raises(Retry):
        again(False)


def test_a_base_class_gives_its_retry_options_and_the_others_warn(caplog):
    class Patient(Task):
        autoretry_for, max_retries, default_retry_delay, time_limit = (KeyError,), 5, 7, 1

    patient = task(base=Patient, name="Patient", max_retries=2)(lambda: {}[0])
    patient.max_retries = 9
    assert "time_limit has no effect" in caplog.text and "assigning max_retries has no effect" in caplog.text
    with Simulation() as test:
        failure_of(patient.delay())
        assert test.elapsed.total_seconds() == 14


def test_a_caught_retry_retries_and_does_not_show_the_attributes_of_its_cause():
    class Refusal(Exception):
        def __repr__(self):
            return "Refusal(headers='secret')"

    @task(bind=True, max_retries=1)
    def catches(self):
        try:
            self.retry(exc=Refusal("busy"))
        except Exception as error:
            seen.append(str(error))

    with Simulation():
        catches.delay().get()
    assert seen == ["Refusal: busy", "busy"]


def test_a_task_has_celerys_exceptions(anywhere):
    assert gives_up.delay().get() == 1


def test_results_keep_their_types(anywhere):
    assert total.delay().get() == total()


def test_a_result_without_a_json_form(anywhere):
    assert "has no JSON form" in str(failure_of(unsendable.delay()))
    assert ignored.delay().get() is None


def test_times():
    with Simulation() as test:
        failure_of(slow_retries.delay())
        assert test.elapsed.total_seconds() == 360
        note.apply_async(countdown=40).get()
        note.apply_async(eta=test.now + datetime.timedelta(seconds=100)).get()
        assert test.elapsed.total_seconds() == 500


def test_a_start_waits_for_the_commit_with_a_copy_of_its_arguments():
    with Simulation(eager=True):
        for name in "rolled back", "committed":
            with transaction.atomic():
                note.delay(names := [name])
                names.clear()
                transaction.set_rollback(name == "rolled back")
                assert seen == []
        assert seen == [((["committed"],), {})]
        with transaction.atomic():
            note.apply_async(on_commit=False)
            with override_settings(CLUSTERD={"ON_COMMIT": False}):
                note.delay()
            assert len(seen) == 3


def test_eager_waits_for_nothing_and_has_the_middleware():
    eager = {"EAGER": True, "WORKER": {"middleware": [f"{__name__}.Noting"]}}
    with override_settings(CLUSTERD=eager), transaction.atomic():
        outer.delay()
        assert seen == [outer.cluster_name, note.cluster_name, (("inner",), {}), "outer"]


def test_eager_never_reaches_the_cluster(node):
    with override_settings(CLUSTERD={"EAGER": True}), pytest.MonkeyPatch.context() as patch:
        patch.setattr(clusterd.surroundings, "_entered", [])
        with pytest.raises(ImproperlyConfigured, match="Simulation"):
            get_client()
        assert manage("list")
        with Simulation():
            assert get_client().run(chain, 2)


def test_a_task_keeps_the_name_that_celery_gave_it():
    assert (double.name, double.cluster_name, note.name) == ("my.double-it", "My_DoubleIt", f"{__name__}.note")


def test_a_refused_start_raises_after_the_later_ones(caplog):
    with Simulation(eager=True), pytest.raises(clusterd.APIError), transaction.atomic():
        note.apply_async([1], task_id="same")
        note.apply_async([2], task_id="same")
        note.delay(3)
        transaction.on_commit(lambda: note(4))
    assert [args for args, _ in seen] == [(1,), (3,), (4,)] and "refused after the commit" in caplog.text


def test_a_test_does_not_use_the_address_in_the_settings(node):
    with override_settings(CLUSTERD={"CLIENT": {"data_dir": node.directory}}), Simulation() as test:
        note.delay()
        assert len(test.instances) == 1


def test_clients_workflows_and_schedules_take_these_tasks(node):
    client = get_client()
    assert client.run(chain, 2) == "['ann 2', False]"
    assert (client.run(total), client.run(doubled)) == (total(), "3.0")
    assert client.run(loose, uuid.UUID(int=0)) == repr([uuid.UUID(int=0), False])
    assert client.run(loose.cluster_name, {"id": 1}) == "[1, False]"
    name = yearly.cluster_name
    client.transport.write("POST", f"/v1/jobs/{name}.schedule/dispatch", b"{}")
    assert client.wait(next(each for _ in range(10_000) for each in client.instances(workflow=name))["id"]) == 3
    result = note.apply_async(task_id="mine", priority=5, labels={"a": "b"}, countdown=3600)
    row = client.instance(note.AsyncResult("mine").key)
    assert (row["priority"], row["labels"], row["phase"]) == (5, {"a": "b"}, "delayed")
    client.cancel(result.key)


def test_the_command(node):
    assert {"task Blog_Tasks_Notify", "task Shop_Tasks_Notify", "workflow TestDjango_Chain"} <= set(manage("list"))
    assert manage("list", "--queue", "slow") == ["task My_DoubleIt"]
    assert "task Shop_Tasks_Notify@1 (unchanged)" in manage("register")
    assert manage("check") == ["every unfinished instance can continue with this code"]
    instance = node.client.start(loose.cluster_name, {"renamed": 1}, delay=3600)
    with pytest.raises(CommandError, match=f"{loose.cluster_name} {instance}: the task does not accept"):
        manage("check")
    node.client.cancel(instance)
    gone = clusterd.Worker(node.client)
    gone.task("Gone")(lambda: None)
    gone.register()
    instance = node.client.start("Gone")
    with pytest.raises(CommandError, match=r"^Gone has unfinished instances \(1\)"):
        manage("check")
    assert manage("check", "--ignore", "Go*") == ["every unfinished instance can continue with this code"]
    node.client.cancel(instance)
    with pytest.raises(CommandError, match="no task has the queue 'typo'"):
        manage("worker", "--queue", "typo")


@pytest.mark.parametrize("limit, rate", [
    ("60/m", "1/1000ms"), ("0.5/s", "1/2000ms"), (4, "1/250ms"), ("7/h", "1/514286ms"), ("250/s", "25/100ms"),
    ("0/s", None), (None, None), ("100/15m", "100/15m"),
])
def test_a_rate_limit_spaces_the_starts(limit, rate):
    limited = task(name=f"Limited{uuid.uuid4().hex}", rate_limit=limit)(lambda: None)
    assert limited.__clusterd__.settings.get("rate") == rate


def test_the_queue_of_a_start_warns(caplog):
    with Simulation():
        double.apply_async([1], queue="slow")
        assert not caplog.text
        double.apply_async([1], queue="fast")
    assert "the queue 'fast' of a start has no effect" in caplog.text


@pytest.mark.parametrize("mistake, message", [
    (lambda: loose.delay(), "missing a required argument"),
    (lambda: loose.delay(object()), "the argument id.*has no JSON form"),
    (lambda: note.apply_async(link=1), "link"),
    (lambda: note.apply_async(countdown=1, eta=datetime.datetime.now()), "either"),
    (lambda: note.apply_async(eta=datetime.datetime.now()), "time zone"),
    (lambda: task(soft_time_limit=1)(manage), "soft_time_limit is not supported"),
    (lambda: task(acks_late=False)(manage), "acks_late"),
    (lambda: task(base=type("Base", (Task,), {"on_failure": print}))(manage), "on_failure is not supported"),
    (lambda: task(schedule="* * * * *")(failure_of), "missing a required argument"),
    (lambda: task(name=note.cluster_name)(manage), "two tasks"),
    (lambda: task(name="1")(manage), "not a valid name"),
])
def test_mistakes_are_refused_before_the_commit(mistake, message):
    with Simulation(), transaction.atomic(), pytest.raises((TypeError, ValueError), match=message):
        mistake()


def test_an_unknown_setting_is_refused():
    with override_settings(CLUSTERD={"EAGRE": True}), pytest.raises(ImproperlyConfigured, match="EAGRE"):
        get_worker()

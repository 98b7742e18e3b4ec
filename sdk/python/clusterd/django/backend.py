"""A backend for `django.tasks` of Django 6. Each of its tasks becomes a Task of this package."""

import dataclasses
import datetime
import hashlib
import socket
import traceback
import uuid
from typing import Any

from django.conf import settings
from django.tasks import TaskContext, TaskResult, TaskResultStatus, signals
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.backends.immediate import ImmediateBackend
from django.tasks.base import TaskError
from django.tasks.exceptions import TaskResultDoesNotExist
from django.utils import timezone
from django.utils.json import normalize_json

from ..calls import current_call
from ..errors import APIError, is_absent
from ..logs import warn
from ..sending import unpack_exact
from .project import after_commit, discover, get_client, modules, name_of, setting
from .tasks import Task, final, task

PREFIX = 16  # An id begins with this many digits of a hash of its task's name, which may be too long for an id.

_known: dict[str, tuple[Any, Task, Backend]] = {}  # Django's task, ours and the backend that made it, by that prefix.


def _prefix(original: Any) -> str:
    return hashlib.sha256(original.module_path.encode()).hexdigest()[:PREFIX]


def _time(ms: int | None) -> datetime.datetime | None:
    zone = datetime.timezone.utc if settings.USE_TZ else None
    return None if ms is None else datetime.datetime.fromtimestamp(ms / 1000, zone)


def _result(id: str, args: Any, kwargs: Any, using: Any, **members: Any) -> Any:
    empty = dict.fromkeys(["enqueued_at", "started_at", "last_attempted_at", "finished_at"])
    return TaskResult(
        task=_known[id[:PREFIX]][0].using(**using), id=id, args=args, kwargs=kwargs, backend=using["backend"],
        **{"status": TaskResultStatus.READY, "errors": [], "worker_ids": [], **empty, **members},
    )


def _set(result: Any, **members: Any) -> None:
    for name, value in members.items():
        object.__setattr__(result, name, value)  # It is frozen.


def _run(self: Task, args: Any, kwargs: Any, using: Any) -> Any:
    call, now = current_call(), timezone.now()
    result = _result(
        self.request.id, args, kwargs, using, status=TaskResultStatus.RUNNING, started_at=now, last_attempted_at=now,
        enqueued_at=_time(call._assignment.get("started_ms")), worker_ids=[socket.gethostname()] * call.attempt,
    )
    sender, context = type(result.task.get_backend()), [TaskContext(task_result=result)] * result.task.takes_context
    signals.task_started.send(sender, task_result=result)
    try:
        value = normalize_json(result.task.call(*context, *args, **kwargs))
    except KeyboardInterrupt:
        raise
    except BaseException as error:
        path = f"{type(error).__module__}.{type(error).__qualname__}"
        result.errors.append(TaskError(exception_class_path=path, traceback=traceback.format_exc()))
        _set(result, status=TaskResultStatus.FAILED, finished_at=timezone.now())
        signals.task_finished.send(sender, task_result=result)
        raise final(error, {"class": path}) from error
    _set(result, status=TaskResultStatus.SUCCESSFUL, finished_at=timezone.now(), _return_value=value)
    signals.task_finished.send(sender, task_result=result)
    return value


class Backend(BaseTaskBackend):
    """Its OPTIONS are those of `clusterd.django.task`, for all of its tasks."""

    supports_defer = supports_async_task = supports_get_result = supports_priority = True

    def validate_task(self, original: Any) -> None:
        """Django calls this for each task that is defined, which is how the worker finds them."""
        super().validate_task(original)
        if _prefix(original) not in _known:
            name, queue = name_of(original.func, None), original.queue_name
            modules[original.func.__module__] = None
            ours = task(_run, name=name, bind=True, queue=queue, autoretry_for=(), **self.options)
            _known[_prefix(original)] = original, ours, self

    def enqueue(self, task: Any, args: Any, kwargs: Any) -> Any:
        self.validate_task(task)
        if (first := _known[_prefix(task)][2]).options != self.options:
            warn(
                f"{task.module_path} keeps the OPTIONS of the backend {first.alias!r}; to apply those of "
                f"{self.alias!r}, name that backend in its decorator"
            )
        if setting("EAGER"):
            immediate = ImmediateBackend(self.alias, {"QUEUES": self.queues})
            return immediate.enqueue(dataclasses.replace(task, run_after=None), args, kwargs)
        using = {name: getattr(task, name) for name in ("priority", "queue_name", "run_after", "backend")}
        result = _result(_prefix(task) + uuid.uuid4().hex, args, kwargs, using)
        at = task.run_after and (task.run_after if timezone.is_aware(task.run_after) else task.run_after.astimezone())
        _known[_prefix(task)][1].apply_async(
            (result.args, result.kwargs, using), task_id=result.id, eta=at, queue=task.queue_name,
            priority=int(task.priority),
        )

        def announce() -> None:
            _set(result, enqueued_at=timezone.now())
            signals.task_enqueued.send(type(self), task_result=result)

        after_commit(announce)
        return result

    def get_result(self, result_id: str) -> Any:
        if setting("EAGER"):
            raise NotImplementedError("with EAGER, no result is stored; use the one that enqueue has returned")
        discover()
        client, result_id = get_client(), str(result_id)
        if result_id[:PREFIX] not in _known:
            raise TaskResultDoesNotExist(result_id)
        try:
            row = client._coder.open(client._row(_known[result_id[:PREFIX]][1].AsyncResult(result_id).key))
        except APIError as error:
            raise TaskResultDoesNotExist(result_id) if is_absent(error) else error from None
        call: Any = {} if client.transport.is_simulated else next(client.calls(row["id"]), {})
        arguments = {name: unpack_exact(data, {}) for name, data in row["args"].items()}
        started = _time(call.get("started_ms"))
        result = _result(
            result_id, arguments["args"], arguments["kwargs"], arguments["using"], started_at=started,
            last_attempted_at=started, enqueued_at=_time(row.get("started_ms")),
            finished_at=_time(row.get("finished_ms")), worker_ids=[call.get("node") or ""] * call.get("attempts", 0),
        )
        if row["state"] == "completed":
            _set(result, status=TaskResultStatus.SUCCESSFUL, _return_value=unpack_exact(row["result"], {}))
        elif row["state"] not in ("running", "paused"):
            path = ((row["failure"] or {}).get("details") or {}).get("class", "clusterd.WorkflowError")
            text = (row["failure"] or {}).get("traceback") or row["error"] or row["state"]
            result.errors.append(TaskError(exception_class_path=path, traceback=text))
            _set(result, status=TaskResultStatus.FAILED)
        elif call.get("state") == "running":
            _set(result, status=TaskResultStatus.RUNNING)
        return result

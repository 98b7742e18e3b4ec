"""What the files in celery_tasks import. SYSTEM is "celery", "clusterd" or "simulation"; EVENTS is a directory.

`serve` is the worker. `report` starts every task, and prints its attempts, delays and outcome as JSON.
"""

import datetime
import importlib
import json
import os
import time
from pathlib import Path

from support import until

__all__ = ["Retry", "Task", "attempt", "task"]
SYSTEM, EVENTS = os.environ["SYSTEM"], Path(os.environ["EVENTS"])
MODULES = [f"celery_tasks.{path.stem}" for path in sorted(Path(__file__).with_name("celery_tasks").glob("*.py"))]
clock = time.time


def note(module, kind, value):
    with open(EVENTS / f"{module}.{kind}", "a") as file:
        file.write(f"{value}\n")


def noted(module, kind):
    path = EVENTS / f"{module}.{kind}"
    return [float(line) for line in path.read_text().split()] if path.exists() else []


def attempt(module):
    """Returns the number of this attempt."""
    note(module, "began", clock())
    return len(noted(module, "began"))


if SYSTEM == "celery":
    from celery import Celery, Task, signals
    from celery.exceptions import Retry

    app = Celery(broker=os.environ["REDIS"], backend=os.environ["REDIS"], include=MODULES)
    task = app.task

    @signals.before_task_publish.connect
    def sent(sender, headers, **_):
        delay = datetime.datetime.fromisoformat(headers["eta"]).timestamp() - time.time() if headers["eta"] else 0
        note(app.tasks[sender].__module__, "sent", delay)

    @signals.task_postrun.connect
    def ended(sender, **_):
        note(sender.__module__, "ended", 0)
else:
    import django
    from clusterd.django import Retry, Task, task
    from clusterd.testing import Simulation
    from django.conf import settings
    from django.core.management import call_command

    settings.configure(INSTALLED_APPS=["clusterd.django"], CLUSTERD={"IMPORTS": MODULES})
    django.setup()


def serve():
    if SYSTEM == "celery":  # With one process, the results of a task's attempts are stored in their order.
        app.worker_main(["worker", "--concurrency=1", "--loglevel=CRITICAL", "--without-mingle"])
    else:
        call_command("clusterd", "worker", "--processes", "2")


def start(name):
    module = importlib.import_module(name)
    return clock(), module.run.apply_async(**getattr(module, "START", {}))


def finish(name, started, result):
    if SYSTEM == "celery":  # After a retry that was caught, a result is stored although another attempt follows.
        until(lambda: len(noted(name, "ended")) == len(noted(name, "sent")), 300)
    try:
        stored = app.backend.get_task_meta(result.id, cache=False)["result"] if SYSTEM == "celery" else result.get(300)
    except Exception as error:
        stored = error
    outcome = {"error": getattr(stored, "type", type(stored).__name__)} if isinstance(stored, Exception) else stored
    times = [started, *noted(name, "began")]
    gaps = [later - earlier for earlier, later in zip(times, times[1:])]
    return {"outcome": outcome, "gaps": gaps, "asked": noted(name, "sent")}


def simulate(name):
    global clock
    with Simulation() as test:
        def clock():
            return test.elapsed.total_seconds()

        return finish(name, *start(name))


def report():
    if SYSTEM == "simulation":
        print(json.dumps({name: simulate(name) for name in MODULES}))
    else:
        started = {name: start(name) for name in MODULES}
        print(json.dumps({name: finish(name, *started[name]) for name in MODULES}))

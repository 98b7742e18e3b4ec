"""A module of tasks that test_project.py adds to the example."""

import ctypes
import os
import time
from pathlib import Path

from clusterd.django import task
from shop.models import Order

leaked = []


@task
def crash():
    ctypes.string_at(0)


@task(time_limit=1, max_retries=0)
def hang():
    time.sleep(10_000)


@task
def leak():
    leaked.append(b"x" * (100 << 20))
    return os.getpid()


@task(max_retries=0)
def count():
    return Order.objects.count()


@task(time_limit=120)
def meet(directory, number, total):
    """Ends only if `total` of them run at the same time. It needs retries, because it may run beside `crash`."""
    Path(directory, str(number)).touch()
    while len(os.listdir(directory)) < total:
        time.sleep(0.05)

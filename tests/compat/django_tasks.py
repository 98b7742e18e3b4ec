"""Tasks of clusterd.django. released/0.6 has instances of them, so they must never change.

`complete` runs one task, `begin` leaves others waiting, and `finish` expects a new `worker` to complete those.
"""

import dataclasses
import datetime
import decimal
import sys
import uuid

import django
from django.conf import settings

settings.configure(INSTALLED_APPS=["clusterd.django"], USE_TZ=True)
django.setup()
from clusterd import APIError  # noqa: E402
from clusterd.django import get_worker, task  # noqa: E402


@dataclasses.dataclass
class Price:
    amount: decimal.Decimal


VALUES = [
    Price(decimal.Decimal("4.50")), uuid.UUID(int=7), b"\0\xff", {1, 2},
    datetime.datetime(2020, 2, 29, tzinfo=datetime.timezone.utc),
]


@task(name="shop.tasks.echo_all")
def echo_all(*args, **kwargs):
    return [list(args), kwargs]


@task(name="shop.tasks.identify", bind=True, queue="mail", max_retries=5, retry_backoff=True, rate_limit="600/m")
def identify(self, price):
    return [self.request.id, price]


def echo(id):
    return echo_all.apply_async(VALUES, {"flag": True}, task_id=id)


def start_waiting():
    echo("waiting")
    identify.apply_async([VALUES[0]], task_id="bound")


if sys.argv[1] == "worker":
    get_worker().run()
elif sys.argv[1] == "complete":
    echo("completed").get(60)
elif sys.argv[1] == "begin":
    start_waiting()
else:
    for id in "completed", "waiting":
        assert echo_all.AsyncResult(id).get(60) == [VALUES, {"flag": True}]
    assert identify.AsyncResult("bound").get(60) == ["bound", VALUES[0]]
    try:
        start_waiting()
    except APIError as error:  # Since 0.11, arguments that are not plain JSON are encoded differently.
        assert "other arguments" in str(error)

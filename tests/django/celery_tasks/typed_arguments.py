import datetime
import decimal
import uuid

from either import attempt, task

START = {"args": [uuid.UUID(int=1), decimal.Decimal("1.10"), datetime.date(2026, 1, 2)]}


@task
def run(*values):
    attempt(__name__)
    return repr(values)

from either import Task, attempt, task


class Base(Task):
    autoretry_for = (LookupError,)
    default_retry_delay = 1
    max_retries = 4


@task(base=Base)
def run():
    attempt(__name__)
    raise KeyError("no")

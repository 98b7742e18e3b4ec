from either import Task, attempt, task


class Base(Task):
    autoretry_for = (LookupError,)
    default_retry_delay = 1
    dont_autoretry_for = (KeyError,)


@task(base=Base)
def run():
    attempt(__name__)
    raise KeyError("no")

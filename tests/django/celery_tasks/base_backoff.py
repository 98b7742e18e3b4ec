from either import Task, attempt, task


class Base(Task):
    autoretry_for = (LookupError,)
    default_retry_delay = 1
    retry_backoff = 2
    retry_jitter = False
    retry_kwargs = {"max_retries": 2}


@task(base=Base)
def run():
    attempt(__name__)
    raise KeyError("no")

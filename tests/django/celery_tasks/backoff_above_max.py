from either import attempt, task


@task(autoretry_for=[KeyError], retry_backoff=5, retry_backoff_max=1, retry_jitter=False)
def run():
    attempt(__name__)
    raise KeyError("no")

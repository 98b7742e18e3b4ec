from either import attempt, task


@task(autoretry_for=[KeyError], retry_backoff=True, retry_backoff_max=2, retry_jitter=False)
def run():
    attempt(__name__)
    raise KeyError("no")

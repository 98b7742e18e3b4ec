from either import attempt, task


@task(autoretry_for=[KeyError], retry_backoff=2, max_retries=2, retry_jitter=False)
def run():
    attempt(__name__)
    raise KeyError("no")

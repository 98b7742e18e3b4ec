from either import attempt, task


@task(autoretry_for=[KeyError], retry_backoff=True, retry_kwargs={"countdown": 5}, retry_jitter=False)
def run():
    attempt(__name__)
    raise KeyError("no")

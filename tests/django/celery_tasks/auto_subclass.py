from either import attempt, task


@task(autoretry_for=[LookupError], max_retries=1, default_retry_delay=1)
def run():
    attempt(__name__)
    raise KeyError("no")

from either import attempt, task


@task(autoretry_for=[KeyError], max_retries=None, default_retry_delay=1)
def run():
    if attempt(__name__) < 6:
        raise KeyError("no")

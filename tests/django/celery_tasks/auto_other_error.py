from either import attempt, task


@task(autoretry_for=[KeyError], default_retry_delay=1)
def run():
    attempt(__name__)
    raise ValueError("no")

from either import attempt, task


@task(autoretry_for=[KeyError], default_retry_delay=0)
def run():
    attempt(__name__)
    raise KeyError("no")

from either import attempt, task


@task(autoretry_for=[KeyError], max_retries=0)
def run():
    attempt(__name__)
    raise KeyError("no")

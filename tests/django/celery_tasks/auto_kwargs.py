from either import attempt, task


@task(autoretry_for=[KeyError], retry_kwargs={"max_retries": 1, "countdown": 2})
def run():
    attempt(__name__)
    raise KeyError("no")

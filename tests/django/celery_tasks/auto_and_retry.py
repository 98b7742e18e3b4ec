from either import attempt, task


@task(bind=True, autoretry_for=[Exception], max_retries=2, default_retry_delay=1)
def run(self):
    if attempt(__name__) == 1:
        self.retry(countdown=2)
    raise KeyError("no")

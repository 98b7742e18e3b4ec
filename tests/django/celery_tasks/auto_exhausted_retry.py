from either import attempt, task


@task(bind=True, autoretry_for=[Exception], default_retry_delay=1)
def run(self):
    attempt(__name__)
    self.retry(max_retries=1)

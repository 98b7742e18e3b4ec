from either import attempt, task


@task(bind=True, default_retry_delay=2, max_retries=1)
def run(self):
    attempt(__name__)
    raise self.retry()

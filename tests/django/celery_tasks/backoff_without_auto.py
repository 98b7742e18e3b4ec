from either import attempt, task


@task(bind=True, retry_backoff=3, default_retry_delay=1)
def run(self):
    attempt(__name__)
    self.retry()

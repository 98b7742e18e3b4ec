from either import attempt, task


@task(bind=True, max_retries=2)
def run(self):
    attempt(__name__)
    self.retry(exc=OSError("down"), countdown=self.request.retries + 1)

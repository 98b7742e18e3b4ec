from either import attempt, task


@task(bind=True)
def run(self):
    attempt(__name__)
    self.retry(countdown=0, max_retries=1)

from either import attempt, task


@task(bind=True, max_retries=1)
def run(self):
    attempt(__name__)
    try:
        self.retry(countdown=1)
    except self.MaxRetriesExceededError:
        return "gave up"

from either import attempt, task


@task(bind=True, max_retries=1)
def run(self):
    attempt(__name__)
    try:
        raise KeyError("no")
    except KeyError:
        self.retry(countdown=1)

from either import attempt, task


@task(bind=True, max_retries=2)
def run(self):
    attempt(__name__)
    try:
        self.retry(countdown=1)
    except Exception:
        return "caught"

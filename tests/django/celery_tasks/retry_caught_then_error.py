from either import Retry, attempt, task


@task(bind=True)
def run(self):
    try:
        if attempt(__name__) == 1:
            self.retry(countdown=1)
    except Retry:
        raise ValueError("no")
    return "again"

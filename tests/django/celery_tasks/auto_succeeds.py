from either import attempt, task


@task(bind=True, autoretry_for=[KeyError], default_retry_delay=1)
def run(self):
    if attempt(__name__) < 3:
        raise KeyError("no")
    return self.request.retries

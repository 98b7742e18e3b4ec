import datetime

from either import attempt, task


@task(bind=True, max_retries=1)
def run(self):
    attempt(__name__)
    self.retry(eta=datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=2))

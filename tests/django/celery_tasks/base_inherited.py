from either import Task, attempt, task


class Base(Task):
    autoretry_for = (LookupError,)
    default_retry_delay = 1


class Derived(Base):
    max_retries = 1


@task(bind=True, base=Derived)
def run(self):
    attempt(__name__)
    self.retry()

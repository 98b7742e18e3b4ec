from either import attempt, task

START = {"task_id": "mine"}


@task(bind=True, name="shop.request")
def run(self):
    attempt(__name__)
    return [self.name, self.request.id, self.request.retries, self.request.called_directly, self.max_retries]

from either import attempt, task


@task
def run():
    attempt(__name__)
    return {"a": [1, 2.5, None]}

from either import attempt, task


@task
def run():
    attempt(__name__)
    raise KeyError("no")

from either import attempt, task

START = {"countdown": 2}


@task
def run():
    attempt(__name__)
    return 1

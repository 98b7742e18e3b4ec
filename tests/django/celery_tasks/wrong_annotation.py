from either import attempt, task

START = {"args": ["7"]}


@task
def run(number: int):
    attempt(__name__)
    return number

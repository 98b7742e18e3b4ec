from either import attempt, task

START = {"args": [1, 2, 3], "kwargs": {"c": 4}}


@task
def run(a, b=0, *rest, **named):
    attempt(__name__)
    return [a, b, list(rest), named]

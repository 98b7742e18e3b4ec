from either import attempt, task


@task(ignore_result=True)
def run():
    attempt(__name__)
    return 1

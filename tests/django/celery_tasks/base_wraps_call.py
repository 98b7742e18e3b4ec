from either import Task, attempt, task


class Base(Task):
    def __call__(self, *args, **kwargs):
        return ["wrapped", super().__call__(*args, **kwargs)]


@task(base=Base)
def run():
    attempt(__name__)
    return 1

"""A task that adds one, for clusterd and Celery: `queues.py SYSTEM worker`, or `queues.py SYSTEM SECONDS` for the load.

The load keeps two batches in flight, checks the last result of each, and prints the tasks per second and the
milliseconds that a batch takes. With STARTS=single, each task is a request, sent after the previous one was answered.
"""

from __future__ import annotations

import os
import sys
import time
from typing import Any, Callable

BATCH = 500
Start = Callable[[], Callable[[], Any]]  # Starts a batch, and returns a function that waits for its last result.


def add(n: int) -> int:
    return n + 1


def with_clusterd(is_worker: bool) -> Start:
    import clusterd

    worker, client = clusterd.Worker(concurrency=256), clusterd.Client()
    task = worker.task(add)
    if is_worker:
        worker.run()
        sys.exit()
    worker.register()

    def start() -> Callable[[], Any]:
        if os.environ["STARTS"] == "bulk":
            ids = client.start_many(task, [{"n": n} for n in range(BATCH)])
        else:
            ids = [client.start(task, n) for n in range(BATCH)]
        return lambda: client.wait(ids[-1])

    return start


def with_celery(is_worker: bool) -> Start:
    import celery  # type: ignore[import]

    app = celery.Celery("bench", broker="redis://127.0.0.1", backend="redis://127.0.0.1")
    app.conf.update(task_acks_late=os.environ["STORAGE"] == "durable")
    if os.environ["SETTINGS"] != "default":
        # Short tasks gain nothing from a limit on prefetching.
        app.conf.update(worker_prefetch_multiplier=0)
    if os.environ["SETTINGS"] == "wide":
        app.conf.update(worker_concurrency=8)  # The default is one process for each core.
    task = app.task(name="add")(add)
    if is_worker:
        app.worker_main(["worker", "--loglevel=ERROR"])
        sys.exit()

    def start() -> Callable[[], Any]:
        # A client subscribes to each result that it does not ignore, which would cost more than the task.
        with app.producer_or_acquire() as producer:
            for n in range(BATCH):
                last = task.apply_async([n], producer=producer, ignore_result=n < BATCH - 1)
        return lambda: last.get(interval=0.001)

    return start


def main(system: str, mode: str) -> None:
    start = {"clusterd": with_clusterd, "celery": with_celery}[system](mode == "worker")
    assert start()() == BATCH  # The worker is ready and warm.
    begun, batches, wait = time.monotonic(), 1, start()
    while time.monotonic() - begun < float(mode):
        previous, wait, batches = wait, start(), batches + 1
        assert previous() == BATCH
    assert wait() == BATCH
    seconds = time.monotonic() - begun
    print(batches * BATCH / seconds, seconds / batches * 1000)


main(*sys.argv[1:])

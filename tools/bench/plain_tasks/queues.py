"""A task that adds one, for clusterd and Celery: `queues.py SYSTEM worker`, or `queues.py SYSTEM SECONDS` for the load.

STARTS is `bulk`, or the number of clients that start tasks singly. Each is a process, and sends a request after
the previous one was answered. Each client keeps two batches in flight, and checks the last result of each. The load
prints the tasks per second, the median and the 99th percentile of a start in milliseconds, and the number of tasks.
PROCESSES is the number of the worker's child processes, and each task first computes ROUNDS squares.
The argument is a value of payloads.py. Celery sends a model as a dictionary, which the task validates.
"""

import concurrent.futures
import multiprocessing
import os
import sys
import time
from typing import Any, Callable

from payloads import VALUES, Value, pack, unpack

IS_BULK = os.environ["STARTS"] == "bulk"
CLIENTS = 1 if IS_BULK else int(os.environ["STARTS"])
PROCESSES, ROUNDS = int(os.environ.get("PROCESSES", 0)), int(os.environ.get("ROUNDS", 0))
BATCH = (50 if ROUNDS else 500) // CLIENTS
Start = Callable[[], Callable[[], Any]]  # Starts a batch, and returns a function that waits for its last result.
ARGUMENTS = [pack(n) for n in range(BATCH)]
latencies: list[float] = []
all_ready = multiprocessing.get_context("fork").Barrier(CLIENTS)


def timed(start: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
    begun = time.monotonic()
    started = start(*arguments, **options)
    latencies.append(time.monotonic() - begun)
    return started


def add(value: Value) -> int:
    for each in range(ROUNDS):
        each *= each
    return unpack(value) + 1


def add_to_model(data: dict[str, Any]) -> int:
    return add(Value(**data))


def with_clusterd(is_worker: bool) -> Start:
    import clusterd

    worker = clusterd.Worker(processes=PROCESSES) if PROCESSES else clusterd.Worker(concurrency=256)
    client = clusterd.Client()
    task = worker.task(add)
    if is_worker:
        worker.run()
        sys.exit()
    worker.register()

    def start() -> Callable[[], Any]:
        if IS_BULK:
            ids = timed(client.start_many, task, [{"value": value} for value in ARGUMENTS])
        else:
            ids = [timed(client.start, task, value) for value in ARGUMENTS]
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
    if PROCESSES:
        app.conf.update(worker_concurrency=PROCESSES)
    task = app.task(name="add")(add_to_model if VALUES == "models" else add)
    if is_worker:
        app.worker_main(["worker", "--loglevel=ERROR"])
        sys.exit()

    def start() -> Callable[[], Any]:
        # A client subscribes to each result that it does not ignore, which would cost more than the task.
        with app.producer_or_acquire() as producer:
            for n, value in enumerate(ARGUMENTS):
                data = value.model_dump() if VALUES == "models" else value
                last = timed(task.apply_async, [data], producer=producer, ignore_result=n < BATCH - 1)
        return lambda: last.get(interval=0.001)

    return start


def run_client(system: Callable[[bool], Start], seconds: float) -> tuple[float, float, int, list[float]]:
    """Returns when it began and ended, and the number and the latencies of its starts."""
    start = system(False)
    assert start()() == BATCH  # The client is connected.
    latencies.clear()
    all_ready.wait()
    begun, batches, wait = time.monotonic(), 1, start()
    while time.monotonic() - begun < seconds:
        previous, wait, batches = wait, start(), batches + 1
        assert previous() == BATCH
    assert wait() == BATCH
    return begun, time.monotonic(), batches * BATCH, latencies


def main(name: str, mode: str) -> None:
    system = {"clusterd": with_clusterd, "celery": with_celery}[name]
    if mode == "worker":
        system(True)
    with concurrent.futures.ProcessPoolExecutor(CLIENTS, multiprocessing.get_context("fork")) as pool:
        begun, ended, counts, lists = zip(*pool.map(run_client, [system] * CLIENTS, [float(mode)] * CLIENTS))
    ms = sorted(seconds * 1000 for one in lists for seconds in one)
    rate = sum(counts) / (max(ended) - min(begun))
    print(rate, ms[len(ms) // 2], ms[len(ms) * 99 // 100], sum(counts) + CLIENTS * BATCH)


if __name__ == "__main__":
    main(*sys.argv[1:])

"""Work that threads take in batches: a function that blocks holds back neither the others nor their results."""

import asyncio
import signal
import threading
import time

import clusterd
import pytest
import support
from clusterd.testing import Node
from clusterd.threads import ParallelThreads, SerialThread
from clusterd.timeouts import Timeouts
from clusterd.worker_loop import WorkerLoop
from support import SLOWNESS


def on_a_worker_loop(main):
    loop = WorkerLoop()
    loop.serve(loop.create_task(main))


@pytest.mark.parametrize("kind", [ParallelThreads, SerialThread])
@pytest.mark.parametrize("position", [0, 1, 20])
def test_the_rest_of_a_batch_is_reported_while_one_function_blocks(kind, position):
    async def main():
        threads, release = kind(), threading.Event()
        results = [asyncio.get_running_loop().create_future() for _ in range(21)]
        for n, result in enumerate(results):
            threads.call((lambda: release.wait(60 * SLOWNESS)) if n == position else (lambda n=n: n), result.set_result)
        blocked = results.pop(position)
        await asyncio.wait(results, timeout=30 * SLOWNESS)
        assert [each.result() for each in results] == [n for n in range(21) if n != position] and not blocked.done()
        release.set()
        assert await blocked is True

    on_a_worker_loop(main())


def test_timers_end_in_order_unless_they_are_cancelled():
    async def main():
        loop, ended = asyncio.get_running_loop(), []
        timers = {seconds: loop.call_later(seconds, ended.append, seconds) for seconds in (3600, 0.2, 0.1, 0.05, 0)}
        timers[0.1].cancel()
        await asyncio.sleep(0.3)
        assert ended == [0, 0.05, 0.2]

    on_a_worker_loop(main())


def test_a_timer_ends_although_its_thread_is_held_up_beyond_its_time():
    async def main():
        rescued = []
        rescue = threading.Timer(20 * SLOWNESS, asyncio.get_running_loop().call_soon_threadsafe, [rescued.append, 1])
        rescue.start()
        interruption.start()
        await asyncio.sleep(0.2)
        rescue.cancel()
        assert not rescued

    # The handler delays the thread within its wait, as a busy machine does now and then.
    interruption = threading.Timer(0.05, signal.pthread_kill, [threading.get_ident(), signal.SIGUSR1])
    previous = signal.signal(signal.SIGUSR1, lambda *_: time.sleep(0.2))
    try:
        on_a_worker_loop(main())
    finally:
        interruption.join()
        signal.signal(signal.SIGUSR1, previous)


def test_timeouts_share_a_timer_and_none_ends_early_or_after_its_removal():
    async def main():
        ended, last = [], asyncio.get_running_loop().create_future()

        def expire(name):
            ended.append((name, time.monotonic() >= times[name]))
            timeouts.remove("removed by another", None)
            if name == "postponed":
                last.set_result(None)

        timeouts, now = Timeouts(expire), time.monotonic()
        delays = {"distant": 3600, "first": 0.1, "removed by another": 0.1, "removed": 0.05, "postponed": 0.3}
        times = {name: now + delay for name, delay in delays.items()}
        timeouts.add("distant", times["distant"])
        timeouts.add("first", times["first"])
        timeouts.add("postponed", now)
        for name, until in times.items():
            timeouts.add(name, until)
        timeouts.remove("removed", None)
        await asyncio.wait([last], timeout=30 * SLOWNESS)
        assert ended == [("first", True), ("postponed", True)]

    on_a_worker_loop(main())


def test_an_attempt_that_hangs_in_to_thread_starves_no_other_and_counts_as_stuck(caplog):
    worker, began, release = clusterd.Worker(concurrency=2), threading.Event(), threading.Event()

    @worker.task
    async def hang() -> None:
        await asyncio.gather(*[asyncio.to_thread(lambda: began.set() or release.wait()) for _ in range(40)])

    @worker.task
    async def quick() -> int:
        return await asyncio.to_thread(int, "7")

    with Node() as node:
        node.serve(worker)
        try:
            hanging = node.client.start(hang)
            support.until(began.is_set)
            assert node.client.run(quick, timeout=60 * SLOWNESS) == 7
            node.client.cancel(hanging)
            support.until(lambda: "its code still runs" in caplog.text and node.client.workers()[0]["concurrency"] == 1)
        finally:
            release.set()
        support.until(lambda: node.client.workers()[0]["concurrency"] == 2)

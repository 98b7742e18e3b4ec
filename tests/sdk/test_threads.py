"""Work that threads take in batches: a function that blocks holds back neither the others nor their results."""

import asyncio
import threading

import pytest
from clusterd.threads import ParallelThreads, SerialThread
from clusterd.worker_loop import WorkerLoop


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
            threads.call((lambda: release.wait(60)) if n == position else (lambda n=n: n), result.set_result)
        blocked = results.pop(position)
        await asyncio.wait(results, timeout=30)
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

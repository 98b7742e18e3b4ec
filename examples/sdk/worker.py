"""Serves the processes of words.flow."""

import asyncio

import clusterd

worker = clusterd.Worker(concurrency=8)


@worker.process
async def count_words(text: str) -> int:
    await asyncio.sleep(0.05)  # Stands for slow work, such as a request to another service.
    return len(text.split())


@worker.process("Sum")
def add_up(numbers: list[int]) -> int:
    return sum(numbers)


worker.run()

"""A fan-out with a child workflow for each document, at most ten at a time. A bad document does not stop the others.

    python3 fanout.py &
    clusterctl workflow wait $(clusterctl workflow start IndexAll '["one two", "", "three"]')
"""

import asyncio
from dataclasses import dataclass

import clusterd

worker = clusterd.Worker()


@dataclass
class Summary:
    words: int = 0
    failed: int = 0


@worker.step
def count_words(text: str) -> int:
    if not text:
        raise clusterd.NonRetryableError("the document is empty")
    return len(text.split())


@worker.workflow
async def index_one(ctx: clusterd.Context, document: str) -> int:
    text = await ctx.run("clean", document.strip)
    return await ctx.call(count_words, text)


@worker.workflow
async def index_all(ctx: clusterd.Context, documents: list[str]) -> Summary:
    summary, limit = Summary(), asyncio.Semaphore(10)

    async def index(document: str) -> None:
        async with limit:
            try:
                words = await ctx.start(index_one, document)
                summary.words += words
            except clusterd.StepError:
                summary.failed += 1
            ctx.publish("so far", summary)

    await asyncio.gather(*map(index, documents))
    return summary


if __name__ == "__main__":
    worker.run()

"""The tasks and workflow functions that the rows run in Python. worker.mjs has the same in TypeScript."""

import clusterd

worker = clusterd.Worker(concurrency=64)


@worker.process
async def same(n: int) -> int:
    return n


@worker.task
async def py_length(text: str) -> int:
    return len(text)


@worker.workflow
async def py_chain(ctx: clusterd.Context, n: int) -> str:
    async def step() -> str:
        return "link"

    for _ in range(n):
        await ctx.run("step", step)
    ctx.publish("progress", "published")
    return f"chained {n}"


@worker.workflow
async def py_chunks(ctx: clusterd.Context, n: int) -> str:
    async def write() -> None:
        stream = clusterd.current_call().stream("text")
        for number in range(n):
            stream.write(f"token {number}\n")

    await ctx.run("write", write)
    return f"wrote {n}"


@worker.workflow
async def py_answer(ctx: clusterd.Context) -> None:
    request = await ctx.request("ask", str)
    request.reply(f"answered {len(request.value)}")


if __name__ == "__main__":
    worker.run()

"""The worker. Each order is a workflow, so another task continues it if this one dies."""

import clusterd
from database import database

worker = clusterd.Worker()


@worker.step(retries=1000, timeout=10, backoff=0.2, backoff_max=0.5)
def store(item: str) -> int:
    """Commits once. An attempt fails during a failover, if no standby has confirmed the commit, or if a disk hangs."""
    insert = "INSERT INTO orders (item) VALUES (%s) RETURNING id"
    return database.transact(lambda connection: connection.execute(insert, [item]).fetchone()[0])


@worker.workflow
async def order(ctx: clusterd.Context, item: str) -> int:
    return await ctx.call(store, item)


worker.run()

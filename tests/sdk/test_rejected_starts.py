"""A start whose arguments only a validator rejects displaces no other. test_flow_control.c has the cluster's rules."""

from typing import Any, Iterator

import clusterd
import pydantic
import pytest
from clusterd import Client, Context
from clusterd.testing import Node
from support import SLOWNESS, until

worker = clusterd.Worker()
steps: list[int] = []


class Price(pydantic.BaseModel):
    cents: int

    @pydantic.field_validator("cents")
    @classmethod
    def is_positive(cls, cents: int) -> int:
        if cents <= 0:
            raise ValueError("the price must be positive")
        return cents


@worker.workflow(on="price.set", debounce=3600)
async def quiet(ctx: Context, value: Price) -> int:
    return value.cents


@worker.task
def store(value: Price) -> int:
    return value.cents


@worker.workflow(when_busy="replace")
async def latest(ctx: Context, value: Price) -> int:
    await ctx.run("note", steps.append, value.cents)
    await ctx.signal("end")
    return value.cents


@pytest.fixture(scope="module")
def client() -> Iterator[Client]:
    with Node() as node:
        node.serve(worker)
        until(node.client.workers)  # It declares again before it polls, which would undo a test's own declaration.
        yield node.client


def price(cents: int) -> dict[str, Any]:
    return {"value": {"cents": cents}}


def rejected(client: Client, workflow: str) -> list[int]:
    rows = list(client.instances(workflow=workflow, state="failed"))
    assert all("the price must be positive" in row["error"] for row in rows)
    return sorted(row["args"]["value"]["cents"] for row in rows)


def test_a_debounce_runs_the_newest_event_that_the_worker_accepts(client: Client) -> None:
    for cents in 1, 2, -1:
        client.emit("price.set", {"cents": cents})
    (hasty := clusterd.Worker(client)).workflow("Quiet", on="price.set", debounce=0.001)(quiet)
    hasty.register()
    assert client.wait(client.start("Quiet", price(-2)), 10 * SLOWNESS) == 2
    assert rejected(client, "Quiet") == [-2, -1]


def test_the_debounce_of_a_client_runs_the_newest_start_that_a_task_accepts(client: Client) -> None:
    for cents in 1, 2, -1:
        client.start("Store", price(cents), key="price", debounce=3600)
    assert client.wait(client.start("Store", price(-2), key="price", debounce=0.001), 10 * SLOWNESS) == 2
    assert rejected(client, "Store") == [-2, -1]


def test_only_a_start_that_the_worker_accepts_replaces_an_instance(client: Client) -> None:
    first = client.start("Latest", price(1))
    until(lambda: steps)
    client.start("Latest", price(-1))
    assert until(lambda: rejected(client, "Latest")) == [-1]
    assert (client.instance(first)["state"], client.instance(first)["phase"]) == ("running", None)
    client.signal(second := client.start("Latest", price(2)), "end")
    assert (client.wait(second, 10 * SLOWNESS), client.instance(first)["state"], steps) == (2, "cancelled", [1, 2])

"""Python refuses to parse an integer of more than 4,300 digits. One that a stranger sends must not end the worker."""

import decimal
import urllib.request

import clusterd
import pytest
from clusterd.testing import Node
from support import SLOWNESS

DIGITS = "9" * 5000
worker = clusterd.Worker()


@worker.workflow
async def invoice(ctx):
    return await ctx.signal("paid", int)


@worker.workflow
async def anything(ctx):
    return str(await ctx.signal("paid"))


@pytest.fixture(scope="module")
def client():
    with Node() as node:
        node.client.register('workflow Echo() -> Json { signal("paid") as Json }')
        node.serve(worker)
        yield node.client


def start_and_post(client, workflow, *bodies):
    instance = client.start(workflow)
    for body in bodies:
        urllib.request.urlopen(client.link(instance, signal="paid"), body.encode(), timeout=60 * SLOWNESS).close()
    return instance


def test_a_client_reads_it_exactly(client):
    instance = start_and_post(client, "Echo", f"[1, {DIGITS}]")
    small, large = client.wait(instance, 60)
    assert (type(small), large) == (int, decimal.Decimal(DIGITS))
    assert DIGITS in str(list(client.events(instance)))


def test_a_function_gets_it_exactly(client):
    assert client.wait(start_and_post(client, anything, DIGITS), 20) == DIGITS


def test_a_wait_for_an_int_drops_it(client):
    instance = start_and_post(client, invoice, DIGITS, "42")
    assert client.wait(instance, 20) == 42

"""What the rows do with Python's test kit. kit.mjs has the same in TypeScript."""

from clusterd.testing import Node, Simulation, crash_test
from worker import py_chain


def simulate(steps: int) -> object:
    return Simulation().run(py_chain, steps)


def crash(steps: int) -> object:
    return crash_test(py_chain, steps, reset=lambda: None, observe=list)


def node() -> object:
    with Node() as started:
        started.client.put("key", "stored")
        return started.client.get("key")

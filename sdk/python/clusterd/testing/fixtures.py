"""The pytest fixtures. Only this module needs pytest."""

from typing import Iterator

import pytest

from . import Node, Simulation


@pytest.fixture
def clusterd_simulation() -> Iterator[Simulation]:
    """A new Simulation, which the test's clients use."""
    with Simulation() as simulation:
        yield simulation


@pytest.fixture
def clusterd_eager(clusterd_simulation: Simulation) -> Simulation:
    """The same, but a task has run when its start returns."""
    clusterd_simulation.eager = True
    return clusterd_simulation


@pytest.fixture
def clusterd_node() -> Iterator[Node]:
    """A running Node with no data."""
    with Node() as node:
        yield node

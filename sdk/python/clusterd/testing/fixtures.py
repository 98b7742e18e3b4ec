"""The pytest fixtures. Only this module needs pytest."""

from typing import Iterator

import pytest

from . import Node, Simulation


@pytest.fixture
def clusterd_simulation() -> Simulation:
    """A new Simulation."""
    return Simulation()


@pytest.fixture
def clusterd_node() -> Iterator[Node]:
    """A running Node with no data."""
    with Node() as node:
        yield node

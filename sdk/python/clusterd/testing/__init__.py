"""Tests for workflow functions: `Simulation` needs no cluster, and `Node` starts a real one.

With `pytest_plugins = ["clusterd.testing.fixtures"]` in conftest.py, both are also pytest fixtures.
"""

from .crashes import CrashTestError, crash_test
from .instances import TestInstance
from .node import Node
from .simulation import Simulation

__all__ = ["CrashTestError", "Node", "Simulation", "TestInstance", "crash_test"]

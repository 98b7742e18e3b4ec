"""Loads the Python SDK of a release beside this tree's, so that a test can give both the same value."""

import importlib
import subprocess
import sys
import types
import warnings
from pathlib import Path
from typing import Any

import pytest


def import_release(commit, directory):
    name = f"released_{commit}"
    extract = 'git -C "$0" archive --prefix="$2/" "$1":sdk/python/clusterd | tar -x'
    subprocess.run(["sh", "-c", extract, Path(__file__).parents[2], commit, name], cwd=directory, check=True)
    sys.path.insert(0, str(directory))
    try:
        return importlib.import_module(name)
    finally:
        sys.path.remove(str(directory))


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    return import_release("4c2ff201af19692556f42860ecdcc59acea81658", tmp_path_factory.mktemp("sdk"))


def fate(action):
    """What the action returns, or the class of its refusal."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        try:
            return action()
        except (TypeError, ValueError) as error:
            return TypeError if isinstance(error, TypeError) else ValueError


def record(sdk, value, hint=Any):
    """Encodes the result of a run. Returns the text, and the call."""
    definition, call = types.SimpleNamespace(scope={}), types.SimpleNamespace()
    execution = types.SimpleNamespace(users=[], definition=definition, is_new_warning=bool)
    operation = types.SimpleNamespace(hint=hint, name="run", capture=types.SimpleNamespace(containers=()))
    return sdk.activations.prepare_run(execution, operation, call)(value), call

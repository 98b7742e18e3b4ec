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


def fate(sdk, action):
    """What the action returns or raises, the SDK's warnings, and the distinct warnings of libraries."""
    logged = []
    with pytest.MonkeyPatch.context() as patch, warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        for module in sdk.roundtrip, sdk.activations:
            patch.setattr(module, "warn", logged.append)
        try:
            outcome = action(sdk)
        except (TypeError, ValueError) as error:
            outcome = type(error).__name__, str(error)
    return outcome, (logged, {str(each.message) for each in caught})


def record(sdk, value, hint=Any):
    """Encodes the result of a run. Returns the text, and the call."""
    definition, call = types.SimpleNamespace(scope={}), types.SimpleNamespace()
    execution = types.SimpleNamespace(users=[], definition=definition, is_new_warning=bool)
    return sdk.activations.prepare_run(execution, types.SimpleNamespace(hint=hint, name="run"), call)(value), call

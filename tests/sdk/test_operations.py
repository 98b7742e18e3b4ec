"""Compares the public names of both SDKs with operations.txt, so that neither can gain or lose one unnoticed."""

import inspect
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any, NamedTuple

import clusterd
import clusterd.testing
import pytest

HERE = Path(__file__).parent


class Row(NamedTuple):
    scenario: str
    python: list[str]
    typescript: list[str]
    note: str


def read_table() -> list[Row]:
    rows, scenario = [], ""
    for line in (HERE / "operations.txt").read_text().splitlines():
        names, _, note = line.partition("#")
        if line.startswith("["):
            scenario = names.strip("[] ")
        elif names.strip():
            python, typescript = ([] if column == "-" else column.split(",") for column in names.split())
            rows.append(Row(scenario, python, typescript, note.strip()))
    return rows


ROWS = read_table()


def members(kind: Any) -> set[str]:
    """Returns the public methods and properties that a class defines itself, or for Client in one of its parts."""
    parts = [each for each in kind.__mro__ if each is kind or each.__module__.startswith("clusterd.clients.")]
    return {
        name for part in parts for name, member in vars(part).items()
        if not name.startswith("_") and (inspect.isfunction(member) or isinstance(member, property))
    } - {"transport"}  # It is internal in both SDKs.


def compare(public: set[str], listed: set[str]) -> None:
    assert not listed - public, f"the SDK lacks {sorted(listed - public)}"
    assert not public - listed, f"operations.txt lacks {sorted(public - listed)}"


def python_exports() -> dict[str, Any]:
    return {name: getattr(module, name) for module in (clusterd, clusterd.testing) for name in module.__all__}


def test_python_has_the_names_of_the_table() -> None:
    exports = python_exports()
    listed = {name for row in ROWS for name in row.python}
    public = set(exports)
    for name, kind in exports.items():
        if inspect.isclass(kind) and kind is not clusterd.AsyncClient:
            public |= {f"{name}.{member}" for member in members(kind)}
            # Many attributes are internal, so only those in the table count.
            attributes = re.findall(r"self\.(\w+)(?:: [^=\n]+)? = ", inspect.getsource(kind))
            public |= listed & {f"{name}.{attribute}" for attribute in attributes}
    compare(public, listed)


def test_the_async_client_has_the_methods_of_the_client() -> None:
    assert members(clusterd.AsyncClient) == members(clusterd.Client)


def test_typescript_has_the_names_of_the_table() -> None:
    if not shutil.which("npm") and not os.environ.get("CI"):
        pytest.skip("run tools/bootstrap --node")
    subprocess.run([HERE / "../../tools/npm-install"], check=True)
    public = set(subprocess.check_output(["node", HERE / "public_names.js"], text=True).split())
    listed = {name for row in ROWS for name in row.typescript}
    compare(public, listed)


def test_a_row_without_a_scenario_or_a_counterpart_says_why() -> None:
    assert [row for row in ROWS if not row.note and not (row.python and row.typescript and row.scenario)] == []


@pytest.mark.parametrize("sdk, suffix", [("python", "py"), ("typescript", "js")])
def test_the_scenarios_use_each_operation(sdk: str, suffix: str) -> None:
    workers = "".join(path.read_text() for path in HERE.glob(f"scenario_*.{suffix}"))
    tests = "".join((HERE / f"test_{name}.py").read_text() for name in ("scenarios", "applications", "generated"))
    for row in ROWS:
        if row.scenario:
            assert f'"{row.scenario}"' in tests, f"no test runs the scenario {row.scenario}"
            words = [name.split(".")[-1] for name in getattr(row, sdk)]
            words = [word for word in words if word[0].islower()]  # A class can be used without its name.
            assert not words or re.search(rf"\b({'|'.join(words)})\b", workers), f"no scenario uses {row}"

"""mypy --strict accepts a correct use of the SDK's types, and catches a misuse."""

import os
import re
from pathlib import Path

import clusterd
import pytest


def test_mypy_reports_exactly_the_misuses(tmp_path, monkeypatch):
    mypy = pytest.importorskip("mypy.api")
    program = Path(__file__).with_name("python_types.py")
    monkeypatch.setenv("MYPYPATH", os.path.dirname(os.path.dirname(clusterd.__file__)))
    monkeypatch.delenv("PYTHONPATH", raising=False)
    report = mypy.run(["--strict", "--cache-dir", str(tmp_path), str(program)])[0]
    wrong = {n for n, line in enumerate(program.read_text().splitlines(), 1) if line.endswith("# wrong")}
    assert {int(n) for n in re.findall(r":(\d+): error", report)} == wrong, report

"""mypy --strict accepts a correct use of the SDK's types, and catches a misuse."""

import os
import re
from pathlib import Path

import clusterd
import pytest
from programs import copy_programs


def test_mypy_reports_exactly_the_misuses(tmp_path, monkeypatch):
    mypy = pytest.importorskip("mypy.api")
    program = Path(__file__).with_name("python_types.py")
    monkeypatch.setenv("MYPYPATH", os.path.dirname(os.path.dirname(clusterd.__file__)))
    monkeypatch.delenv("PYTHONPATH", raising=False)
    report = mypy.run(["--strict", "--cache-dir", str(tmp_path), str(program)])[0]
    wrong = {n for n, line in enumerate(program.read_text().splitlines(), 1) if line.endswith("# wrong")}
    assert {int(n) for n in re.findall(r":(\d+): error", report)} == wrong, report


def test_mypy_accepts_the_programs_of_the_manual_and_the_examples(tmp_path, monkeypatch):
    mypy = pytest.importorskip("mypy.api")
    monkeypatch.setenv("MYPYPATH", os.path.dirname(os.path.dirname(clusterd.__file__)))
    monkeypatch.delenv("PYTHONPATH", raising=False)
    monkeypatch.chdir(tmp_path)
    copy_programs(tmp_path)
    programs = sorted(str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*.py"))
    assert "docs_reference_workers/pack.py" in programs and "examples/code/saga.py" in programs
    options = ["--explicit-package-bases", "--check-untyped-defs", "--ignore-missing-imports"]
    report, errors, status = mypy.run(["--cache-dir", os.devnull, *options, *programs])
    assert status == 0, report + errors

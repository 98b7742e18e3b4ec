"""Tests the order and the marks of tools/bench/features, and runs a few of its rows at the smallest size.

    features.py BUILD_DIRECTORY PROGRAM...    The programs are named only so that they are built.
"""

import dataclasses
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any

BENCH = Path(__file__).resolve().parents[2] / "tools/bench"
sys.path.insert(0, str(BENCH))

from timing.report import MIB, Result, Sample, marks, summarize, table  # noqa: E402
from timing.rows import ROWS  # noqa: E402

USUAL = Sample(seconds=0.01, baseline=0.01, node_cpu=0.005, client_cpu=0.005, memory=10 * MIB)


def result(name: str = "row", linear: bool = False, usual: Sample = USUAL, **large: Any) -> Result:
    changed = dataclasses.replace(usual, **large)
    return Result(name, "http", "SQLite", linear, {1: usual, 10: usual, 100: changed})


class Report(unittest.TestCase):
    def test_the_highest_ratio_of_any_size_comes_first(self) -> None:
        rows = [result("even"), result("worst", baseline=0.001), result("slow", seconds=0.05)]
        lines = [line.split()[:2] for line in table(rows).splitlines()[1:]]
        self.assertEqual(lines, [["10.0", "worst"], ["5.0", "slow"], ["1.0", "even"]])

    def test_time_may_grow_with_the_work(self) -> None:
        self.assertEqual(marks(result(seconds=0.1, node_cpu=0.05)), ["TIME"])
        self.assertEqual(marks(result(linear=True, seconds=0.1, node_cpu=0.05)), [])
        self.assertEqual(marks(result(linear=True, seconds=1, client_cpu=0.5)), ["TIME"])

    def test_memory_may_grow_with_the_work(self) -> None:
        self.assertEqual(marks(result(memory=100 * MIB)), ["MEMORY"])
        self.assertEqual(marks(result(linear=True, memory=100 * MIB)), [])

    def test_noise_marks_nothing(self) -> None:
        self.assertEqual(marks(result(seconds=1)), [])
        tiny = Sample(0.0001, 0.0001, 0.0001, 0.0001, 0)
        self.assertEqual(marks(result(usual=tiny, seconds=0.001, node_cpu=0.001, memory=MIB)), [])

    def test_repeats_give_the_least_time_and_the_most_memory(self) -> None:
        self.assertEqual(summarize([Sample(1, 4, 5, 8, 9), Sample(2, 3, 6, 7, 10)]), Sample(1, 3, 5, 7, 10))


class Rows(unittest.TestCase):
    def test_names_are_unique(self) -> None:
        self.assertEqual(len({row.name for row in ROWS}), len(ROWS))

    def test_a_few_rows_do_their_work(self) -> None:
        command = [str(BENCH / "features"), sys.argv[1], "--sizes", "small", "--repeats", "1", "--rows",
                   "^(kv put|workflow result|squeue|file get)$", "--interfaces", "clusterctl", "slurm", "http",
                   "python", "c"]
        done = subprocess.run(command, capture_output=True, text=True)
        self.assertIn("10 rows, 0 marked, 0 failed", done.stdout, done.stderr)
        self.assertEqual(done.returncode, 0)


unittest.main(argv=sys.argv[:1])

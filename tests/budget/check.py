#!/usr/bin/env python3
"""Compares what clusterd-counts measures with the budget, or rewrites the budget.

Instructions are counted only with the toolchain that the budget names. The other counts are the same everywhere.
"""

import argparse
import platform
import re
import subprocess
import sys
import tempfile
from pathlib import Path

TOLERANCE = 1.03
HEADER = """\
# What one unit of work costs a node. The test budget/counts fails if a count is more than 3% above this budget.
# To accept a change: cmake --build build/optimized --target budget
"""

Counts = dict[str, dict[str, float]]


def parse_table(lines: list[str]) -> Counts:
    names, *rows = (line.split() for line in lines)
    return {row[0]: dict(zip(names[1:], map(float, row[1:]))) for row in rows}


def format_table(counts: Counts) -> str:
    names = list(next(iter(counts.values())))
    rows = [["work", *names]]
    for work, row in counts.items():
        rows.append([work, *(f"{value:.0f}" if value >= 1000 else f"{value:.4g}" for value in row.values())])
    width = max(len(row[0]) for row in rows)
    return "".join(row[0].ljust(width) + "".join(cell.rjust(14) for cell in row[1:]) + "\n" for row in rows)


def read_budget(path: Path) -> tuple[str, Counts]:
    """Returns the line that names the toolchain, and the counts."""
    named, *lines = (line for line in path.read_text().splitlines() if line and not line.startswith("#"))
    return named, parse_table(lines)


def compare(counts: Counts, budget: Counts) -> int:
    print(format_table(counts), end="")
    excesses = [f"{work}: {name} rose from {budget[work][name]:g} to {count:g}"
                for work, row in counts.items() for name, count in row.items()
                if count > budget[work][name] * TOLERANCE]
    if excesses:
        print(*excesses, "If that is intended, run: cmake --build build/optimized --target budget", sep="\n")
    return 1 if excesses else 0


def count_instructions(program: str, directory: Path, works: list[str]) -> dict[str, float]:
    """Each kind of work runs twice, and leaves a profile each time. The second one counts."""
    subprocess.run([program, f"{directory}/callgrind.db", "--create"], check=True)
    subprocess.run(
        ["valgrind", "--quiet", "--tool=callgrind", f"--callgrind-out-file={directory}/profile",
         "--toggle-collect=server_run", "--toggle-collect=server_commit", "--dump-before=server_counts",
         program, f"{directory}/callgrind.db", "--cache"],
        check=True, stdout=subprocess.DEVNULL)
    totals = {}
    for number, work in enumerate(works, 1):
        profile = (directory / f"profile.{2 * number}").rename(directory / f"{work}.callgrind").read_text()
        totals[work] = float(re.findall(r"^totals: ([1-9]\d*)$", profile, re.MULTILINE)[0])
    return totals


def measure(program: str, instructions: bool, profiles: Path | None) -> Counts:
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        output = subprocess.run([program, f"{name}/catalog.db"], check=True, stdout=subprocess.PIPE, text=True).stdout
        totals = parse_table(output.splitlines())
        if instructions:
            for work, total in count_instructions(program, directory, list(totals)).items():
                totals[work] = {"instructions": total, **totals[work]}
        if profiles:
            for profile in directory.glob("*.callgrind"):
                (profiles / profile.name).write_bytes(profile.read_bytes())
    return {work: {name: total / row["units"] for name, total in row.items() if name != "units"}
            for work, row in totals.items()}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("budget", type=Path)
    parser.add_argument("toolchain")
    parser.add_argument("--rewrite", action="store_true", help="also leaves WORK.callgrind in the current directory")
    options = parser.parse_args()
    toolchain = " ".join(["toolchain:", *options.toolchain.split(), *platform.libc_ver()]).replace(" ,", ",")
    if options.rewrite:
        table = format_table(measure(options.program, True, Path.cwd()))
        options.budget.write_text(f"{HEADER}{toolchain}\n\n{table}")
        print(table, end="")
        return 0

    named, budget = read_budget(options.budget)
    if named != toolchain:
        print(f"Instructions are not compared, because the budget is for another toolchain.\n  {named}\n  {toolchain}")
    return compare(measure(options.program, named == toolchain, None), budget)


if __name__ == "__main__":
    sys.exit(main())

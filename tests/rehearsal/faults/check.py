"""Checks that prove.sh can still put back each fault.

Each patch must apply and have a row in `seeds`, and the plan of that seed must have the actions that the patch names.
To replace a seed, give those actions to `plan.py --find`.
"""

import contextlib
import io
import re
import runpy
import subprocess
import sys
from pathlib import Path
from typing import Iterator

FAULTS = Path(__file__).resolve().parent


def plan_of(seed: str, episodes: str) -> str:
    sys.argv[1:] = [seed, "--episodes", episodes]
    with contextlib.redirect_stdout(io.StringIO()) as output:
        runpy.run_path(str(FAULTS.parent / "plan.py"), run_name="__main__")
    return re.sub("\n+", "; ", output.getvalue())


def find_errors() -> Iterator[str]:
    rows = [line.split() for line in (FAULTS / "seeds").read_text().splitlines() if not line.startswith("#")]
    seeds = {name: (seed, episodes) for name, seed, episodes, *_ in rows}
    patches = {patch.stem: patch for patch in FAULTS.glob("*.patch")}
    yield from (f"{name} needs both a patch and a row in seeds" for name in seeds.keys() ^ patches.keys())
    for name in seeds.keys() & patches.keys():
        if subprocess.run(["git", "apply", "--check", "-C1", patches[name]], cwd=FAULTS.parents[2]).returncode != 0:
            yield f"{name}.patch does not apply"
        actions = re.search("^Actions: (.+)", patches[name].read_text(), re.MULTILINE)
        if not actions or actions[1] not in plan_of(*seeds[name]):
            yield f"seed {seeds[name][0]} lacks the actions of {name}.patch"


sys.exit("\n".join(sorted(find_errors())) or None)

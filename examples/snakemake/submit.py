#!/usr/bin/env python3
"""Submits the script that Snakemake has written for a job, and prints the job's id."""

import json
import os
import subprocess
import sys
from pathlib import Path

PROPERTIES = "# properties = "


def largest_node() -> float:
    """Return the number of CPUs of the largest node, or 0 if the cluster does not say."""
    query = ["clusterctl", "sql", "SELECT max(cpu) / 1000.0 AS cpus FROM executor", "-o", "jsonl"]
    answer = subprocess.run(query, stdout=subprocess.PIPE, text=True, check=False)
    return float(json.loads(answer.stdout)["cpus"] or 0) if answer.returncode == 0 else 0


def main(script: str) -> None:
    lines = Path(script).read_text(encoding="utf-8").splitlines()
    job = json.loads(next(line for line in lines if line.startswith(PROPERTIES)).removeprefix(PROPERTIES))
    cpus, resources = job["threads"], job["resources"]
    if cpus > 1 and 0 < (largest := largest_node()) < cpus:
        print(f"warning: a job has {cpus} threads, but gets the {largest:g} CPUs of the largest node", file=sys.stderr)
        cpus = largest
    options = ["--cpu", f"{cpus:g}", "--memory", f"{resources['mem_mb']}MB", "--gpus", str(resources["gpu"])]
    for name in ("PATH", "HOME"):
        if name in os.environ:
            options += ["--env", f"{name}={os.environ[name]}"]
    os.execvp("clusterctl", ["clusterctl", "submit", "--no-wait", *options, script])


if __name__ == "__main__":
    main(sys.argv[1])

"""Measures for how long a backup stops a service whose volume has the method `stop`, while uploads are slow.

    PYTHONPATH=sdk/python python3 tools/bench/backup_downtime.py build/release [--megabytes 90]

It starts its own node, and limits restic to 1 MiB/s. The exit code is 1 if the service is down for 5 s or more.
"""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from clusterd.testing import Node

DOWN_SECONDS_MAX = 5
JOB = """job db {{ type = service  volumes = {{data: "data"}}  backup = {{data: stop}}  update = {{min_healthy: 1s}}
  exec = ["sh", "{directory}/service"] }}"""
# The service records when it is told to stop, and when it runs again.
SERVICE = """test -e data/rows || head -c {megabytes}M /dev/urandom >data/rows
trap 'date +%s.%N >>{directory}/times; exit' TERM
date +%s.%N >>{directory}/times
sleep 1000 & wait
"""


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--megabytes", type=int, default=90)
    options = parser.parse_args()
    build = options.build.resolve()
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        (directory / "restic").write_text(f'#!/bin/sh\nexec {shutil.which("restic")} --limit-upload 1024 "$@"\n')
        (directory / "restic").chmod(0o755)
        (directory / "service").write_text(SERVICE.format(directory=name, megabytes=options.megabytes))
        (directory / "db.flow").write_text(JOB.format(directory=name))
        os.environ["PATH"] = f"{name}:{build}/tools/clusterctl:{os.environ['PATH']}"
        with Node(program=str(build / "src/daemon/clusterd")) as node:
            ctl = ["clusterctl", "--data-dir", str(node.directory)]
            subprocess.run([*ctl, "job", "run", f"{name}/db.flow"], check=True)
            subprocess.run([*ctl, "secret", "put", "password"], input=b"a benchmark", check=True)
            repository = ["--repository", f"{name}/repository", "--password-secret", "password"]
            subprocess.run([*ctl, "backup", "configure", "--later", *repository], check=True)
            while not (directory / "times").exists():
                time.sleep(0.1)
            started = time.monotonic()
            subprocess.run([*ctl, "backup", "run"], check=True)
            took = time.monotonic() - started
            while len(times := (directory / "times").read_text().split()) < 3:
                time.sleep(0.1)
            subprocess.run([*ctl, "job", "stop", "db"], check=True)
    down = float(times[2]) - float(times[1])
    print(f"{options.megabytes} MiB: down for {down:.1f} s (limit {DOWN_SECONDS_MAX}) of a backup of {took:.0f} s")
    return int(down >= DOWN_SECONDS_MAX)


if __name__ == "__main__":
    sys.exit(main())

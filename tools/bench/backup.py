"""Measures how much a backup to a restic repository raises the 99th percentile of writes.

    PYTHONPATH=sdk/python python3 tools/bench/backup.py build/release [--megabytes 1000]

It starts its own node, and needs restic and free space for about four times the catalog. The exit code is 1 if the
percentile more than doubles.
"""

import argparse
import base64
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Callable

import clusterd
from clusterd.testing import Node

VALUE_BYTES = 250_000
PAUSE_SECONDS = 0.002  # between writes
RATIO_MAX = 2


def p99_ms(client: clusterd.Client, goes_on: Callable[[], bool]) -> float:
    samples = []
    while goes_on():
        start = time.perf_counter()
        client.put("probe", "x" * 100)
        samples.append(time.perf_counter() - start)
        time.sleep(PAUSE_SECONDS)
    return statistics.quantiles(samples, n=100)[98] * 1000


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--megabytes", type=int, default=1000)
    parser.add_argument("--seconds", type=float, default=20, help="of writes without a backup")
    options = parser.parse_args()
    build = options.build.resolve()
    os.environ["PATH"] = f"{build}/tools/clusterctl:{os.environ['PATH']}"
    with Node(program=str(build / "src/daemon/clusterd")) as node, tempfile.TemporaryDirectory() as directory:
        ctl = ["clusterctl", "--data-dir", str(node.directory)]
        for n in range(options.megabytes * 1_000_000 // VALUE_BYTES):
            node.client.put(f"fill/{n}", base64.b64encode(os.urandom(VALUE_BYTES * 3 // 4)).decode())
        subprocess.run([*ctl, "secret", "put", "password"], input=b"a benchmark", check=True)
        subprocess.run(
            [*ctl, "backup", "configure", "--later", "--repository", directory, "--password-secret", "password"],
            check=True,
        )
        end = time.monotonic() + options.seconds
        before = p99_ms(node.client, lambda: time.monotonic() < end)
        with subprocess.Popen([*ctl, "backup", "run"]) as run:
            during = p99_ms(node.client, lambda: run.poll() is None)
        print(f"p99 of writes: {before:.2f} ms, and {during:.2f} ms during a backup of {options.megabytes} MB "
              f"that took {time.monotonic() - end:.0f} s: {during / before:.2f} times (limit {RATIO_MAX})")
    return int(run.returncode != 0 or during > RATIO_MAX * before)


if __name__ == "__main__":
    sys.exit(main())

"""Measures how much a server's own snapshot of its catalog raises the p99 of writes.

    PYTHONPATH=sdk/python python3 tools/bench/backup_latency.py build/release/src/daemon/clusterd

One client writes a small key again and again. Its writes while a snapshot is being taken are compared with those in
between. TMPDIR chooses the disk, which needs four times the catalog's size and 2 GiB. The exit code is 1 if the
ratio is over 2.
"""

import argparse
import os
import statistics
import sys
import threading
import time

from clusterd.testing import Node

VALUE_BYTES = 500_000
LIMIT = 2
PATIENCE_SECONDS = 600


def fill(node: Node, megabytes: int) -> None:
    for number in range(megabytes * 1_000_000 // VALUE_BYTES):
        node.client.put(f"filler/{number}", os.urandom(VALUE_BYTES))


def watch(node: Node, count: int, periods: list[tuple[float, float]]) -> None:
    """Notes the start and end of `count` snapshots, after a first one that may have begun too early to count."""
    deadline = time.monotonic() + PATIENCE_SECONDS

    def until(taking: bool) -> float:
        while any(node.directory.glob("backups/unfinished*")) != taking and time.monotonic() < deadline:
            time.sleep(0.01)
        return time.monotonic()

    for _ in range(count + 1):
        period = until(True), until(False)
        if period[1] < deadline:
            periods.append(period)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clusterd", help="the daemon")
    parser.add_argument("--megabytes", type=int, default=1000, help="of the catalog (default 1000)")
    parser.add_argument("--snapshots", type=int, default=3, help="default 3")
    parser.add_argument("--pause", default="20s", help="between two snapshots (default 20s)")
    options = parser.parse_args()
    periods: list[tuple[float, float]] = []
    writes: list[tuple[float, float]] = []
    with Node("--backup-every", options.pause, "--backup-count", "1", program=options.clusterd) as node:
        fill(node, options.megabytes)
        watcher = threading.Thread(target=watch, args=(node, options.snapshots, periods), daemon=True)
        watcher.start()
        while watcher.is_alive():
            start = time.monotonic()
            node.client.put("key", "value")
            writes.append((start, time.monotonic()))
        size = max((path.stat().st_size for path in node.directory.glob("backups/2*.db")), default=0)
    if len(periods) <= options.snapshots:
        sys.exit(f"the node did not take {options.snapshots + 1} snapshots within {PATIENCE_SECONDS} s")
    times: dict[bool, list[float]] = {False: [], True: []}
    for start, end in writes:
        if start > periods[0][1]:
            times[any(start < last and end > first for first, last in periods)].append((end - start) * 1000)
    without, during = (statistics.quantiles(times[taking], n=100)[98] for taking in (False, True))
    seconds = statistics.mean(last - first for first, last in periods[1:])
    print(f"a snapshot of {size / 1e6:.0f} MB takes {seconds:.1f} s")
    print(f"p99 of {len(times[True])} writes during snapshots ({during:.2f} ms) / of {len(times[False])} between them"
          f" ({without:.2f} ms): {during / without:.2f} (limit {LIMIT})")
    return int(during / without > LIMIT)


if __name__ == "__main__":
    sys.exit(main())

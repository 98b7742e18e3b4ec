"""Times each feature through each interface that has it, and prints the rows with the worst ratio first."""

import argparse
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from functools import cache
from pathlib import Path

from . import history
from .clients import Clients
from .measure import measure
from .processes import Failure
from .report import Result, marks, table
from .row import INTERFACES, Caller, Row
from .rows import ROWS, WRITES
from .site import Programs, Site, install

SCALES = {"small": 1, "usual": 10, "large": 100}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/bench/features", description=__doc__)
    parser.add_argument("build", type=Path, help="a build directory with the target bench-features")
    parser.add_argument("--seed", type=int, default=1, help="generates the history and the inputs")
    parser.add_argument("--rows", default="", metavar="REGEX", help="run only the rows whose name matches")
    parser.add_argument("--interfaces", nargs="+", choices=INTERFACES, default=INTERFACES)
    parser.add_argument("--sizes", nargs="+", choices=SCALES, default=list(SCALES))
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--list", action="store_true", help="only list the selected rows")
    parser.add_argument("--hold", action="store_true", help="keep the nodes for a profiler until a SIGTERM or Ctrl-C")
    return parser.parse_args()


def leave_network() -> None:
    """Moves into a network namespace that has only loopback. Without that right, all listeners still use loopback."""
    try:
        os.unshare(os.CLONE_NEWNET)
    except PermissionError:
        return
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def prepare(stack: ExitStack, options: argparse.Namespace, typescript: bool) -> list[Site]:
    build = options.build.resolve()
    programs = Programs(build / "src/daemon/clusterd", build / "tools/clusterctl/clusterctl",
                        build / "tools/bench/bench-native", build / "tools/bench/bench-sqlite")
    parent = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="features-")))
    parent.chmod(0o755)
    install(programs, parent, typescript)
    sites = []
    for scale in sorted({SCALES[size] for size in options.sizes}):
        site = Site(stack, programs, parent, scale, options.seed)
        site.start_workers(typescript)
        history.create(site)
        print(f"scale {scale}: node {site.node.pid} in {site.directory}", file=sys.stderr)
        sites.append(site)
    return sites


def run(selected: list[tuple[Row, str]], sites: list[Site], repeats: int) -> list[Result]:
    """The web UI comes first among the reads and among the writes, so that the browsers end before other rows run."""
    @cache
    def clients_of(caller: Caller) -> list[Clients]:
        return [Clients(site.stack, site, caller) for site in sites]

    results = []
    for row, interface in sorted(selected, key=lambda pair: (pair[0] in WRITES, pair[1] != "web")):
        if interface != "web":
            for clients in clients_of("admin"):
                clients.close("web")
        began = time.monotonic()
        try:
            results.append(measure(row, interface, clients_of(row.caller), repeats))
            print(f"{row.name}, {interface}: {time.monotonic() - began:.1f} s", file=sys.stderr)
        except (Failure, subprocess.TimeoutExpired) as failure:
            print(f"FAILED {row.name}, {interface}: {failure}", flush=True)
    return results


def main() -> int:
    options = parse_options()
    selected = [(row, interface) for row in ROWS if re.search(options.rows, row.name)
                for interface in row.calls() if interface in options.interfaces]
    if not selected:
        sys.exit("No row matches. --list without --rows prints the names.")
    if options.list:
        print("\n".join(f"{row.name}, {interface}" for row, interface in selected))
        return 0
    began = time.monotonic()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    leave_network()
    with ExitStack() as stack:
        sites = prepare(stack, options, any(interface == "typescript" for _, interface in selected))
        results = run(selected, sites, options.repeats)
        print(table(results))
        marked = sum(bool(marks(result)) for result in results)
        print(f"\n{len(results)} rows, {marked} marked, {len(selected) - len(results)} failed, seed {options.seed}, "
              f"{time.monotonic() - began:.0f} s", flush=True)
        if options.hold:
            signal.pause()
    return int(len(results) < len(selected))

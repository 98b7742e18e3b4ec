"""Checks that each node uses as much in the last third of a run as in the second, within 10 %.

    check_growth.py SAMPLES

A line of SAMPLES is "TIME NODE MEASURE VALUE". The means of the thirds are compared, and printed as a table. The parts
of the disk, such as disk/log, only help to explain a difference.
"""

import sys
from collections import defaultdict
from itertools import product
from pathlib import Path
from statistics import mean

from history import read

MEASURES = ["memory", "descriptors", "threads", "disk"]
TOLERANCE = 0.1


def main() -> None:
    samples = list(read(Path(sys.argv[1])))
    thirds: dict[tuple[str, str], list[list[int]]] = defaultdict(lambda: [[], [], []])
    for time, (node, measure, value) in samples:
        third = int(3 * (time - samples[0].time) / (samples[-1].time - samples[0].time + 1))
        thirds[node, measure][third].append(int(value))
    faults = [f"{measure} of {node} lacks samples" for node, measure in product("abc", MEASURES)
              if not all(thirds[node, measure])]
    print(f"{'Means; sizes in KiB':28}{'first':>11}{'second':>11}{'last':>11}")
    for (node, measure), values in sorted(thirds.items()):
        if not all(values):
            continue
        first, second, last = map(mean, values)
        change = (last - second) / max(second, 1)
        print(f"{node} {measure:26}{first:11.1f}{second:11.1f}{last:11.1f}{change:+9.1%}")
        if measure in MEASURES and abs(change) > TOLERANCE:
            faults.append(f"{measure} of {node} has changed by {change:+.1%}")
    sys.exit("; ".join(faults) or None)


main()

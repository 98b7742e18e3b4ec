#!/usr/bin/env python3
"""Adds up the partitions from `clusterctl collection subscribe --markers`, and prints the latest result."""
import json
import os
from collections import Counter, defaultdict

parts: defaultdict[int, Counter[str]] = defaultdict(Counter)
state = "stale"
rest = b""

while chunk := os.read(0, 1 << 20):
    *lines, rest = (rest + chunk).split(b"\n")
    for record in map(json.loads, lines):
        marker = record.get("marker")
        if marker is None:
            parts[record["part"]][record["data"]] += record["count"]
        elif marker == "reset":  # This partition's publisher sends its whole state again.
            parts[record["part"]].clear()
        elif marker in ("stale", "live"):
            state = marker
    total = sum(parts.values(), Counter[str]())
    top = " ".join(f"{word}={count}" for word, count in total.most_common(5))
    print(f"{state}: {sum(total.values())} words: {top}", flush=True)

"""Reads what a rehearsal has recorded. operator.sh and tests/stack/orders.py describe the files."""

import time
from pathlib import Path
from typing import Iterator, NamedTuple


class Line(NamedTuple):
    time: float
    words: list[str]


def read(file: Path) -> Iterator[Line]:
    """Leaves out a last line that is still being written."""
    for line in file.read_text().split("\n")[:-1]:
        first, *words = line.split()
        yield Line(float(first), words)


def clock(seconds: float) -> str:
    return time.strftime("%H:%M:%S", time.gmtime(seconds))

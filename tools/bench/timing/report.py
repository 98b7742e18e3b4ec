"""Turns measurements into the table: the ratios, their order, and the marks for growth. All of it is pure."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

MIB = 1 << 20
TOLERANCE = 2.0  # A cost is marked if it grows this many times as much as the work.
SECONDS_FLOOR = 0.001  # Smaller times count as this, because noise decides their ratio.
BYTES_FLOOR = 8 * MIB  # Smaller peaks count as this, because allocators and caches grow in such steps.


@dataclass(frozen=True)
class Sample:
    """The cost of one call. The CPU times are in seconds, and `memory` is the bytes that node and client gained."""

    seconds: float
    baseline: float
    node_cpu: float
    client_cpu: float
    memory: int


@dataclass(frozen=True)
class Result:
    """One row through one interface, with a sample for each scale in ascending order."""

    name: str
    interface: str
    baseline: str
    linear: bool
    samples: dict[int, Sample]

    @property
    def ratio(self) -> float:
        return max(sample.seconds / sample.baseline for sample in self.samples.values())


def summarize(repeats: Sequence[Sample]) -> Sample:
    """Takes the least of each time, and the most memory, because a repeat reuses the memory of the first call."""
    return Sample(
        min(sample.seconds for sample in repeats),
        min(sample.baseline for sample in repeats),
        min(sample.node_cpu for sample in repeats),
        min(sample.client_cpu for sample in repeats),
        max(sample.memory for sample in repeats),
    )


def marks(result: Result) -> list[str]:
    """Names the costs that grow faster than the work between the two largest scales.

    The time is marked only if the CPU time grows too, because other programs can lengthen the elapsed time alone.
    """
    if len(result.samples) < 2:
        return []
    (lower, before), (upper, after) = list(result.samples.items())[-2:]
    allowed = TOLERANCE * (upper / lower if result.linear else 1)

    def outgrows(old: float, new: float, floor: float) -> bool:
        return new > allowed * max(old, floor)

    slower = outgrows(before.seconds, after.seconds, SECONDS_FLOOR)
    busier = outgrows(before.node_cpu, after.node_cpu, SECONDS_FLOOR) or outgrows(
        before.client_cpu, after.client_cpu, SECONDS_FLOOR)
    return ["TIME"] * (slower and busier) + ["MEMORY"] * outgrows(before.memory, after.memory, BYTES_FLOOR)


def table(results: Iterable[Result]) -> str:
    """Formats the results, with the highest ratio first. A cell has one figure for each scale."""
    lines = [["ratio", "row", "interface", "grows", "work", "ratios", "ms", "baseline ms", "node CPU ms", "MiB",
              "baseline"]]
    for result in sorted(results, key=lambda result: -result.ratio):
        samples = result.samples.values()
        lines.append([
            f"{result.ratio:.1f}", result.name, result.interface, ",".join(marks(result)) or "-",
            "n" if result.linear else "1",
            "/".join(f"{sample.seconds / sample.baseline:.1f}" for sample in samples),
            "/".join(milliseconds(sample.seconds) for sample in samples),
            "/".join(milliseconds(sample.baseline) for sample in samples),
            "/".join(milliseconds(sample.node_cpu) for sample in samples),
            "/".join(f"{sample.memory / MIB:.0f}" for sample in samples),
            result.baseline,
        ])
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    return "\n".join("  ".join(map(str.ljust, line, widths)).rstrip() for line in lines)


def milliseconds(seconds: float) -> str:
    return f"{seconds * 1000:.{2 if seconds < 0.001 else 1 if seconds < 0.1 else 0}f}"

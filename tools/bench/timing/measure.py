"""Measures one row through one interface. The scales and the baseline take turns, so that noise hits all alike."""

import re
import shutil
import time
from collections.abc import Sequence
from string import Template

from .clients import Clients
from .processes import Failure, Meter
from .report import Result, Sample, marks, summarize
from .row import RECORD_BYTES, Row, Sql

QUICK_SECONDS = 1  # A row that has taken less than this gets twice the repeats.
SLOW_SECONDS = 15  # A row that has taken more than this is not repeated again.


def measure(row: Row, interface: str, all_clients: Sequence[Clients], repeats: int) -> Result:
    """A row that would be marked also gets twice the repeats, so that one disturbance does not mark it."""
    samples: dict[int, list[Sample]] = {clients.site.scale: [] for clients in all_clients}
    for clients in all_clients:
        clients.connect(interface)
    began = time.monotonic()
    for repeat in range(1, 2 * repeats + 1):
        for clients in all_clients:
            samples[clients.site.scale].append(sample(row, interface, clients))
        least = {scale: summarize(taken) for scale, taken in samples.items()}
        result = Result(row.name, interface, row.baseline.label, row.linear, least)
        spent = time.monotonic() - began
        if spent > SLOW_SECONDS or (repeat >= repeats and spent > QUICK_SECONDS and not marks(result)):
            break
    return result


def sample(row: Row, interface: str, clients: Clients) -> Sample:
    site = clients.site
    size, unique = row.unit * site.scale, "u" + site.letters(11)
    variables = site.variables | {"n": size, "u": unique, "Sdk": "Ts" if interface == "typescript" else "Py"}
    if re.search(r"\$text\b", repr(row)):
        variables["text"] = site.letters(size)
    if re.search(r"\$file\b", repr(row)):
        variables["file"] = path = site.directory / f"{unique}.txt"
        letters = bytearray(site.letters(size), "ascii")
        letters[99::100] = b"\n" * (size // 100)
        variables["lines"] = size // 100
        path.write_bytes(letters)

    def fill(text: str) -> str:
        return Template(text).substitute(variables)

    if row.before:
        variables["it"] = site.shell(fill(row.before))
    call = fill(row.calls()[interface])
    node = Meter(site.node.pid)
    reply = clients.call(interface, call, fill(row.directory))
    node_cpu, node_memory = node.cpu(), node.memory()

    evidence = site.shell(fill(row.check.after)) if row.check.after else reply.output
    pattern, times = fill(row.check.pattern), int(fill(row.check.times))
    if (found := len(re.findall(pattern, evidence))) < times:
        raise Failure(f"{pattern[:80]!r} occurs {found} times, not {times}, in: {evidence[:400]!r}")
    if row.cleanup:
        site.shell(fill(row.cleanup))

    variables["records"] = 1 + len(reply.output) // RECORD_BYTES
    if isinstance(row.baseline, Sql):
        baseline = clients.sqlite(interface, fill(row.baseline.statements), int(fill(row.baseline.times)))
    else:
        baseline = clients.tool(fill(row.baseline.command))
    for path in site.directory.glob(f"{unique}*"):
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    return Sample(reply.seconds, baseline.seconds, node_cpu, reply.cpu, node_memory + reply.memory)

#!/usr/bin/env python3
"""Makes up a genome, the reads of some samples, and their sheet. Usage: generate.py DIRECTORY SAMPLE...

Each sample differs from the genome at 12 positions, which depend only on its name.
"""

import csv
import random
import sys
from pathlib import Path

GENOME_LENGTH = 10_000
READ_LENGTH = 120
COVERAGE = 20
MUTATIONS = 12
COMPLEMENT = {"A": "T", "C": "G", "G": "C", "T": "A"}


def fastq(genome: list[str], sample: str) -> str:
    bases = genome.copy()
    for position in random.Random(sample).sample(range(READ_LENGTH, GENOME_LENGTH - READ_LENGTH, 25), MUTATIONS):
        bases[position] = COMPLEMENT[bases[position]]
    records = []
    for number, start in enumerate(range(0, GENOME_LENGTH - READ_LENGTH, READ_LENGTH // COVERAGE)):
        read = bases[start:start + READ_LENGTH]
        if number % 2:
            read = [COMPLEMENT[base] for base in reversed(read)]
        records.append(f"@read{number}\n{''.join(read)}\n+\n{'F' * READ_LENGTH}\n")
    return "".join(records)


def generate(directory: Path, samples: list[str]) -> None:
    (directory / "reads").mkdir(parents=True, exist_ok=True)
    genome = random.Random(0).choices("ACGT", k=GENOME_LENGTH)
    (directory / "genome.fa").write_text(f">chr1\n{''.join(genome)}\n")
    with open(directory / "samples.csv", "w", encoding="utf-8") as file:
        sheet = csv.writer(file, lineterminator="\n")
        sheet.writerow(["id", "reads"])
        for sample in samples:
            (directory / f"reads/{sample}.fastq").write_text(fastq(genome, sample))
            sheet.writerow([sample, f"reads/{sample}.fastq"])


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    generate(Path(sys.argv[1]), sys.argv[2:])

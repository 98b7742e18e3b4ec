"""The workflow of variants.flow as a Python function. It calls the processes of that file.

    clusterctl process register examples/variants/variants.flow
    python3 examples/variants/variants.py &
    id=$(clusterctl workflow start VariantsInPython data/genome.fa --sheet samples=data/samples.csv)
    clusterctl workflow wait $id --output-tree out
"""

import asyncio
from typing import TypedDict

import clusterd

worker = clusterd.Worker()


class Sample(TypedDict):
    id: str
    reads: clusterd.File


class Report(TypedDict):
    variants: clusterd.File
    summary: clusterd.File


@worker.workflow
async def variants_in_python(ctx: clusterd.Context, genome: clusterd.File, samples: list[Sample]) -> Report:
    indexed: clusterd.Directory = await ctx.call("IndexGenome", genome=genome)

    async def align(sample: Sample) -> dict[str, clusterd.File]:
        mapped = await ctx.call("Map", sample=sample, genome=indexed)
        bam = await ctx.call("Sort", id=sample["id"], mapped=mapped)
        return {"bam": bam, "index": await ctx.call("IndexBam", bam=bam)}

    alignments = await asyncio.gather(*map(align, samples))
    variants = await ctx.call("CallVariants", alignments=alignments, genome=indexed)
    return Report(variants=variants, summary=await ctx.call("Summarize", variants=variants))


if __name__ == "__main__":
    worker.run()

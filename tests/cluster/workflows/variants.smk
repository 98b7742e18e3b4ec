# examples/variants for Snakemake, with which variants.sh compares it.
import csv

READS = {row["id"]: "data/" + row["reads"] for row in csv.DictReader(open("data/samples.csv"))}
GENOME = "snakemake/index/genome.fa"

rule summarize:
    input: "snakemake/variants.vcf"
    output: "snakemake/summary.txt"
    shell: "cd snakemake && ../example/summarize.sh variants.vcf"

rule call_variants:
    input:
        bams=[f"snakemake/{id}.bam" for id in READS],
        indexes=[f"snakemake/{id}.bam.bai" for id in READS],
    output: "snakemake/variants.vcf"
    shell: "bcftools mpileup --no-version -Ou -f {GENOME} {input.bams} | bcftools call --no-version -mv -o {output}"

rule index_bam:
    input: "{path}.bam"
    output: "{path}.bam.bai"
    shell: "samtools index {input} {output}"

rule sort:
    input: "{path}.sam"
    output: "{path}.bam"
    shell: "samtools sort {input} >{output}"

rule map:
    input: GENOME, lambda wildcards: READS[wildcards.id]
    output: "snakemake/{id}.sam"
    params: group=r"@RG\tID:{id}\tSM:{id}"
    shell: "bwa mem -R {params.group:q} -o {output} {input}"

rule index_genome:
    input: "data/genome.fa"
    output: GENOME
    shell: "cp {input} {output} && bwa index {output} && samtools faidx {output}"

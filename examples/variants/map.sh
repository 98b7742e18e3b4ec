#!/bin/bash
# Maps the reads of a sample to the genome. Usage: map.sh ID READS INDEX_DIRECTORY
set -euo pipefail
# bwa takes a file in another format for one without reads.
[[ $(gzip -cdf "$2" | head -c 1) = @ ]] || { echo "the reads are not in FASTQ format" >&2 && exit 1; }
# With -K, the result does not depend on the number of threads.
bwa mem -t "$CLUSTERD_CPUS" -K 10000000 -R "@RG\tID:$1\tSM:$1" "$3/genome.fa" "$2" | samtools view -b -o "./$1.mapped.bam"

#!/bin/bash
# Calls the variants of all samples together. Usage: call.sh INDEX_DIRECTORY BAM...
set -euo pipefail
bcftools mpileup --no-version -Ou -f "$1/genome.fa" "${@:2}" | bcftools call --no-version -mv -o variants.vcf

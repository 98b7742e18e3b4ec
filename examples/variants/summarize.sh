#!/bin/bash
# Counts the variants of each sample that have a quality of at least 20. Usage: summarize.sh VCF
set -euo pipefail
bcftools view --include 'QUAL >= 20' "$1" | bcftools stats --samples - |
	awk '$1 == "PSC" { print $3, $5 + $6 }' >summary.txt

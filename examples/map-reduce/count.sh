#!/bin/sh
# Counts the words of the file $1 into counts.txt.
set -eu
export LC_ALL=C
echo "counting $(basename "$1") on $CLUSTERD_NODE" >&2
tr -cs '[:alpha:]' '\n' <"$1" | tr '[:upper:]' '[:lower:]' | awk 'NF { n[$1]++ } END { for (w in n) print n[w], w }' >counts.txt

#!/bin/sh
# Adds up the counts in the files of the JSON list $1 into words.txt.
set -eu
export LC_ALL=C
# These paths contain no quotes, commas or spaces, so the list needs no JSON parser.
echo "$1" | tr -d '[]"' | tr , '\n' | xargs cat |
	awk '{ n[$2] += $1 } END { for (w in n) print n[w], w }' | sort -k1,1nr -k2 >words.txt

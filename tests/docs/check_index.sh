#!/bin/bash
# Checks that the README links to every page under docs/, so that a reader can find each of them.
#   check_index.sh SOURCE_TREE
set -euo pipefail

cd "$1"
pages=0
missing=0
while IFS= read -r page; do
	pages=$((pages + 1))
	if ! grep -qF "]($page)" README.md; then
		echo "README.md has no link to $page; add it to the table of pages"
		missing=$((missing + 1))
	fi
done < <(find docs -name '*.md' | sort)

echo "$pages pages, $missing not listed"
[ "$pages" -gt 0 ] && [ "$missing" -eq 0 ]

#!/bin/bash
# Checks that exactly the files which `readers` lists under a pattern match it.
#   check_readers.sh ROOT
set -euo pipefail

rules=$(cd "$(dirname "$0")" && pwd)/readers
cd "$1/src"
failures=0
others=

end_pattern() {
	for file in $others; do
		echo "src/$file may not use this; see tests/layers/readers:"
		grep -nP "$pattern" "$file"
		failures=$((failures + 1))
	done
}

while read -r first rest; do
	case $first in
	'' | '#') ;;
	=)
		end_pattern
		pattern=$rest
		others=$(grep -rlP --include='*.[ch]' "$pattern" node coordinator)
		;;
	*)
		if ! grep -q "^$first" <<<"$others"; then
			echo "src/$first no longer needs its line in tests/layers/readers"
			failures=$((failures + 1))
		fi
		others=$(grep -v "^$first" <<<"$others" || true)
		;;
	esac
done <"$rules"
end_pattern
[ "$failures" = 0 ]

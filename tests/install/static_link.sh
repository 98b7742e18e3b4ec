#!/bin/bash
# The link commands of the self-contained programs name no shared library. It reads the commands and builds nothing.
#   static_link.sh CMAKE COMPILER
. "$(dirname "$0")/../cluster/lib/node.sh"

CC=$2 "$1" -S "$(dirname "$0")/../.." --preset release -B "$work/build" -DCLUSTERD_TESTS=OFF >"$work/cmake.log" 2>&1 ||
	fail "cannot configure the project"
for program in {clusterd,clusterctl}-self-contained; do
	link=$(ninja -C "$work/build" -t commands -s "$program")
	has "$program is linked statically" "$link" " -static-pie "
	same "$program gets no shared library" "$(tr ' ' '\n' <<<"$link" | grep -E '\.so(\.[0-9]+)*"?$' | sort -u)" ""
	has "$program gets the libraries that it uses indirectly" "$link" " -lsqlite3 "
done
finish

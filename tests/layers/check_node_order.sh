#!/bin/sh
# Checks that no part of src/node uses a function or variable of a part above it, except the events in node_order.
#   check_node_order.sh NM OBJECT...
# It reads the symbols of the object files, so it does not matter where, or whether, a symbol is declared.
# An object file is named .../clusterd_node.dir/[PART/]FILE.c.o, as CMake does.
set -eu

table=$(cd "$(dirname "$0")" && pwd)/node_order
nm=$1
shift

symbols=$("$nm" -g -A -P "$@")
printf '%s\n' "$symbols" | awk '
function wrong(text) {
	print text
	failures++
}

function level_of(file) {
	if (!sub(/\/.*/, "", file))
		return 0
	return file in level ? level[file] : -1
}

function is_event(symbol,    pattern) {
	for (pattern in events) {
		if (symbol ~ pattern && defined_in[symbol] in event_files)
			return 1
	}
	return 0
}

NR == FNR {
	for (i = 2; i <= NF; i++) {
		if ($1 == "parts:")
			level[$i] = i - 1
		else if ($1 == "event-files:")
			event_files[$i] = 1
		else if ($1 == "events:")
			events["^" ($i ~ /\*$/ ? substr($i, 1, length($i) - 1) : $i "$")] = 1
	}
	next
}

# OBJECT: SYMBOL TYPE ...
match($0, /\.o: /) {
	file = substr($0, 1, RSTART - 1)
	split(substr($0, RSTART + RLENGTH), words, " ")
	sub(/.*clusterd_node\.dir\/(\.\/)?/, "", file)
	if (!(file in seen) && level_of(file) < 0)
		wrong(file ": its directory is not in node_order")
	seen[file] = 1
	if (words[2] ~ /^[Uwv]$/) {
		user[++uses] = file
		used[uses] = words[1]
	} else {
		defined_in[words[1]] = file
	}
}

END {
	for (i = 1; i <= uses; i++) {
		if (!(used[i] in defined_in))
			continue
		references++
		if (level_of(defined_in[used[i]]) < level_of(user[i]) && !is_event(used[i]))
			wrong(user[i] " may not use " used[i] " of " defined_in[used[i]])
	}
	if (references == 0)
		wrong("no references between the object files were found")
	printf "%d references, %d wrong\n", references, failures
	exit failures > 0
}' "$table" -

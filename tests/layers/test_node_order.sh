#!/bin/sh
# Compiles pairs of small files of which one uses the other, and checks the verdict of check_node_order.sh on each.
#   test_node_order.sh CC NM
set -eu

here=$(cd "$(dirname "$0")" && pwd)
cc=$1
nm=$2
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
objects=$dir/clusterd_node.dir
failures=0

compile() { # FILE SOURCE
	mkdir -p "$(dirname "$objects/$1")"
	printf '%s\n' "$2" | "$cc" -w -x c -c - -o "$objects/$1.o"
}

# The user declares the symbol itself, as a shared header would, so no #include betrays it.
check() { # USER SYMBOL DEFINER
	compile "$1" "void $2(void); void (*pointer)(void) = $2;"
	compile "$3" "void $2(void) {}"
	"$here/check_node_order.sh" "$nm" "$objects/$1.o" "$objects/$3.o" >"$dir/output" 2>&1
}

fail() {
	echo "$1:"
	cat "$dir/output"
	failures=$((failures + 1))
}

rejected() { # USER SYMBOL DEFINER [MESSAGE]
	if check "$1" "$2" "$3" || ! grep -qxF "${4:-$1 may not use $2 of $3}" "$dir/output"; then
		fail "not rejected: $1 uses $2 of $3"
	fi
}

accepted() { # USER SYMBOL DEFINER
	check "$@" || fail "rejected: $1 uses $2 of $3"
}

above=node.c
for part in api jobs calls cluster replication; do
	rejected "$part/a.c" f "$above"
	accepted "$above" f "$part/a.c"
	above=$part/a.c
done
rejected replication/a.c f api/b.c
accepted cluster/a.c f cluster/b.c

# Events need both the name and the file.
accepted replication/a.c node_on_change node.c
accepted cluster/a.c node_on_change effects.c
accepted api/a.c node_fail node.c
rejected api/a.c node_failure node.c
rejected replication/a.c node_on_change api/b.c
rejected replication/a.c node_on_change apply.c

rejected other/a.c f api/b.c "other/a.c: its directory is not in node_order"
if "$here/check_node_order.sh" "$nm" "$objects/missing.c.o" >"$dir/output" 2>&1; then
	fail "a missing object file was accepted"
fi

[ "$failures" -eq 0 ] && echo "every injected violation was rejected"

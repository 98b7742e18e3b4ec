#!/bin/bash
# Every part of libclusterd against a node, over both ways in, and what is left in memory at the end.
# library_tour.sh CLUSTERD CLUSTERCTL TOUR
CLUSTERD=$1 CLUSTERCTL=$2 tour=$3
. "$(dirname "$0")/../lib/node.sh"

start_node
same "all of it over the socket" "$("$tour" "$data/clusterd.sock" "$here/flows/tour.flow")" "all is as it should be"
same "and again in a namespace" "$(CLUSTERD_NAMESPACE=staging "$tour" "$data/clusterd.sock" "$here/flows/tour.flow" 2>&1)" "all is as it should be"
has "which has its own definitions" "$(ctl process list)" "staging~"
stop_node
rm -r "$data"
start_node
address=$(head -n 1 "$data/endpoint")
# One lock, which libcrypto makes for the whole process when it reads its configuration, and keeps.
cat >"$work/not-ours" <<'END'
{
	lock-of-libcrypto
	Memcheck:Leak
	match-leak-kinds: reachable
	fun:malloc
	fun:CRYPTO_zalloc
	fun:CRYPTO_THREAD_lock_new
	...
	fun:CONF_modules_load
}
END
if ! grep -q -a "__[at]san_init" "$tour" && installed valgrind; then
	same "all of it over TCP, and nothing is left in memory" \
		"$(valgrind -q --leak-check=full --show-leak-kinds=all --errors-for-leak-kinds=all --error-exitcode=9 \
			--suppressions="$work/not-ours" "$tour" "$address" "$here/flows/tour.flow" 2>&1)" "all is as it should be"
else
	same "all of it over TCP" "$("$tour" "127.0.0.1:1,$address" "$here/flows/tour.flow")" "all is as it should be"
fi
stop_node
finish

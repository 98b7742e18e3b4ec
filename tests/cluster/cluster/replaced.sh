#!/bin/bash
# Machines that lose their disks are replaced one after the other, as fast as they say that they are ready; one that dies soon after it came
# takes nothing along.   replaced.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"

start a --expect 3
start b --expect 3 --join "$(address_of a)"
start c --expect 3 --join "$(address_of a)"
until_true "three nodes are a cluster" agree a b c
of a kv put color green >/dev/null || fail "nothing can be put"

renew() { # NAME OTHER: with an empty directory, at another address
	rm -r "${work:?}/$1"
	start "$1" --join "$(address_of "$2")"
}
for name in c b a; do
	other=$([ $name = a ] && echo c || echo a)
	stop_member $name || fail "$name does not stop as it should"
	renew $name $other
	of $name status --wait >/dev/null || fail "$name does not get ready: $(status_field $name problem)"
	same "all is there when $name has been replaced" "$(timeout=5s of $name kv get color)" green
done
until_true "all three have a vote in the end" voters_are 3 a

kill_member c
renew c a
until_true "another one has come in its place" eval '[ "$(status_field c state)" = secondary ]'
kill_member c
timeout=$((10 * slowness))s of a kv put color blue >/dev/null || fail "a newcomer that dies takes the quorum along"
ok "a newcomer that dies takes nothing along"
finish

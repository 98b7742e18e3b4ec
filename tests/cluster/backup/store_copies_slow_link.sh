#!/bin/bash
# Two replicas that keep up with each other are not whole while they fail to fetch the writes of a third.
# Rounds and handovers still succeed on a link on which a page takes longer than the timeout.
if [ -z "${IN_OWN_NETWORK:-}" ]; then
	unshare --net tc qdisc add dev lo root tbf rate 1mbit burst 16k latency 50ms || exit 77
	IN_OWN_NETWORK=1 exec unshare --net bash "$0" "$@"
fi
ip link set lo mtu 1500 up
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"

must() { "$@" >said 2>&1 || fail "$*: $(tail -n 20 said)"; }
store_is() { [ "$(of a copies | sed -n 's/^store  *//p' | xargs)" = "$1" ]; }
# Unlike `copies`, this does not make the replicas send their writes.
are_behind() { for node in "$@"; do of "$node" stats -o json | grep -q '"extension_store_copy_state":3' || return 1; done; }
# With this interval, no replica is late, and only the test starts rounds.
store=(--extension store --extension-option store.sync_interval=1d --extension-option store.timeout=1s)
pullers=(a b c)
after_rounds() {
	for node in "${pullers[@]}"; do of "$node" rpc call store sync "" >/dev/null; done
	"$@"
}

start a "${store[@]}"
must of a status --wait
for node in b c; do
	start $node --role agent --join "$(address_of a)" "${store[@]}"
	must of $node status --wait
done
until_true "all replicas are whole" after_rounds store_is "3 3 a, b, c"

pullers=(a b)
must tc qdisc add dev lo root tbf rate 1mbit burst 16k latency 50ms
for key in 1 2 3 4; do must of c store put sensors $key "$(head -c 75000 /dev/urandom | base64 -w 0)"; done
until_true "a round that times out leaves a replica behind" after_rounds are_behind a b
# On this link, the writer may respond too late and count as down, or may just manage to send its writes.
has_writes() { [ "$(of "$1" store get sensors 1 2 3 4 -o jsonl 2>/dev/null | grep -c '"value":"')" = 4 ]; }
may_lose=$(of a copies | awk '$1 == "c" { print $3 }')
[ "$may_lose" = no ] || has_writes a || has_writes b || fail "copies says '$may_lose' to the loss of the only writer"
ok "so the writer may not be lost"

pullers=(a)
until_true "a replica catches up on the slow link" after_rounds of a store get sensors 4
pullers=(a b)
must tc qdisc del dev lo root
until_true "the replicas catch up on a fast link" after_rounds store_is "3 3 a, b, c"
same "and have the writes" "$(of b store get sensors 1 2 3 4 -o jsonl | wc -l)" 4

for key in 5 6; do must of c store put sensors $key "$(head -c 75000 /dev/urandom | base64 -w 0)"; done
must tc qdisc add dev lo root tbf rate 1mbit burst 16k latency 50ms
must of c rpc call store handover "" --timeout 60s
same "a handover crosses the slow link" "$(of b store get sensors 5 6 -o jsonl | wc -l)" 2
finish

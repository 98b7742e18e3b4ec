#!/bin/bash
# Slow disks, with the default election timeout: elections succeed, status names the disk, and a slow leader hands over.
#   slow_disk.sh CLUSTERD CLUSTERCTL SLOW_SYNC_LIBRARY MILLISECONDS
CLUSTERD=$1 CLUSTERCTL=$2 library=$3 slow=$4
export CLUSTERD_ELECTION_TIMEOUT=250ms # the default
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
patience=$((30 + slow / 40))
timeout=$((patience * slowness))s

launch() {
	SLOW_SYNC_FILE=$work/$1.delay LD_PRELOAD=$library ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 exec "${@:2}"
}
set_delay() { for name in "${@:2}"; do echo "$1" >"$work/$name.delay"; done; }
# Only writes show how fast a disk is.
after_write() { of a kv put key value >/dev/null && "$@"; }
names() { of "$1" status -o json | grep -q "the disk of $2 is slow"; }
names_none() { ! names "$1" '[a-z]*'; }
led_by_another() { agree a b c && [ "$leader" != "$1" ]; }

set_delay "$slow" alone
launch alone "$CLUSTERD" --data-dir "$work/alone" --listen 127.0.0.1:0 --name alone >"$work/alone.log" 2>&1 &

start a --expect 3
start b --expect 3 --join "$(address_of a)"
start c --expect 3 --join "$(address_of a)"
until_true "three nodes form a cluster" agree a b c

first=$leader
other=$(others_of "$first" | cut -d ' ' -f 1)
set_delay "$slow" "$first"
until_true "status on another node names the slow disk" after_write names "$other" "$first"
until_true "the slow leader hands over" after_write led_by_another "$first"
set_delay 0 "$first"
until_true "status no longer names it once it is fast" after_write names_none "$other"

set_delay "$slow" a b c
until_true "all disks are slow" after_write names a '[a-z]*'
until_true "there is a leader" agree a b c
read -r one two <<<"$(others_of "$leader")"
kill_member "$leader"
of "$one" kv put after failover >/dev/null || fail "no write succeeds after the leader died"
same "two slow servers elect a leader" "$(of "$two" kv get after)" failover

until_true "a single slow node starts" test -S "$work/alone/clusterd.sock"
of alone status --wait >/dev/null || fail "a single slow node does not become ready"
same "and needs one election" "$(status_field alone term)" 1
finish

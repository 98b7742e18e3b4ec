#!/bin/bash
# The store in a cluster of release 0.2 and this tree, and with the files of 0.2. tools/checks/upgrade.sh runs this.
#   store_upgrade.sh CLUSTERD CLUSTERCTL RELEASED_CLUSTERD
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2 released=$3
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/data/store_lib.sh"

CLUSTERD=$released start a --extension store
options=(--role agent --join "$(address_of a)" --extension store)
for name in b c d; do CLUSTERD=$released start "$name" "${options[@]}"; done
until_true "four old nodes" all_see 4 alive a b c d
must of b store put s old v --level all
for name in b c; do
	stop_member "$name"
	restart "$name" "${options[@]}"
	until_true "$name is upgraded" all_see 4 alive a b c d
	must holds "$name" old v
done
until_true "old replicas are counted" counts b a b c d
for name in a b; do
	must of "$name" store put s "all-$name" v --level all
	must of "$name" store put s "none-$name" v
	for other in c d; do
		must holds "$other" "all-$name" v
		until_true "$other pulls the write of $name" holds "$other" "none-$name" v
	done
done
must of b store delete s old --level quorum
refused 1 "has no key" of a store get s old --level quorum
must of c store put s last words
must of c member leave
must holds a last words
has "an old node leaves with a warning" "$(of d member leave 2>&1)" "too old to hand over"
must of b store backup "$work/backup.db"
CLUSTERD=$released start lone
mkdir -p "$work/lone/extensions/store"
cp "$work/backup.db" "$work/lone/extensions/store/store.db"
must of lone extension load store
until_true "the old version opens a new file" holds lone last words
finish

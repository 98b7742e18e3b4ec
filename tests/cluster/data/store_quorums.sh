#!/bin/bash
# A read at `quorum` does not count a rebuilt or restored replica too early, and `store forget` takes effect at once.
#   store_quorums.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/store_lib.sh"

load() { must of "$1" extension load store sync_interval=50ms; }
unload() { must of "$1" extension unload store; }
reads() { [ "$(of "$1" store get s key --level quorum 2>/dev/null)" = "$2" ]; }
is_settled() { [ -e "$work/$1/extensions/store/store.db.settled" ]; }
all_settle() { for name in a b c; do until_true "$name is settled" is_settled "$name"; done; }
# Only a has the new value after b has lost its copy.
lose_copy() { # VALUE [FILE]
	unload c
	must of a store put s key "$1" --level quorum
	unload a
	unload b
	rm "$work"/b/extensions/store/store.db*
	[ $# = 1 ] || cp "$2" "$work/b/extensions/store/store.db"
	load c
	load b
	until_true "b has copied c" metric_reaches b sync_rounds 3
	for name in b c; do refused 1 "level quorum was not reached" of "$name" store get s key --level quorum; done
	load a
	reads b "$1" || fail "a read that all replicas answer does not see the write"
	all_settle
}

start a
must of a status --wait
for name in b c; do start $name --join "$(address_of a)"; done
until_true "three servers vote" voters_are 3 c
for name in a b c; do load $name; done
until_true "all have the store" counts a a b c
must of a store put s key old --level all
all_settle
must of b store backup "$work/old.db"
lose_copy rebuilt
lose_copy restored "$work/old.db"

for name in a b c; do unload $name; done
rm "$work"/c/extensions/store/*
must of c extension load store sync_interval=50ms timeout=300ms
for level in quorum all; do
	refused 1 "has not met one that has the data" of c store get s key --level $level
	refused 1 "has not met one that has the data" of c store put s key lonely --level $level
done
unload c
for name in a b c; do load $name; done
all_settle

unload a
until_true "two settled replicas are a quorum" reads c restored
load a
until_true "a is back" of b store put s key all --level all
unload a
must of b store forget a
for name in b c; do must of $name store put s key forgotten --level all; done

refused 2 "only for one key" of b store put s one - two 2 <<<1
must of b store put s one - <<<1
same "- is standard input" "$(of b store get s one)" 1
finish

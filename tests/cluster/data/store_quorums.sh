#!/bin/bash
# A read at `quorum` does not count a rebuilt or restored replica too early, nor trust an outdated list of replicas.
# `store forget` takes effect at once, but gives up no write without --force.
#   store_quorums.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/store_lib.sh"

load() { must of "$1" extension load store sync_interval=50ms; }
unload() { must of "$1" extension unload store; }
reads() { [ "$(of "$1" store get s key --level quorum 2>/dev/null)" = "$2" ]; }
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
	for name in b c; do refused 1 "restored replica of b has not copied enough others yet; try again, or start a" of "$name" store get s key --level quorum; done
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
all_settle

# The backup has a key whose deletion the others have purged.
must of a store put s gone v --level all
must of b store backup "$work/old.db"
for name in a b c; do unload $name && must of $name extension load store sync_interval=50ms retention=1ms; done
must of a store delete s gone --level all
for name in a b c; do until_true "$name purges the tombstone" metric_is $name tombstones 0; done
unload b
rm "$work"/b/extensions/store/store.db*
cp "$work/old.db" "$work/b/extensions/store/store.db"
must of b extension load store sync_interval=1d
refused 1 "may have deleted" of b store get s gone --level quorum
until_true "b is settled" is_settled b
refused 1 "has no key" of b store get s gone --level quorum

unload b
load b

must of a store put s key old --level all
same "a listing omits the purged key" "$(of b store list s --level quorum -o json | grep -o '"key":"[a-z]*"')" '"key":"key"'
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

# c misses the arrival of d and e, and a write that only they and a have. It asks b, which knows of them.
load a
until_true "a is back" counts b a b c
all_settle
unload c
for name in d e; do
	start $name --role agent --join "$(address_of a)"
	must of $name status --wait
	load $name
	until_true "$name is settled" is_settled $name
done
for name in a b d e; do until_true "$name counts five" counts $name a b c d e; done
for name in a b d e; do until_true "$name is settled" is_settled $name; done
unload b
must of a store put s key five --level quorum
for name in a d e; do unload $name; done
for name in b c; do must of $name extension load store sync_interval=1d; done
refused 1 "level quorum" of c store get s key --level quorum

for name in a d e; do refused 1 "may lack writes that were acknowledged at a quorum" of b store forget $name; done
same "the refusal names those that may have them" "$(of b store forget a 2>&1 | sed 's/.* that only //; s/ and .*//; s/, /\n/g' | sort | xargs)" "a d e"
must counts b a b c d e
load e
until_true "a majority reads the write" reads c five
for name in a d; do must of b store forget $name; done
unload e
refused 1 "replicas were added or removed" of b store get s key --level quorum
refused 1 "give those writes up with --force" of b store forget e
must of b store forget e --force
has "a forced forget names what it gives up" "$(cat "$work/output")" "that only e and"
must reads b five

refused 2 "only for one key" of b store put s one - two 2 <<<1
must of b store put s one - <<<1
same "- is standard input" "$(of b store get s one)" 1
finish

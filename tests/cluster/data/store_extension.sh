#!/bin/bash
# The store extension on real nodes: its commands and limits, every consistency level, writes without a Raft quorum,
# anti-entropy, and a node that returns after the tombstones it missed were purged.
#   store_extension.sh CLUSTERD CLUSTERCTL LIBRARY_STORE
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2 program=$3
# shellcheck source=/dev/null
. "$(dirname "$0")/store_lib.sh"

declare -A datacenter=([a]=east [b]=east [c]=west [d]=west)
caught_up() { metric_is "$1" keys "$(metric a keys)"; }
copies() { for name in a b c d; do holds "$name" "$1" v && printf %s "$name"; done; }
reload() { # OPTION…: on all nodes
	for name in a b c d; do
		of "$name" extension unload store >/dev/null 2>&1
		must of "$name" extension load store "$@"
	done
	for name in a b c d; do until_true "$name knows all replicas" counts "$name" a b c d; done
}
come_back() {
	restart "$1" --expect 4 --datacenter "${datacenter[$1]}" --join "$(address_of a)"
	until_true "$1 serves the store again" metric_reaches "$1" keys 0
}

start a --expect 4 --datacenter east
for name in b c d; do start "$name" --expect 4 --datacenter "${datacenter[$name]}" --join "$(address_of a)"; done
until_true "four nodes see each other" all_see 4 alive a b c d
until_true "and have a leader" agree a b c d

refused 1 "extension load store" of a store get s k
refused 1 "unknown option colour" of a extension load store colour=red
refused 1 "retention must be a duration" of a extension load store retention=soon
refused 1 "must not be less than retention" of a extension load store max_retention=1s
must of a extension load store sync_interval=1d
refused 1 "level one needs 2 nodes" of a store put s early v --level one

# A request at a quorum asks more replicas while they are new.
reload sync_interval=20ms
for name in a b c d; do until_true "$name has copied the others" is_settled "$name"; done

# Anti-entropy is as good as off, so a copy on another node can only come from the level.
reload sync_interval=1d timeout=20s
for case in none:a 'one:a[cd]' 'two:a(b[cd]|cd)' three:abcd 'quorum:a[bcd]{2}' local_quorum:ab each_quorum:abcd ALL:abcd; do
	level=${case%:*}
	must of a store put s "$level" v --level "$level"
	found=$(copies "$level")
	[[ $found =~ ^${case#*:}$ ]] || fail "a write at level $level is on $found"
	ok "a write at level $level is on $found"
done
same "a read at level all finds a write on one node" "$(of c store get s none --level all)" v
must holds c none v
must of b store delete s quorum --level quorum
refused 1 "has no key quorum" of d store get s quorum --level quorum
must of a store put s race first
must of b store put s race second
same "the last writer wins" "$(of a store get s race --level all)" second

must of a store put other race elsewhere 'clé 2' 'x"y' empty '' --level all
same "keyspaces are separate" "$(of c store get other race)" elsewhere
same "several keys" "$(of c store get other 'clé 2' missing empty -o jsonl | paste -s -d ' ')" \
	'{"key":"clé 2","value":"x\"y"} {"key":"empty","value":""}'
must of c store delete other race empty missing --level all
same "several keys are deleted" "$(of a store get other race empty -o json)" '[]'
same "a request written by hand" "$(of a rpc call store get '4:none,1:s,4:race,')" '4:race,6:second,'

keys() { of "$1" store list "${@:2}" -o jsonl | cut -d'"' -f4 | xargs; }
must of a store put list k1 v k3 v k5 v k6 v l v
must of b store put list k2 v k4 v j v
must of c store delete list k3
must of a store put lists k0 v
same "a list has the keys of its node and keyspace" "$(keys a list)" "k1 k3 k5 k6 l"
same "a page ends where the shortest answer ends" "$(of d rpc call store list '3:all,4:list,1:k,0:,1:1,')" '2:k1,1:v,2:k1,'
same "a list at a level merges the replicas" "$(keys d list k --limit 4 --level all)" "k1 k2 k4 k5"
same "and continues after a key" "$(keys d list --after k5 --level all), $(keys d list k --after a)" "k6 l, k1 k2 k4 k5 k6"
same "an empty list" "$(of a store list nothing -o json)" "[]"
refused 1 "malformed request" of a rpc call store list '4:none,4:list,0:,0:,2:-1,'
same "the store in C" "$("$program" "$work/b/clusterd.sock")" "[][][d=4/1,][a=1/3,b=/0,][d=4/1,]"

head -c 524288 /dev/urandom >"$work/large"
for key in 1 2 3; do must of a store put large "$key" --level all <"$work/large"; done
of d store get large 1 | cmp - "$work/large" || fail "the largest value was changed"
same "a list of large values takes several pages" "$(keys d large --level all)" "1 2 3"
refused 1 "request fewer keys" of d store get large 1 2 3
refused 1 "request fewer keys" of d store get large 1 2 3 --level one
refused 1 "the limit is 524288" of a store put s k < <(cat "$work/large" && echo)
refused 1 "the limit is 512 KiB" of a store put s k </dev/zero
refused 1 "the limit is 1024" of a store put s "$(printf %01025d 0)" v
refused 1 "the limit is 128" of a store put "$(printf %0129d 0)" k v
refused 1 "at most 1000 keys" of a store delete s {0..1000}
big=$(printf %0100000d 0)
refused 1 "the limit is 786432" of a store put s k "$big" 2 "$big" 3 "$big" 4 "$big" 5 "$big" 6 "$big" 7 "$big" 8 "$big"
refused 1 "the key is empty" of a store put s k v '' v
refused 2 "the last key has no value" of a store put s k v k2
refused 2 "UTF-8" of a store put s $'\xff' v
refused 1 "level \"most\"" of a store put s k v --level most
refused 1 "malformed request" of a rpc call store put '4:none,1:s,1:k,99:v,'
refused 1 "malformed message" of a rpc call store.replica v1 garbage
refused 1 "put, get and delete" of a rpc call store scan
must lacks a k

kill -STOP "${pid_of[d]}"
of a store put s waiting v --level all 2>/dev/null &
writer=$!
until_true "a write waits for a paused node" holds a waiting v
must of a extension unload store
wait "$writer"
same "and fails when the store is unloaded" $? 1
kill -CONT "${pid_of[d]}"
until_true "the paused node is back" all_see 4 alive a b c d

# Anti-entropy.
reload sync_interval=20ms retention=1ms timeout=500ms
pairs=()
for key in {1..1000}; do pairs+=("$key" "value $key"); done
must of a store put bulk "${pairs[@]}"
must of a store put s doomed v
for name in b c d; do until_true "$name receives everything" caught_up "$name"; done
for name in a b c d; do until_true "$name purges its tombstones" metric_is "$name" tombstones 0; done
merged=$(metric b merged) bytes=$(metric b sync_bytes) rounds=$(metric b sync_rounds)
must of a store put s single v
until_true "one more write arrives" holds b single v
same "as one record" "$(metric b merged)" $((merged + 1))
bytes=$(($(metric b sync_bytes) - bytes)) rounds=$(($(metric b sync_rounds) - rounds + 1))
# A round that finds a difference costs 32 KiB of digests; the store holds 1.5 MiB.
[ $((bytes - 100 * rounds)) -lt 400000 ] || fail "$bytes bytes were transferred for one write"

kill -STOP "${pid_of[d]}"
refused 4 "level all was not reached: node d" of a store put s paused v --level all
kill -CONT "${pid_of[d]}"
until_true "the write reaches the node when it continues" holds d paused v
until_true "the paused node is back" all_see 4 alive a b c d

# A node returns with a value whose tombstone is gone everywhere. An old copy of its file stands for a node that missed
# the deletion, but whose later progress the others know.
must of d extension unload store
file=$(find "$work/d" -name store.db)
cp "$file" "$work/old.db"
must of d extension load store sync_interval=20ms retention=1ms
must of d store put s after_backup v --level all
must of a store delete s doomed --level all
for name in a b c d; do until_true "$name purges the tombstone" metric_is "$name" tombstones 0; done
kill_member d
rm -f "$file"*
cp "$work/old.db" "$file"
same "the old file has the deleted key" "$(sqlite3 "$file" "SELECT value FROM records WHERE instr(name, x'646f6f6d6564')")" v
come_back d
until_true "the killed node is back" all_see 4 alive a b c d
until_true "the stale node drops the deleted key" lacks d doomed
until_true "and recovers the write that it made after the copy" holds d after_backup v
declare -A rounds_of
for name in a b c; do rounds_of[$name]=$(metric "$name" sync_rounds); done
for name in a b c; do
	until_true "$name has run 10 more rounds" metric_reaches "$name" sync_rounds $((rounds_of[$name] + 10))
	must lacks "$name" doomed
done

# Without a Raft quorum.
must of a store put s stale v --level all
for name in b c d; do kill_member "$name"; done
timeout=500ms of a kv put k v >/dev/null 2>&1 && fail "kv is writable without a quorum"
must of a store put s alone v
must of a store delete s stale
until_true "a sees that it is alone" all_see 3 failed a
refused 1 "will still be replicated" of a store put s unreached v --level all
for level in one two three quorum local_quorum each_quorum all; do
	refused 1 "level $level needs" of a store get s alone --level "$level"
done
kill_member a
come_back a
must holds a alone v
same "the tombstone waits for the absent nodes" "$(metric a tombstones)" 1
come_back b
write_pair() { of b store put s pair v --level one 2>/dev/null; }
until_true "two of four nodes take a write at level one" write_pair
must holds a pair v
come_back c
come_back d
for name in b c d; do
	for key in alone unreached pair; do until_true "$name has $key" holds "$name" "$key" v; done
	until_true "$name has the deletion" lacks "$name" stale
done
until_true "the tombstone is purged after their return" metric_is a tombstones 0
must lacks a stale

# A damaged file is reported, and rebuilt by the next round.
must of d extension unload store
head -c 8192 /dev/urandom >"$file"
must of d extension load store sync_interval=1d
refused 1 "it is rebuilt as soon as" of d store get s alone
has "status shows the damage" "$(of d status -o json)" '"extension_store_damaged":1'
must of d extension unload store
must of d extension load store sync_interval=20ms
until_true "the file is rebuilt" holds d alone v
must test -s "$file.damaged"
until_true "an empty replica receives everything" caught_up d
of d store get large 3 | cmp - "$work/large" || fail "the largest value was changed by anti-entropy"
for name in a b c d; do stop_member "$name" || fail_with "$name" "$name did not stop cleanly"; done
finish

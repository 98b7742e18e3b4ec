#!/bin/bash
# What a node does with the directory it is given: its own, another's, damaged, newer, full. store.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"

# Runs a daemon that is expected to refuse, and gives what it says.
refusal() {
	local said
	said=$(timeout $((20 * slowness)) "$CLUSTERD" --data-dir "$data" --listen 127.0.0.1:0 "$@" 2>&1) && fail "it runs: $said"
	echo "$said"
}

# Options: the command line before the environment before the file.
mkdir "$work/etc"
printf 'name = "from-file"\nlog_level = debug\ntag = ["rack=r1"]\nlisten = "127.0.0.1:0"\n' >"$work/etc/clusterd.conf"
"$CLUSTERD" --config "$work/etc/clusterd.conf" --data-dir "$data" >"$work/node.log" 2>&1 &
node=$!
ctl status --wait >/dev/null || fail "the node does not get ready with a configuration file"
has "the file's name" "$(ctl status -o json)" '"node":"from-file"'
tagged() { [ "$(sql "SELECT tags FROM node")" = '{"rack":"r1"}' ]; } # the file is a little behind
until_true "its tags are in the catalog" tagged
same "the endpoint file" "$("$CLUSTERCTL" --address "$(head -n 1 "$data/endpoint")" status -o json | grep -c '"state":"primary"')" 1
has "a second daemon on the directory" "$(refusal)" "is in use by process $node"
kill -HUP "$node"
ctl status >/dev/null || fail "SIGHUP ends the node"
stop_node
CLUSTERD_NAME=from-environment "$CLUSTERD" --config "$work/etc/clusterd.conf" --data-dir "$data" >>"$work/node.log" 2>&1 &
node=$!
ctl status --wait >/dev/null
has "the environment's name" "$(ctl status -o json)" '"node":"from-environment"'
stop_node
echo 'nane = "x"' >"$work/etc/clusterd.conf"
has "a setting that does not exist" "$(refusal --config "$work/etc/clusterd.conf")" "clusterd.conf:1:1"
has "an option that does not exist" "$(refusal --nane x)" "--nane"
has "an address that is none" "$(refusal --listen 127.nowhere)" "nowhere"
read -ra tags <<<"$(printf -- '--tag t%s=1 ' {1..30})"
has "more tags than others could be told of" "$(refusal "${tags[@]}")" "tags of 900 bytes"
has "an address that others reach" "$(refusal --listen 0.0.0.0:0)" "loopback"

# A graceful stop waits for what runs, and leaves nothing outstanding.
start_node
ctl process register "$here/flows/bad.flow" >/dev/null
id=$(ctl workflow start Slow "$work/gate")
until_true "a call runs" sh -c "[ \"\$(sqlite3 -readonly '$data/catalog.db' \"SELECT state FROM pi_call WHERE instance = $id\")\" = running ]"
kill -TERM "$node"
until_true "a new call is refused" sh -c "'$CLUSTERCTL' --data-dir '$data' --timeout 1s workflow start Slow '$work/gate' 2>&1 | grep -q 'shutting down\\|cannot connect to a node'"
touch "$work/gate"
wait "$node" || fail "the node did not stop as it should"
node=
same "what ran has returned" "$(sql "SELECT state FROM pi_call WHERE instance = $id")" "done"
same "the workflow has its result" "$(sql "SELECT state, result FROM pi_instance WHERE id = $id")" 'completed|"slow"'

# A catalog from a newer version; a directory that is none; one that cannot be made.
cp -a "$data" "$work/kept"
sqlite3 "$data/catalog.db" "UPDATE meta SET value = value + 1 WHERE key = 'schema_version'"
has "a catalog from a newer version" "$(refusal)" "supports up to version"
rm -rf "$data" && cp -a "$work/kept" "$data"

# Damage in the middle of the log is refused, with the file and where; a torn tail is cut.
segment=$(ls "$data"/log/*.seg | head -n 1)
printf 'X' | dd of="$segment" bs=1 seek=300 conv=notrunc status=none
said=$(refusal)
has "a damaged record" "$said" "$(basename "$segment")"
has "where it is" "$said" "offset"
has "and what to do" "$said" "rejoin with an empty one"
rm -rf "$data" && cp -a "$work/kept" "$data"

# A catalog that cannot be read any more is noticed by whoever asks for something.
start_node
for file in "$data/catalog.db" "$data/catalog.db-wal"; do
	head -c "$(stat -c %s "$file")" /dev/urandom | dd of="$file" conv=notrunc status=none
done
ctl --timeout 1s sql "SELECT count(*) FROM pi_instance" >/dev/null 2>&1 && fail "it answers from a damaged catalog"
wait "$node" && fail "the node goes on with a damaged catalog"
has "a catalog that cannot be read ends the node" "$(tail -n 1 "$work/node.log")" "not a database"
node=
rm -rf "$data" && cp -a "$work/kept" "$data"
rm -f "$data"/catalog.db*
start_node
same "a lost catalog is made again from the log" "$(sql "SELECT state, result FROM pi_instance WHERE id = $id")" 'completed|"slow"'
stop_node
mv "$data" "$work/elsewhere"
touch "$data"
has "a directory that is a file" "$(refusal)" "not a directory"
rm -f "$data"
mv "$work/elsewhere" "$data"

# Nobody else writes the catalog.
start_node
sqlite3 -cmd ".timeout 10000" "$data/catalog.db" "UPDATE pi_instance SET result = 'forged'" # a transaction may be open
ctl --timeout 1s workflow start Slow "$work/gate" >/dev/null 2>&1
wait "$node" && fail "the node goes on after a foreign write"
has "a foreign write to the catalog" "$(tail -n 1 "$work/node.log")" "another program has written to the catalog"
rm -rf "$data"

# The log lets go of what the catalog has, also of a node that never runs for long.
head -c 600000 /dev/urandom | base64 -w0 >"$work/value"
fill() { for _ in {1..25}; do ctl kv put filler <"$work/value" >/dev/null || fail "the log cannot be filled"; done; }
start_node --log-tail 0
fill
stop_node
start_node --log-tail 0
fill
begins_later() { [ "$(ctl status -o json | sed 's/.*"log_first_index":\([0-9]*\).*/\1/')" -gt 1 ]; }
until_true "the log begins later than it did" begins_later
stop_node
rm -rf "$data"

# A full disk: nothing new is begun, what was acknowledged stays, and it goes on when there is room.
mkdir "$data"
if [ "$(id -u)" = 0 ] && mount -t tmpfs -o size=90m none "$data" 2>/dev/null; then
	trap 'for pid in $(jobs -p); do kill -9 "$pid" 2>/dev/null; done; wait 2>/dev/null; umount "$data"; cleanup' EXIT
	start_node
	ctl process register "$here/flows/paper.flow" >/dev/null || fail "the workflows are refused"
	same "before the disk is full" "$(ctl workflow start Countdown 1 --wait)" '"done"'
	head -c 60M /dev/zero >"$data/filler"
	ctl --timeout 2s workflow start Countdown 1 --wait >/dev/null # refused if the node has noticed already
	full() { "$CLUSTERCTL" --data-dir "$data" --timeout 300ms workflow start Countdown 1 2>&1 | grep -q "nearly full"; }
	until_true "nearly full: nothing new is begun" full
	ctl sql "SELECT count(*) FROM pi_instance" >/dev/null || fail "nothing can be read on a full disk"
	rm "$data/filler"
	runs() { [ "$(ctl --timeout 2s workflow start Countdown 1 --wait 2>/dev/null)" = '"done"' ]; }
	until_true "it goes on when there is room" runs
	# Others fill the disk while the node writes nothing: it is seen all the same.
	says_full() { ctl status -o json | grep -q "nearly full"; }
	has_room() { ! says_full; }
	for round in 1 2; do
		head -c 60M /dev/zero >"$data/filler"
		until_true "filled by others, round $round" says_full
		rm "$data/filler"
		until_true "empty again, round $round" has_room
	done
	# Or nobody else makes room: what is deleted then does.
	mount -o remount,size=200m "$data"
	head -c 1000000 /dev/zero >"$work/large"
	for i in $(seq 12); do ctl kv put "large/$i" <"$work/large" >/dev/null || fail "a key is refused"; done
	stop_node
	start_node --protect-disk false # the catalog's file has all of it now
	head -c "$(($(df --output=avail "$data" | tail -n 1) - 62 * 1024))K" /dev/zero >"$data/filler"
	until_true "filled by keys" says_full
	ctl setting set change_bytes_kept 1048576 || fail "a setting is refused on a full disk"
	ctl kv delete large/1 >/dev/null || fail "nothing can be deleted on a full disk"
	same "keys are deleted by prefix on a full disk" "$(ctl kv delete --prefix large/)" 11
	until_true "what was deleted makes room" has_room
	rm "$data/filler"
	mount -o remount,size="$(($(df --output=used "$data" | tail -n 1) + 80 * 1024))k" "$data"

	# A task that fills the disk, also while no node runs, keeps none from starting.
	cat >"$work/filler.flow" <<-'END'
		job filler { type = batch retries = 0
		  exec = ["sh", "-c", "while :; do cat /dev/zero >>filler 2>/dev/null; sleep 0.1; done"] }
	END
	filler=$(ctl job run "$work/filler.flow" | awk "{ print \$1 }")
	is_full() { [ "$(df --output=avail "$data" | tail -n 1)" -lt 4 ]; }
	until_true "a task fills the disk" is_full
	kill_node
	start_node --protect-disk false
	ctl job wait "$filler" 2>"$work/said" && fail "who has filled the disk is said to be well"
	has "who has filled the disk was ended" "$(cat "$work/said")" "disk usage too high: the node ran out of disk space"
	until_true "it goes on when a task was ended" runs

	# Nor does one that fills it with files, however small they are; and it is that one which is ended.
	mount -o remount,size=120m,nr_inodes=5000 "$data"
	cat >"$work/large.flow" <<-'END'
		job large { type = batch retries = 0
		  exec = ["sh", "-c", "head -c 10000000 /dev/zero >large; until [ -e enough ]; do sleep 0.1; done"] }
	END
	cat >"$work/files.flow" <<-'END'
		job files { type = batch retries = 0
		  exec = ["sh", "-c", "i=0; while :; do i=$((i + 1)); true >$i || sleep 0.1; done 2>/dev/null"] }
	END
	large=$(ctl job run "$work/large.flow" | awk "{ print \$1 }")
	written() { stat -c %s "$data"/allocations/*/work/large 2>/dev/null | grep -qx 10000000; }
	until_true "a task has a large file" written
	files=$(ctl job run "$work/files.flow" | awk "{ print \$1 }")
	no_files() { [ "$(df --output=iavail "$data" | tail -n 1)" -lt 1 ]; }
	until_true "a task takes all files" no_files
	kill_node
	start_node
	ctl job wait "$files" 2>"$work/said" && fail "who has taken all files is said to be well"
	has "who has taken all files was ended" "$(cat "$work/said")" "disk usage too high: the node ran out of disk space"
	for directory in "$data"/allocations/*/work; do touch "$directory/enough"; done
	ctl job wait "$large" >/dev/null || fail "who has taken few files was ended"
	until_true "it goes on when it has files again" runs
	stop_node

	# Nor does a question that sorts much fill it.
	SQLITE_TMPDIR=$data start_node
	sort="WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT hex(randomblob(500)) FROM n ORDER BY 1"
	ctl sql "$sort" >/dev/null 2>"$work/said" && fail "what is endless was sorted"
	has "a question that sorts too much is ended" "$(cat "$work/said")" "not enough disk space for its temporary files"
	until_true "the node goes on" runs
	stop_node
else
	echo "skipped: a full disk (no right to mount a small one)"
fi
finish

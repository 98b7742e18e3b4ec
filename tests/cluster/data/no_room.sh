#!/bin/bash
# A disk on which others leave no byte: the node ends, and its daemon starts it again when there is room. no_room.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"

mkdir "$data"
if ! mount -t tmpfs -o size=200m none "$data" 2>/dev/null; then
	echo "skipped: no right to mount a small disk"
	exit 77
fi
trap 'touch "$work/enough"; while umount -l "$data" 2>/dev/null; do :; done; cleanup' EXIT

head -c 900000 /dev/urandom >"$work/value"
take_all() { cat /dev/zero >>"$data/filler" 2>/dev/null; }
waits() { grep -q "will restart when disk space is available" "$work/node.log"; }
# Who has seen that the disk is full takes no puts any more, but a setting.
write_until_it_fails() {
	kill -0 "$node" 2>/dev/null || fail "the daemon has ended"
	ctl --timeout 300ms kv put large <"$work/value" >/dev/null 2>&1
	ctl --timeout 300ms setting set change_bytes_kept $((2000000 + RANDOM)) >/dev/null 2>&1
	waits
}
# A node that has seen the disk fill up has made a checkpoint, and settings then fit into the blocks that its WAL and its log
# already have. It also still takes deletions, and 64 of these transactions are half of the log's largest segment.
printf '{"key": "%01024d", "delete": true}\n' {1..128} | paste -sd, | sed 's/.*/{"then": [&]}/' >"$work/deletions"
delete_until_it_fails() { # URL
	local urls=()
	take_all # a node that is short of space frees some
	write_until_it_fails && return
	for _ in {1..64}; do urls+=("$1"); done
	curl -fs --fail-early -m $((20 * slowness)) -H "Authorization: Bearer $(cat "$data/token")" \
		-H 'Content-Type: application/json' -d "@$work/deletions" "${urls[@]}" >/dev/null
	waits
}
has_seen_full_disk() { take_all; grep -q -e "no space or inodes" -e "will restart" "$work/node.log"; }
fill() { # [slowly]
	local url
	url=$(sed -n 's/.* http: listening on //p' "$work/node.log" | tail -n 1)
	: >"$work/node.log"
	if [ $# = 1 ]; then
		head -c $(($(df -k --output=avail "$data" | tail -n 1) - 4096))K /dev/zero >>"$data/filler"
		until_true "the node sees the disk fill up" grep -q "nearly full" "$work/node.log"
		until_true "and sees that it is full" has_seen_full_disk
	fi
	until_true "a write fails, and the daemon says what comes of it" delete_until_it_fails "$url/v1/transactions"
}
start_has_failed() {
	take_all # a node that closes its files may leave some room
	write_until_it_fails && grep -q "vote.new: No space left" "$work/node.log"
}
takes() { ctl --timeout 1s kv put "$1" "$2" >/dev/null 2>&1; }
holds_nothing() {
	local threads=1
	! grep -q libtsan "/proc/$node/maps" || threads=2 # ThreadSanitizer has one of its own
	[ "$(ls "/proc/$node/task" | wc -l)" = $threads ] && [ -z "$(cat "/proc/$node/task/$node/children")" ] &&
		! { ls -l "/proc/$node/fd"; cat "/proc/$node/maps"; } 2>/dev/null | grep -q -e "$data" -e eventpoll
}

cat >"$work/long.flow" <<END
process Long() -> Int { exec = ["sh", "-c", "touch $work/called; until [ -e $work/enough ]; do sleep 0.1; done; echo 7"] }
workflow Waits() -> Int { Long() }
END
start_node --http 127.0.0.1:0
ctl process register "$work/long.flow" >/dev/null || fail "the workflow is refused"
instance=$(ctl workflow start Waits)
job=$(ctl submit /bin/sh -- -c "echo began >>$work/task; while [ -e $work/task ] && [ ! -e $work/enough ]; do sleep 0.1; done")
until_true "a call and a task run" test -e "$work/called" -a -e "$work/task"
takes kept 0 || fail "a key is refused"
chmod g+rw "$data/clusterd.sock" # as the service does, once
chgrp 1 "$data/clusterd.sock" 2>/dev/null
may_connect() { stat -c '%a %g' "$data/clusterd.sock"; }
allowed=$(may_connect)

for round in 1 2; do
	if [ "$round" = 1 ]; then fill slowly; else fill; fi
	until_true "a start fails, too" start_has_failed
	until_true "nothing is left of either" holds_nothing
	has "who asks is told of the disk" "$(ctl --timeout 1s kv get kept 2>&1)" "disk is nearly full"
	kill -HUP "$node"
	rm "$data/filler"
	until_true "it takes writes again, round $round" takes again yes
	same "in the same process" "$(cat "$data/lock")" "$node"
	same "who was let in still is" "$(may_connect)" "$allowed"
	same "what was acknowledged is there" "$(ctl kv get kept)" $((round - 1))
	takes kept "$round" || fail "a key is refused"
done
touch "$work/enough"
same "the workflow has gone on" "$(ctl workflow wait "$instance")" 7
ctl job wait "$job" >/dev/null || fail "the task has not ended well"
same "the task has run on" "$(cat "$work/task")" began

fill
stop_node
ok "it can be stopped while it waits"

rm "$data/filler"
same "of a disk with room nothing is said" "$(ctl --timeout 1s kv get kept 2>&1 | grep -c "nearly full")" 0
mount -o remount,nr_inodes=500 "$data"
has "one is full when the node would say so" "$(ctl --timeout 1s kv get kept 2>&1)" "no free inodes"
mount -o remount,nr_inodes=100000 "$data"
start_node --http 127.0.0.1:0
fill
mount -t tmpfs -o size=200m none "$data"
has_ended() { ! kill -0 "$node" 2>/dev/null; }
until_true "it ends when its directory is taken away" has_ended
same "and makes no new node there" "$(ls "$data")" ""
umount "$data"

take_all
: >"$work/node.log"
"$CLUSTERD" --data-dir "$data/other" --listen 127.0.0.1:0 2>"$work/node.log" &
until_true "a new node without room waits" waits
has "and says why" "$(cat "$work/node.log")" "No space left"
rm "$data/filler"
"$CLUSTERCTL" --data-dir "$data/other" --timeout $((60 * slowness))s status --wait >/dev/null || fail "it does not start when there is room"
finish

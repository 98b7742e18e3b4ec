#!/bin/bash
# What a node bears of the system around it: limits of open files, signals while it starts, a log that nobody reads.
#   surroundings.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"

files_of_node() { prlimit --pid "$node" --nofile --output "$1" --noheadings | tr -d ' '; } # SOFT or HARD

# It may open as many files as the system allows; what it starts has the limit that it was given itself.
ulimit -Sn 500
start_node
same "the node's limit of files" "$(files_of_node SOFT)" "$(files_of_node HARD)"
cat >"$work/limits.flow" <<-'END'
	job limits { type = service exec = ["sh", "-c", "ulimit -Sn; exec sleep 1000"] stop_grace = 1s }
END
id=$(ctl job run "$work/limits.flow" | awk '{ print $1 }')
ctl job wait "$id" --running || fail "a service does not run"
until_true "the limit of a task is what the node was given" eval '[ "$(ctl job logs "$id")" = 500 ]'
alloc=$(ctl sql "SELECT id FROM allocation WHERE job = $id" -o jsonl | tr -dc 0-9)
same "and so is that of a command beside it" "$(ctl allocation exec "$alloc" -- sh -c 'ulimit -Sn' </dev/null)" 500
ctl job stop "$id" >/dev/null || fail "it is not stopped"
ctl job wait "$id" >/dev/null 2>&1 # it outlives the node
stop_node

# SIGHUP asks a node to read its file again, also one that is still starting.
rm -rf "$data" "$work/node.log"
"$CLUSTERD" --data-dir "$data" --listen 127.0.0.1:0 >"$work/node.log" 2>&1 &
node=$!
until [ -e "$data/lock" ]; do kill -0 "$node" || fail "the node does not start"; done
is_ready() { kill -HUP "$node" && grep -q "is ready" "$work/node.log"; }
until_true "it starts, whoever sends it SIGHUP" is_ready
stop_node

# Nobody reads its log, and the pipe is full.
mkfifo "$work/pipe"
exec 3<>"$work/pipe"
dd if=/dev/zero of="$work/pipe" bs=4096 oflag=nonblock status=none 2>/dev/null
"$CLUSTERD" --data-dir "$data" --listen 127.0.0.1:0 2>"$work/pipe" &
node=$!
ctl --timeout $((20 * slowness))s status --wait >/dev/null || fail "a node whose log nobody reads stands still"
ok "a node goes on though nobody reads its log"
timeout 5 head -c 65536 <&3 >/dev/null
stop_node
has "what is missing there is counted" "$(timeout 5 head -n 1 <&3)" "lines because stderr was not being read"
finish

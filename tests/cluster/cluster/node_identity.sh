#!/bin/bash
# Copies of a node and machines that were replaced are refused. Nodes that restart, move or are rebuilt are not.
#   node_identity.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"
patience=60

# refused DIRECTORY NAME [OPTION...]: runs a node that must end by itself, and prints its log.
refused() {
	timeout $((60 * slowness)) "$CLUSTERD" --data-dir "$work/$1" --name "$2" --listen 127.0.0.1:0 --secret-file "$secret" "${@:3}" 2>&1
}
copy_disk() { kill -STOP "${pid_of[$1]}" && cp -a "$work/$1" "$work/$2" && kill -CONT "${pid_of[$1]}"; } # NODE DIRECTORY
is_member() { is a 1 "SELECT count(*) AS n FROM node WHERE name = '$1' AND state = 'alive' AND address = '$(address_of "$1")'"; }
is_down() { is a 0 "SELECT count(*) AS n FROM node WHERE name = '$1' AND state = 'alive'"; }
joins() { until_true "$1" is_member "$2" && { of "$2" status --wait >/dev/null || fail "$2 is not ready"; }; } # WHAT NODE
has_problem() { of a problems -o jsonl | grep node_refused | grep -q "$1"; }

start a
of a setting set voters 1 >/dev/null || fail "cannot set voters"
server=(--join "$(address_of a)") agent=(--join "$(address_of a)" --role agent)
start b "${server[@]}"
start c "${agent[@]}"
for name in b c; do joins "$name joins" $name; done
copy_disk b b-copy
copy_disk b b-older
copy_disk c c-copy
job_file once "job once { type = service  nodes = [\"c\"]  exec = [\"sh\", \"-c\", \"echo >>$work/starts; exec sleep 1000\"] }"
job=$(run_job a once)
until_true "a task runs" test -s "$work/starts"

has "a copy that advertises the original's address is refused" "$(refused b-copy b --advertise "$(address_of b)")" "already running at $(address_of b)"
has "so is an agent's with its own address" "$(refused c-copy c "${agent[@]}")" "already running at $(address_of c)"
for name in b c; do joins "the original $name stays" $name; done
same "no task has started again" "$(wc -l <"$work/starts")" 1
until_true "the copy is a problem" has_problem "a copy of this node"
of a job stop "$job" >/dev/null
until_true "the task stops" state_is a "$job" stopped

for generation in 2 3 4 5; do
	kill_member b
	has "the copy does not use a restart of the original" "$(refused b-copy b)" "delete $work/b-copy/refused"
	if [ $((generation % 2)) = 0 ]; then restart b; else rm "$work/b/endpoint" && start b; fi
	until_true "which returns, at the same address or another" is a $generation "SELECT generation FROM node WHERE name = 'b'"
	joins "and is ready" b
done
kill_member b
has "an older copy is refused while the original is down" "$(refused b-older b)" "old copy"
has "and cannot catch up by restarting" "$(refused b-older b)" "delete $work/b-older/refused"

# b is replaced at once, and c after it was removed.
first_b=$(value_of a "SELECT id FROM node WHERE name = 'b'")
kill_member c
mv "$work/b" "$work/b-first" && mv "$work/c" "$work/c-first"
start b "${server[@]}"
until_true "c has failed" is_down c
of a member remove c 2>/dev/null || fail "cannot remove c"
start c "${agent[@]}"
job_file held 'job held { type = service  nodes = ["b"]  exec = ["sleep", "1000"]  lost_after = 1h }'
joins "the successor of b joins" b
until_true "and has a task, which keeps its row after a removal" is a 1 "SELECT running FROM job WHERE id = $(run_job a held)"
for name in b c; do joins "a rebuilt $name joins" $name && kill_member $name; done
for name in b c; do until_true "and fails" is_down $name; done
stop_member a
restart a
said=$(refused b-first b)
has "a replaced machine does not get its name back" "$said" "another node has replaced this one"
has "neither does a removed one" "$(refused c-first c "${agent[@]}")" "another node has replaced this one"
until_true "that is a problem" has_problem "has replaced"
of a setting set problem_after 100ms
absent() { of a problems -o jsonl | grep node_unreachable | grep '"b"'; }
until_true "so is the absent successor" absent
same "without the address of the refused machine" "$(absent | grep -o '127.0.0.1:[0-9]*' | grep -vF "$(address_of b)")" ""
restart c "${agent[@]}"
joins "the successor returns" c

of a member remove "$(sed -n 's/.*member remove \([0-9]*\).*/\1/p' <<<"$said")" 2>/dev/null || fail "the remedy fails"
rm -r "$work/b" "$work"/b-first/{refused,endpoint} && mv "$work/b-first" "$work/b"
start b
joins "the remedy lets the first machine return" b
same "with its id" "$(value_of a "SELECT id FROM node WHERE name = 'b' AND state = 'alive'")" "$first_b"

job_file db 'job db { type = batch  nodes = ["c"]  exec = ["true"]  volumes = {data: "data"} }'
until_true "c gets a volume" state_is a "$(run_job a db)" completed
kill_member c
rm "$work/c/endpoint" && mv "$work/c" "$work/d"
start c "${agent[@]}"
joins "and is replaced again" c && kill_member c
until_true "its successor fails" is_down c
start d "${agent[@]}"
joins "a replaced machine can join under another name" d
same "without taking the volume along" "$(value_of a "SELECT node FROM volume")" c
finish

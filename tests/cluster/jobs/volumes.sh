#!/bin/bash
# A volume has one writer, keeps its task on its node, is never replaced by an empty one, and can be moved.
# Usage: volumes.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

start a
for name in b c; do start $name --role agent --join "$(address_of a)"; done
until_true "the nodes are known" capacity_is_known a 3
until_true "the cluster supports it" is a 1 "SELECT value >= 4 AS n FROM meta WHERE key = 'machine_version'"
run() { job_file "$1" "$2" && of a job run "$work/jobs/$1.flow" 2>&1; } # NAME TEXT
waits_for() { of a job status db | grep -qF "$1"; }
runs_on() { is a "$1" "SELECT node FROM endpoint WHERE job = 'db'"; }
starts_are() { [ "$(wc -l <"$work/$1-volumes/db/data.0/starts")" = "$2" ]; } 2>/dev/null
all_stop() { is a 0 "SELECT count(*) AS n FROM job WHERE finished_ms IS NULL"; }
refused() { has "$1 is refused" "$(run x "job x { exec = [\"true\"] $1 }")" "$2"; }

refused 'type = service volumes = {d: "d"} update = {canary: 1}' "would share"
refused 'type = periodic schedule = "@daily" volumes = {d: "d"} overlap = allow' "would share"
refused 'volumes = {d: "../d"}' "needs the path of a directory"
refused 'volumes = {d: "/d"} sandbox = false' "must be relative"
refused 'volumes = {d: "d", e: "d/e"}' "in another volume"
has "a volume-dir in the data directory is refused" \
	"$(timeout $((20 * slowness)) "$CLUSTERD" --data-dir "$work/x" --volume-dir "$work/x/v" --listen 127.0.0.1:0 2>&1)" "must lie outside"

cat >"$work/writer" <<EOF
exec 9>>var/data/lock
flock -n 9 || echo overlap >>$work/overlaps
echo "\$CLUSTERD_ALLOCATION" >>var/data/starts
trap 'sleep 0.3; exit' TERM
for _ in \$(seq "\$1"); do sleep 0.1; done
EOF
db() { # SETTINGS
	run db "job db { type = service exec = [\"sh\", \"$work/writer\", \"3000\"] volumes = {data: \"var/data\"}
		lost_after = 0s update = {min_healthy: 100ms} $1 }" >/dev/null
}
db 'nodes = ["b"]'
until_true "the task writes to its volume" starts_are b 1
db ''
until_true "an update keeps the data and the node" starts_are b 2
of a job stop db
db ''
until_true "so does a new job of the same name" starts_are b 3
until_true "it runs" runs_on b
has "the volume is listed with its size" "$(of a volume list -o json)" '"node":"b","state":"in use","bytes":'
has "job status shows it" "$(of a job status db)" "Volumes"
has "it cannot be deleted while in use" "$(of a volume delete db data 2>&1)" "in use"
has "nor forgotten" "$(of a volume forget db data 2>&1)" "in use"
same "which leaves it current" "$(of a volume list db | grep -c outdated)" 0
has "nor exported by mistake" "$(of a volume export db data 2>&1)" "--live"

db 'nodes = ["c"]'
until_true "an update that does not suit the volume's node says so" waits_for "is on b, which has no room"
of a job revert db --wait >/dev/null 2>&1 || fail "the update cannot be reverted"
has "and so does its plan" "$(of a job plan "$work/jobs/db.flow")" "stays with its volume on b"

kill_member b
until_true "the task waits for its node" waits_for "is on b, which is away"
rm -rf "${work:?}/b"
start b --role agent --join "$(address_of a)"
until_true "a rebuilt node keeps the volume" starts_are b 4

of a node drain b >/dev/null 2>&1 || fail "the drain fails"
until_true "the task waits for a drained node" waits_for "is on b, which is drained"
head -c 2500000 /dev/urandom >"$work/b-volumes/db/data.0/large"
of a volume export db data >"$work/data.tar" || fail "the export fails"
has "a truncated archive is refused" "$(head -c 512 "$work/data.tar" | of a volume import db data --node c 2>&1)" "incomplete"
same "and leaves nothing" "$(find "$work/c-volumes" -mindepth 1 -not -name db)" ""
has "an import does not overwrite" "$(of a volume import db data <"$work/data.tar" 2>&1)" "already has"
has "a move names the old copy" "$(of a volume import db data --node c <"$work/data.tar" 2>&1)" "still on b"
until_true "the task follows its volume" starts_are c 5
cmp "$work"/{b,c}-volumes/db/data.0/large || fail "the move has changed a file"
of a volume delete db data --node b || fail "the old copy cannot be deleted"
same "the old copy is gone" "$(find "$work/b-volumes" -mindepth 1 -not -name db)" ""

lose_directory() {
	of a job stop db
	until_true "the job stops" all_stop
	mv "$work/c-volumes/db/data.0" "$work/$1"
	db 'nodes = ["c"]'
	until_true "the task waits for a missing volume" waits_for "is missing on c"
}
lose_directory unmounted
has "the listing says so" "$(of a volume list db)" missing
has "the command that gives it up is complete" "$(of a job status db)" "clusterctl volume forget db data --task 0"
mv "$work/unmounted" "$work/c-volumes/db/data.0"
until_true "it starts when the directory is back" starts_are c 6
lose_directory lost
same "a missing volume leaves no copy behind" "$(of a volume forget db data 2>&1)" ""
until_true "a forgotten volume starts empty" starts_are c 1
of a job stop db
until_true "the job stops" all_stop

job_file db "job db { exec = [\"sh\", \"$work/writer\", \"3\"] volumes = {data: \"var/data\"} }"
of a process register "$work/jobs/db.flow" >/dev/null
for _ in 1 2 3; do of a job dispatch db >/dev/null; done
until_true "batch jobs take turns with one volume" starts_are c 4
until_true "they finish" all_stop
same "no two tasks had the volume at once" "$(cat "$work/overlaps" 2>/dev/null)" ""
of a volume delete db data || fail "the volume cannot be deleted"
same "a deleted volume is gone" "$(of a volume list -o json; ls -A "$work/c-volumes/db")" "[]"

if can_sandbox; then
	job_file boxed 'job boxed { nodes = ["a"] retries = 0 volumes = {far: "/srv/far", near: "near"}
		exec = ["sh", "-c", "echo x >>/srv/far/f && echo y >>near/f"] }'
	for _ in 1 2; do of a job run "$work/jobs/boxed.flow" --wait >/dev/null || fail "a sandbox cannot write its volumes"; done
	same "a sandbox mounts its volumes" "$(cat "$work"/a-volumes/boxed/{far,near}.0/f | xargs)" "x x y y"
fi
if [ "$(id -u)" = 0 ]; then
	chmod 711 "$work"
	job_file other 'job other { nodes = ["a"] retries = 0 user = "nobody" volumes = {d: "d"} exec = ["touch", "d/f"] }'
	of a job run "$work/jobs/other.flow" --wait >/dev/null || fail "another user cannot write its volume"
	same "the volume belongs to the task's user" "$(stat -c %U "$work/a-volumes/other/d.0")" nobody
else
	echo "skipped: the volume of another user, which needs root"
fi
finish

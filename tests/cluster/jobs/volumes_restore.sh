#!/bin/bash
# Volumes are newer than a restored catalog, and tasks outlive their data directory. No task starts on empty or outdated
# data, or beside another writer or an export.
# Usage: volumes_restore.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

join_b() { start b --role agent --join "$(address_of a)"; }
start a
join_b
until_true "the nodes are known" capacity_is_known a 2
until_true "the cluster supports it" is a 1 "SELECT value >= 4 AS n FROM meta WHERE key = 'machine_version'"
waits_for() { of a job status "$1" | grep -qF "$2"; }
starts_are() { [ "$(wc -l <"$work/$1-volumes/$2/d.0/starts")" = "$3" ]; } 2>/dev/null # NODE JOB COUNT
listed() { of a volume list "$1" -o json | grep -qF "\"node\":\"$2\",\"state\":\"$3\""; }
run() { # NAME SETTINGS SECONDS [OPTION...]: the task has no environment, like a program that overwrites it
	job_file "$1" "job $1 { volumes = {d: \"d\"} $2
		exec = [\"env\", \"-i\", \"/bin/sh\", \"-c\", \"echo \$\$ >>d/starts; exec /bin/sleep $3\"] }"
	of a job run "$work/jobs/$1.flow" "${@:4}" >/dev/null || fail "cannot run $1"
}

run moved 'nodes = ["a"]' 0 --wait
run away 'nodes = ["b"]' 0 --wait
run orphan 'nodes = ["b"] type = service' 120
until_true "the service runs" starts_are b orphan 1
of a snapshot save "$work/backup" >/dev/null
run late 'nodes = ["b"]' 0 --wait
of a volume export moved d | of a volume import moved d --node b 2>/dev/null
listed moved a outdated || fail "the copy that a move has left is not listed"
run moved '' 0 --wait

stop_member b
until_true "a node is away" listed away b unreachable
said=$(of a volume forget away d 2>&1) || fail "a volume of an absent node cannot be forgotten"
has "the command says what becomes of the copy" "$said" "outdated, even if it has the newest data"
run away '' 0 --wait
restart b --role agent --join "$(address_of a)"
until_true "a node that returns marks its old copy" listed away b outdated
has "and warns of that" "$(cat "$work/b.log")" "away/d.0 is now outdated"
listed late b unused || fail "it has also marked a current one"

# The export is stalled until something reads the pipe.
head -c 5000000 /dev/zero >"$work/b-volumes/late/d.0/large"
mkfifo "$work/go"
of a volume export late d | { head -c 1 >"$work/begun" && read -r <"$work/go" && cat >/dev/null; } &
export_pid=$!
until_true "the export begins" test -s "$work/begun"
has "a deletion is refused meanwhile" "$(of a volume delete late d 2>&1)" "is being exported"
listed late b unused || fail "the refused deletion has given the volume up"
run late '' 0
until_true "a task waits for an export" waits_for late "is being exported from b"
echo >"$work/go"
wait $export_pid
of a job wait late || fail "the task does not run after the export"

kill_member a
kill_member b
rm -rf "${work:?}/a"
mv "$work/b" "$work/b.old"
mkdir "$work/b.new"
ln -s b.new "$work/b"
"$CLUSTERCTL" snapshot restore "$work/backup" --data-dir "$work/a" >"$work/said" 2>&1 || fail "the restore fails"
has "it names the copies that it will use" "$(cat "$work/said")" \
	"places of volumes: 3 (away/d.0 on b, moved/d.0 on a, orphan/d.0 on b); see clusterctl volume adopt. A node that has been away"
start a
join_b

until_true "a volume from after the backup is found" listed late b unused
run late '' 0 --wait
starts_are b late 3 || fail "its task has started without its data"

run moved '' 0
until_true "a task does not use an outdated copy" waits_for moved "is an outdated copy on a"
until_true "its status offers the other" waits_for moved "b has a copy: \`clusterctl volume adopt moved d --task 0 --node b\`"
listed moved b copy || fail "the current copy is not listed"
has "a directory that is not there cannot be adopted" "$(of a volume adopt orphan d --node a 2>&1)" "clusterctl: "
of a volume adopt moved d --node b 2>/dev/null || fail "the current copy cannot be adopted"
until_true "the task follows it" starts_are b moved 3

run away '' 0
until_true "nor one whose node was away during the move" waits_for away "is an outdated copy on b"
of a volume adopt away d --node a 2>/dev/null || fail "the current copy cannot be adopted"
until_true "the task follows that, too" starts_are a away 2

until_true "a task waits for the writer from before the restore" waits_for orphan "another data directory on b"
has "and so does an export" "$(of a volume export orphan d 2>&1)" "stop the process"
kill "$(cat "$work/b-volumes/orphan/d.0/starts")"
until_true "it starts when that has ended" starts_are b orphan 2

kill_member b
rm -rf "${work:?}/b.new/"*
join_b
until_true "a node that is rebuilt in place ends the old task itself" starts_are b orphan 3
[ ! -e "/proc/$(sed -n 2p "$work/b-volumes/orphan/d.0/starts")/exe" ] || fail "the old task still runs"
of a job stop orphan
until_true "the jobs end" is a 0 "SELECT count(*) AS n FROM job WHERE finished_ms IS NULL"
finish

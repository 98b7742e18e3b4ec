#!/bin/bash
# After an upgrade from release 0.5, volumes get their stamps, and none makes its task wait. tools/checks/upgrade.sh runs this.
#   volumes.sh BUILD RELEASED_BUILD
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
new=$(realpath "$1") old=$(realpath "$2")
use() { CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$1/tools/clusterctl/clusterctl; } # BUILD
use "$old"
for file in node nodes job_words; do
	# shellcheck source=/dev/null
	. "$(dirname "$0")/../cluster/lib/$file.sh"
done

boot() { if [ "$2" = a ]; then "$1" a; else "$1" b --role agent --join "$(address_of a)"; fi; } # start|restart NODE
run() { # NAME SETTINGS SECONDS [OPTION...]
	job_file "$1" "job $1 { volumes = {d: \"d\"} $2 exec = [\"sh\", \"-c\", \"echo \$\$ >>d/starts; exec sleep $3\"] }"
	of a job run "$work/jobs/$1.flow" "${@:4}" >/dev/null || fail "cannot run $1"
}
starts() { of a volume export "$1" d --live | tar -xO ./starts | wc -l; }
move() { # FROM TO
	of a volume export moved d | of a volume import moved d --node "$2" 2>/dev/null || fail "cannot move a volume to $2"
	run moved '' 0 --wait
	of a volume delete moved d --node "$1" || fail "cannot delete the old copy on $1"
}

for name in a b; do boot start $name; done
until_true "the nodes are known" capacity_is_known a 2
until_true "the cluster is that of 0.5" is a 6 "SELECT value FROM meta WHERE key = 'machine_version'"
for name in a b; do
	run "on_$name" "nodes = [\"$name\"] type = service update = {min_healthy: 100ms}" 600
	run "idle_$name" "nodes = [\"$name\"]" 0 --wait
done
run moved 'nodes = ["a"]' 0 --wait
until_true "the services run" is a 2 "SELECT count(*) AS n FROM allocation WHERE state = 'running'"
of a setting set problem_after 100ms
of a snapshot save "$work/before" >/dev/null

use "$new"
for name in b a; do stop_with_tasks $name; done
for name in a b; do boot restart $name; done
until_true "both nodes are back" eval 'of a status --wait >/dev/null && of b status --wait >/dev/null && ! of a volume list | grep -q unreachable'
until_true "the services run again" is a 2 "SELECT count(*) AS n FROM allocation WHERE state = 'running' AND attempt > 1"
until_true "their volumes get stamps" is a 2 "SELECT count(stamp) AS n FROM volume WHERE job GLOB 'on_*'"
move a b
move b a
for name in a b; do
	run "idle_$name" '' 0 --wait
	of a job restart "on_$name" --wait >/dev/null 2>&1 || fail "the service on $name does not restart"
done
same "all have kept their data" "$(for job in {on,idle}_{a,b} moved; do starts "$job"; done | xargs)" "3 3 2 2 3"
until_true "all have stamps" is a 5 "SELECT count(stamp) AS n FROM volume"
same "no task has waited" "$(grep -h 'is waiting' "$work"/?.log)" ""
same "no volume was in doubt" "$(value_of a "SELECT subject FROM problem_record WHERE kind = 'volume_in_doubt'")" ""

for name in a b; do of a job stop "on_$name" --wait >/dev/null; done
for name in b a; do stop_member $name && rm -r "${work:?}/$name"{,-volumes}; done
mkdir -p "$work/a-volumes/on_a/d.0"
"$CLUSTERCTL" snapshot restore "$work/before" --data-dir "$work/a" >/dev/null 2>&1 || fail "the restore fails"
boot start a
until_true "a catalog without stamps does not accept the empty directory of a new disk" grep -q 'job on_a is waiting' "$work/a.log"
of a volume adopt on_a d || fail "cannot adopt it"
until_true "unless it is adopted" test -s "$work/a-volumes/on_a/d.0/starts"
finish

#!/bin/bash
# A project adopts what release 0.6 has started: that restarts no task, and the schedule, the volume and the instance go on.
#   adoption.sh BUILD BUILD_OF_0.6
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$2/tools/clusterctl/clusterctl
released=$2/src/daemon/clusterd
for library in node nodes; do
	# shellcheck source=/dev/null
	. "$(dirname "$0")/../cluster/lib/$library.sh"
done
patience=150
value() { of a sql "$1" | tail -n +2 | xargs; }
holds() { [ "$(value "$1")" = 1 ]; }

mkdir -p "$work"/app/{store,reports}
echo 'date +%N >>data/starts; exec sleep 600' >"$work/app/store/serve.sh"
cat >"$work/app/store/store.flow" <<'END'
job migrate { exec = ["true"] }
job store { type = service  exec = ["sh", "serve.sh"]  files = ["serve.sh"]  volumes = {data: "data"}  needs = "migrate" }
END
cat >"$work/app/reports/reports.flow" <<'END'
process Fetch() -> Number { exec = ["echo", "7"] }
workflow Report() -> Number { Fetch() }
workflow Approved() -> Number { do { signal("go") as Bool  Fetch() } }
job minutely { type = periodic  schedule = "* * * * *"  workflow = Report }
job paused { type = periodic  schedule = "* * * * *"  exec = ["true"] }
END

CLUSTERD=$released start a
of a status --wait >/dev/null
for name in b c; do CLUSTERD=$released start $name --join "$(address_of a)"; done
until_true "all servers vote" voters_are 3 a
for file in "$work"/app/*/*.flow; do of a job run "$file" >/dev/null; done
of a job pause paused
of a job scale store 2
of a workflow start Approved --key waiting >/dev/null
until_true "the store runs" holds "SELECT sum(created) = 2 AS both FROM volume"
until_true "the schedule has run" holds "SELECT count(*) > 0 AS ran FROM pi_instance WHERE process = 'Report'"
state() {
	value "SELECT a.id, a.state FROM allocation AS a JOIN job AS j ON j.id = job WHERE name <> 'paused'"
	value "SELECT id, name, version, count FROM job WHERE parent IS NULL"
	value "SELECT job, paused FROM schedule"
	find "$work" -name starts -exec cat {} + | sort
}
CLUSTERCTL=$1/tools/clusterctl/clusterctl
for name in a b c; do stop_with_tasks $name; done
for name in a b c; do restart $name; done
of a --timeout 60s status --wait >/dev/null
until_true "the cluster is upgraded" holds "SELECT value >= 8 AS upgraded FROM meta WHERE key = 'machine_version'"
has_restarted() { [ "$(find "$work" -name starts -exec cat {} + | wc -l)" = 4 ]; }
until_true "the store runs again" has_restarted
until_true "and is known to" holds "SELECT count(*) = 2 AS both FROM allocation AS a JOIN job AS j ON j.id = job
	WHERE name = 'store' AND a.state = 'running' AND a.attempt > 1"
before=$(state)

same "all definitions are adopted" "$(of a apply --project app "$work/app" | grep -c '@1: adopted$')" 7
same "a second plan is empty" "$(of a apply --project app --dry-run "$work/app" 2>/dev/null)" "no changes"
runs="FROM pi_instance WHERE process = 'Report'"
until_true "the schedule runs again" holds "SELECT count(*) > $(value "SELECT count(*) $runs") AS ran $runs"
same "no minute is missed" "$(value "SELECT max(started_ms) / 60000 - min(started_ms) / 60000 + 1 - count(*) $runs")" 0
same "the tasks, scales, pauses and volumes are the same" "$(state)" "$before"
of a workflow signal waiting go true
same "the instance finishes" "$(of a workflow wait waiting)" 7
of a project remove app >/dev/null
same "the volumes outlive the project" "$(find "$work" -name starts | wc -l)" 2
finish

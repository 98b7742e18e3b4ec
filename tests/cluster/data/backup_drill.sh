#!/bin/bash
# The checksum of a backup, what a restore says, and a paused restore.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/job_words.sh"

cd "$work" || exit 1
cat >work.flow <<END
import File
process Step(f: File) -> Text { exec = ["sh", "-c", "echo >>$work/steps; cat \$0", f]  stdout = text }
workflow Later(f: File) -> Text { Step(f) after (signal("go") as Bool) }
END
job_file web 'job web { type = service  exec = ["sleep", "100"]  lost_after = 1h }'
job_file tick "job tick { type = periodic  schedule = \"@every 1s\"  exec = [\"sh\", \"-c\", \"echo >>$work/ticks\"] }"
echo content >input
start old
until_true "the node is ready" agree old
of old process register work.flow >/dev/null || fail "the workflow is refused"
instance=$(of old workflow start Later input)
web=$(run_job old web)
run_job old tick >/dev/null
of old token create leaver --role write >/dev/null
of old kv put account balance-1000 >/dev/null
until_true "the service runs" running_are old "$web" 1
of old snapshot save backup.db --with-files 2>/dev/null || fail "no backup"
of old snapshot save --without-files /dev/stdout 2>/dev/null | cat >piped.db
of old job stop web >/dev/null
of old job stop tick >/dev/null
until_true "the old tasks end" is old 0 "SELECT count(*) AS n FROM allocation WHERE finished_ms IS NULL"
stop_member old

inspect() { "$CLUSTERCTL" snapshot inspect -o jsonl "$1" 2>&1; }
change() { printf 9 | dd of="$1" bs=1 seek="$2" conv=notrunc 2>/dev/null; }
for backup in backup.db piped.db; do
	has "$backup has a checksum" "$(inspect $backup)" '"checksum":"verified"'
	same "and is an ordinary database" "$(sqlite3 -readonly $backup "PRAGMA integrity_check")" ok
	size=$(stat -c %s $backup)
	for at in $(($(grep -abo balance-1000 $backup | head -n 1 | cut -d : -f 1) + 8)) $((size - 80)); do
		cp $backup bad.db
		change bad.db "$at"
		has "inspect finds a changed byte" "$(inspect bad.db)" "does not match its checksum"
		has "so does restore" "$(of bad snapshot restore bad.db 2>&1)" "does not match its checksum"
		[ ! -e bad ] || fail "a refused restore leaves a directory"
	done
done
head -c $(($(stat -c %s backup.db) / 512 * 512)) backup.db >earlier.db
has "a backup without a checksum opens" "$(inspect earlier.db)" '"checksum":"none"'
cp backup.db files.db
cp -r backup.db.files files.db.files
change files.db.files/* 2
has "inspect finds a damaged stored file" "$(inspect files.db)" "missing or damaged"

said=$(of new snapshot restore --paused backup.db 2>&1) || fail "no restore: $said"
for line in "tokens: 1 (leaver)" "schedules: 1 (tick)" "web" "workflows: 1 (Later $instance)"; do
	has "the restore points out $line" "$said" "$line"
done
rm -f ticks
start new
until_true "the restored node is ready" agree new
has "status says how to resume" "$(of new status)" "setting set paused false"
until_true "tasks of the old nodes do not count as running" running_are new "$web" 0
of new workflow signal "$instance" go true || fail "the signal is refused"
stop_member new
restart new
until_true "it is ready after a restart" agree new
sleep 2 # two times of the schedule
same "no task is placed" "$(value_of new "SELECT count(*) AS n FROM allocation WHERE finished_ms IS NULL")" 0
[ ! -e ticks ] || fail "the schedule has fired"
[ ! -e steps ] || fail "the step has run"
has "a drain says why it waits" "$(timeout=1s of new node drain new 2>&1)" "the cluster is paused"
of new node drain new --cancel >/dev/null || fail "the drain cannot be cancelled"

of new setting set paused false || fail "it cannot be resumed"
same "the step runs after resuming" "$(of new workflow wait "$instance")" '"content"'
until_true "so does the service" running_are new "$web" 1
until_true "and the schedule" test -e ticks
same "status has no problem" "$(status_field new problem)" ""
finish

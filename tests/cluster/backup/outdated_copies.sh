#!/bin/bash
# An outdated copy of a volume is set aside by a restore and after `volume forget`, and can be adopted again.
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
write() { # NODE WORD
	job_file db "job db { volumes = {d: \"d\"} nodes = [\"$1\"] exec = [\"sh\", \"-c\", \"echo $2 >>d/rows\"] }"
	of a job run jobs/db.flow --wait >/dev/null 2>&1 || fail "cannot write $2"
}
rows() { xargs <"$1-volumes/db/d.0/rows"; }
# shellcheck disable=SC2016 # the backquotes are those of the message
adopt_as_told() { eval "of a $(grep -o 'volume adopt[^`]*--from[^`]*' | tail -n 1)" || fail "the printed command fails"; }

start a
start b --role agent --join "$(address_of a)"
until_true "the nodes are known" capacity_is_known a 2
write a one
of a volume forget db d
write a two
same "the copy that was forgotten is used again" "$(rows a)" "one two"
succeeds "a move warns of a stopped job" "warning: job db could not start on b" of a volume move db d --node b
write b three
succeeds "forgetting names an older copy" "volume adopt db d --task 0 --node a" of a volume forget db d
write a four
same "which is not used" "$(rows a)" four
adopt_as_told <a.log
write a five
same "but can be adopted" "$(rows a)" "one two five"
same "which deletes nothing either" "$(cat a-volumes/db/d-old-*/rows)" four
of a volume forget db d
write b six
same "a copy that was forgotten earlier is not used" "$(rows b)" six

installed restic || exit 0
of a secret put password <password.txt >/dev/null
succeeds "backups are configured" created backup configure --later --repository "$work/repository" --password-secret password --schedule @yearly --no-prune
succeeds "a backup is taken" "with 1 volume" backup run
job_file db 'job db { type = periodic  schedule = "0 0 29 2 *"  volumes = {d: "d"}  user = "no-such-user"  exec = ["true"] }'
of a job run jobs/db.flow >/dev/null
of a volume forget db d
fails "a restore checks that the task could start" 'no user "no-such-user"' backup restore --volume db/d --node a
of a job stop db >/dev/null
said=$(backup restore --volume db/d --node a) || fail "an outdated copy blocks the restore: $said"
has "for a stopped job it warns" "$said" "warning: job db could not start on a"
write a seven
same "the task has the restored data" "$(rows a)" "six seven"
adopt_as_told <<<"$said"
same "and the outdated copy was kept" "$(rows a)" "one two five"
finish

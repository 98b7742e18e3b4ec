#!/bin/bash
# This build takes up a release's steps with resources, arrays, keys for reuse, released files and outbound-only agent (see
# generate_pipelines.sh), from its data directories and from its backup.
#   stored_pipelines.sh RELEASE CLUSTERD CLUSTERCTL
# shellcheck disable=SC2154 # variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/cluster_lib.sh"
tar -x --no-same-owner -f "$released/pipelines.tar.xz" || fail "cannot unpack the fixtures"
check_stored_rows a
open_gate
touch repaired

what_ran() { sort recorded | xargs && : >recorded; }
files_are() { [ "$(of "$1" file list "$2" -o jsonl | wc -l)" = "$3" ]; } # NODE INSTANCE COUNT

check_work_finishes() { # SERVER AGENT
	local label id completed outcome
	start "$1"
	start_outbound_agent "$1" "$2"
	same "the step that had the agent's GPU finishes" "$(of "$1" workflow wait running)" "\"3 $2 7 64\""
	same "and so does the one that waited for it" "$(of "$1" workflow wait waiting)" "\"4 $2 7 64\""

	for label in held ended; do
		id=$(value_of "$1" "SELECT id FROM job WHERE args ->> 'label' = '$label'")
		# A job of release 0.11 without retries does not repeat its lost task either.
		if [ $label = held ] && since 0.11; then completed=1; else completed=2; fi
		until_true "the $label array fails" is "$1" failed$completed "SELECT state || completed AS s FROM job WHERE id = $id"
		succeeds "it is retried" "" of "$1" job retry "$id" --wait
	done
	same "only the unfinished and the failed tasks have run" "$(what_ran)" "ended-1 held-1 held-2"

	until_true "a start with --release-files releases them" files_are "$1" running 0
	files_are "$1" released 0 || fail "a workflow has its released files again"
	files_are "$1" kept 2 || fail "a workflow has lost its files"
	succeeds "a reused result names its source" "workflow 1" of "$1" workflow show reused

	id=$(of "$1" workflow start Pipeline 1 --resume)
	until_true "a process is still paused" eval "of $1 workflow show $id | grep -q paused"
	succeeds "until it is resumed" "" of "$1" process resume Sum
	same "the release's keys find its results, so no step runs again" "$(of "$1" workflow wait "$id"):$(what_ran)" 2:
	# Release 0.11 keeps the keys of released results. They are reused until a server deletes the files, which a backup lacks.
	outcome=$(of "$1" workflow start Pipeline 2 --resume --wait):$(what_ran)
	{ since 0.11 && [ "$1$outcome" = a4: ]; } || same "released results are computed again" "$outcome" "4:repeat-2 write-2"
	stop_member "$2" || fail "the agent did not stop cleanly"
	stop_member "$1" || fail "the server did not stop cleanly"
}

echo "# the data directories"
check_work_finishes a b
echo "# the backup"
succeeds "the backup is restored" "" of restored snapshot restore backup.db
check_work_finishes restored new
finish

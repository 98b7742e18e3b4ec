#!/bin/bash
# This build takes up a release's declared outputs, kept instances, paused array, and values with files and with fields that
# cannot be read (see generate_outputs.sh), from its data directory and from its backup.
#   stored_outputs.sh RELEASE CLUSTERD CLUSTERCTL
# shellcheck disable=SC2154 # variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/outputs_lib.sh"
tar -x --no-same-owner -f "$released/outputs.tar.xz" || fail "cannot unpack the fixtures"
check_stored_rows a
open_gate

what_ran() { sort -u recorded | xargs && : >recorded; }
files_of() { # NODE INSTANCE: the names and lines of the files in its result
	of "$1" workflow wait "$2" --output-dir "out/$1/$2" >>ctl.log 2>&1 && (cd "out/$1/$2" && grep -r '' | sort -s -t : -k 1,1 | xargs)
}

check_work_finishes() { # NODE
	local array language
	start "$1" --resource turn=1
	start_carriers current "$1"
	same "a step that was running leaves its declared output" "$(files_of "$1" running)" "joined.txt:leaf joined.txt:1 joined.txt:4"

	array=$(value_of "$1" "SELECT id FROM job WHERE name = 'serial'")
	same "an array is still paused, and has its changed priority" "$(value_of "$1" "SELECT paused || ' ' || priority || ' ' || next_task AS s
		FROM job JOIN schedule ON job = id WHERE id = $array")" "1 70 1"
	succeeds "it is resumed" "" of "$1" job resume "$array"
	succeeds "and completes" "" of "$1" job wait "$array"
	same "only unfinished work has run" "$(what_ran)" "join serial-0 serial-1 serial-2"

	for language in Py Js; do succeeds "a function gets its signal" "" of "$1" workflow signal ${language}Carried go; done
	same "Python replays its files and unreadable fields" "$(files_of "$1" PyCarried)" "both.txt:script both.txt:leaf both.txt:leaf"
	same "TypeScript replays its file" "$(files_of "$1" JsCarried)" renamed:script
	[ -x "out/$1/JsCarried/renamed" ] || fail "a file has lost its mode"
	kill_workers

	succeeds "retention is shortened" "" of "$1" setting set retention 1s
	until_true "it deletes all instances but the kept one" is "$1" kept "SELECT group_concat(key) AS s FROM pi_instance"
	same "which has the files that its pattern found" "$(files_of "$1" kept)" "2-a:1 2-b:2"
	stop_member "$1" || fail "the server did not stop cleanly"
}

echo "# the data directory"
check_work_finishes a
echo "# the backup"
succeeds "the backup is restored" "" of restored snapshot restore backup.db
check_work_finishes restored
finish

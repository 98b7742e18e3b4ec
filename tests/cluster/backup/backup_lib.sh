# Shared by the tests of `clusterctl backup`. Source it with CLUSTERD and CLUSTERCTL set.
# shellcheck shell=bash
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$here/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$here/job_words.sh"

export XDG_CACHE_HOME=$work/cache
patience=60
cd "$work" || exit 1
mkdir -p jobs
printf 'correct horse' >password.txt

if hash restic 2>/dev/null; then
	"$here/../backup/quick_restic" "$work/quick-key"
	PATH=$work/quick-key:$PATH
fi

clusterctl() { "$CLUSTERCTL" "$@"; } # for commands of the manual; the nodes need none in their PATH
backup() { "$CLUSTERCTL" --data-dir "$work/a" backup "$@" 2>&1; }
succeeds() { # WHAT PART COMMAND...: the command succeeds, and its output has PART
	local output
	output=$("${@:3}" 2>&1) || fail "$1: $output"
	has "$1" "$output" "$2"
}
fails() { # WHAT PART COMMAND...
	local output
	output=$("${@:3}" 2>&1) && fail "$1: it succeeded: $output"
	has "$1" "$output" "$2"
}
backups_listed() { backup list -o jsonl | grep -c "\"location\":\"repository\",\"state\":\"$1\""; } # STATE
task_runs() { # JOB
	is a 1 "SELECT count(*) AS n FROM allocation AS a JOIN job AS j ON j.id = a.job
		WHERE j.name = '$1' AND a.state = 'running'"
}
has_problem() { of a problems | grep -q -- "$1"; }
# Nodes that start afterwards run the shell commands on standard input before restic.
wrap_restic() {
	mkdir bin
	printf '#!/bin/sh\n%s\nexec %s "$@"\n' "$(cat)" "$(command -v restic)" >bin/restic
	chmod +x bin/restic
	PATH=$work/bin:$PATH
}
backup_process() { # the id of the one that belongs to this test, without its children
	local pid
	# shellcheck disable=SC2013 # the lines are numbers
	for pid in $(grep -lsx clusterd-backup /proc/[0-9]*/comm | cut -d / -f 3); do
		[[ $(readlink "/proc/$pid/cwd") = "$work"/* ]] || continue
		grep -qx clusterd-backup "/proc/$(cut -d ' ' -f 4 "/proc/$pid/stat")/comm" || echo "$pid"
	done
}
recipe() { # NAME: the block of the manual that follows this mark
	awk -v mark="<!-- recipe: $1 -->" '$0 == mark { found = 1 } found && /^```/ { if (inside++) exit; next } inside' \
		"$here/../../../docs/operations/backup.md" "$here/../../../docs/reference/backups.md" \
		"$here/../../../docs/reference/store.md"
}

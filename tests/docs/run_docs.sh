#!/bin/bash
# Runs the commands of a document and compares what they print with what it says they print.
#   run_docs.sh DOCUMENT SOURCE_TREE [DIRECTORY OF PROGRAMS…]
#
# In a fenced block marked `console`, "$ " begins a command; it goes on after a backslash at the end of a line, and in lines that
# begin with "> ". The lines beneath are what it prints, stdout and stderr together; where there are none, it may print
# anything. "…" stands for anything within a line, and alone in its line for any lines, or none. A command succeeds, or else
# the last line of its output is "[exit code N]". Other blocks are not run.
# A block whose opening fence ends in "file=NAME" is saved as NAME before the next command.
# Readers do not see the lines "<!-- run: COMMAND -->", which runs a command, and "<!-- until: COMMAND -->", which repeats one
# until it succeeds.
#
# All commands of a document run in order in one shell, in a scratch directory that shows the source tree's files and is
# removed afterwards, with the programs on PATH. What is left running in the background is stopped at the end: a node that is
# started there finds CLUSTERD_DATA_DIR and a free port.
#
# A document with the line "<!-- starts in an empty directory -->" does not see the source tree.
# One with a line "<!-- needs: COMMAND -->" is skipped, with the exit code 77, on a machine where that command fails.
# The command can be one in tests/, such as can_sandbox.
# One with a line "<!-- run by: SCRIPT -->" needs what that script sets up. Its commands run only if RUN_DOCS_BY is SCRIPT.
#
# If RUN_DOCS_DEPLOY is set, a command "python3 NAME.py &" deploys that worker instead, with the variables that are named there.
#
# RUN_DOCS_PATH names a heading of docs/index.md whose numbered list begins with the document. The commands of the list's other
# pages then follow in the same shell and directory. Where pages start a node unseen, only the first does, with `clusterctl dev`
# as the index says. A later page that is run by a script has machines of its own, and is left to that script.
#
# Links to files of the source tree, and to headings in them, must resolve.
set -euo pipefail

document=$(realpath "$1")
source=$(realpath "$2")
shift 2
limit=$((${RUN_DOCS_SECONDS:-100} * ${CLUSTERD_TEST_SLOWNESS:-1}))

pages=("$document")
if [ -n "${RUN_DOCS_PATH:-}" ]; then
	mapfile -t listed < <(sed -n "/^## $RUN_DOCS_PATH\$/,/^## /s|^[0-9]\. [^(]*(\([^)]*\)).*|$source/docs/\1|p" "$source/docs/index.md")
	[ "${listed[0]:-}" = "$document" ] || { echo "the path $RUN_DOCS_PATH does not begin with $document" && exit 1; }
	for page in "${listed[@]:1}"; do
		if grep -q '^<!-- run by: ' "$page"; then echo "left to its script: $page"; else pages+=("$page"); fi
	done
fi

. "$(dirname "$0")/../unpacked_servers.sh"
needs=$(sed -n 's/^<!-- needs: \(.*\) -->$/\1 || exit 1/p' "${pages[@]}")
if ! PATH=$PATH:$(dirname "$0")/.. sh -ec "$needs" >/dev/null 2>&1; then
	echo "skipped: this fails here: $needs"
	exit 77
fi

scratch=$(mktemp -d "${TMPDIR:-/tmp}/clusterd-docs.XXXXXX")
# Tasks outlive their node, but not their supervisor.
# shellcheck disable=SC2317 # called by the trap
clean_up() {
	local pid
	for pid in $(grep -lszxF -e --supervise-1 /proc/[0-9]*/cmdline | xargs -r grep -lsaF "$scratch/" | cut -d / -f 3); do
		kill -9 "$pid" 2>/dev/null || true # it may have ended
	done
	# A router writes its status until it sees that its node and tasks are gone, and a killed process takes a moment to end.
	for _ in {1..100}; do
		rm -rf "$scratch" 2>/dev/null && break
		sleep 0.1
	done
	rm -rf "$scratch"
}
trap clean_up EXIT
mkdir "$scratch/steps" "$scratch/work"
if ! grep -qxF '<!-- starts in an empty directory -->' "$document"; then
	entries=()
	for entry in "$source"/*; do
		case ${entry##*/} in
		build | build-*) ;;
		*) entries+=("$entry") ;;
		esac
	done
	ln -s "${entries[@]}" "$scratch/work/"
fi

# Steps: N.command, N.expected, N.place. Also refuses a block that does not end.
awk -v steps="$scratch/steps" -v path="${RUN_DOCS_PATH:-}" -v deploys="${RUN_DOCS_DEPLOY+yes}" '
function end_step() {
	if (step != "") {
		close(step ".command")
		close(step ".expected")
	}
	step = ""
}
function begin_step() {
	end_step()
	step = sprintf("%s/%04d", steps, ++count)
	print FILENAME ":" FNR > (step ".place")
	close(step ".place")
	printf "" > (step ".expected")
}
/^[ \t]*```/ {
	fence = $0
	sub(/^[ \t]*/, "", fence)
	if (!inside) {
		inside = FNR
		console = fence ~ /^```[ \t]*console[ \t]*$/
		indent = length($0) - length(fence)
		if (match(fence, / file=[A-Za-z0-9_.-]+$/)) {
			begin_step()
			saved = step ".file"
			printf "" > saved
			printf "cp --remove-destination \"%s\" ./%s\n", saved, substr(fence, RSTART + 6) > (step ".command")
		}
	} else if (fence ~ /^```[ \t]*$/) {
		inside = console = 0
		if (saved != "")
			close(saved)
		saved = ""
		end_step()
	}
	next
}
saved != "" { print substr($0, indent + 1) > saved }
path != "" && $0 == "<!-- run: clusterd & clusterctl status --wait -->" {
	if (FNR != NR)
		next
	$0 = "<!-- run: clusterctl dev >../dev.log 2>&1 & until clusterctl status --wait; do sleep 0.1; done -->"
}
!inside && /^<!-- run: .* -->$/ {
	begin_step()
	print substr($0, 11, length($0) - 14) > (step ".command")
	end_step()
}
# A reader has started this worker long before the next command, which would otherwise warn that no worker is there.
!inside && deploys == "" && /^<!-- run: python3 [a-z_]+\.py & -->$/ {
	$0 = "<!-- until: clusterctl worker list -o json | grep -E \"pid.: ?$![,}]\" -->"
}
!inside && /^<!-- until: .* -->$/ {
	begin_step()
	print "until { " substr($0, 13, length($0) - 16) "; } >/dev/null 2>&1; do sleep 0.1; done" > (step ".command")
	end_step()
}
!console { next }
{
	line = substr($0, indent + 1)
}
line ~ /^\$ / {
	begin_step()
	print substr(line, 3) > (step ".command")
	unfinished = line ~ /\\$/
	in_command = 1
	next
}
step == "" {
	print FILENAME ":" FNR ": output without a command: " line
	bad = 1
	exit
}
unfinished || (in_command && line ~ /^> /) {
	sub(/^> /, "", line)
	print line > (step ".command")
	unfinished = line ~ /\\$/
	next
}
{
	in_command = 0
	print line > (step ".expected")
}
END {
	if (inside && !bad) {
		print FILENAME ":" inside ": this block does not end"
		bad = 1
	}
	exit bad
}' "${pages[@]}"

if [ -n "${RUN_DOCS_DEPLOY+set}" ]; then
	options=
	for name in PYTHONPATH PYTHONDONTWRITEBYTECODE $RUN_DOCS_DEPLOY; do options+=" --env \"$name=\$$name\""; done
	sed -i -E "s|^python3 ([a-z_]+\.py) &\$|clusterctl deploy --no-files$options -- \"\$(command -v python3)\" \"\$PWD/\1\"|" \
		"$scratch"/steps/*.command
	grep -qF 'clusterctl deploy --no-files' "$scratch"/steps/*.command || { echo "$document starts no worker" && exit 1; }
fi

# An extended regular expression for what is expected.
pattern_of() { # FILE
	local line part first special
	local not_newline=$'[^\n]*'
	printf '^'
	while IFS= read -r line; do
		if [ "$line" = … ]; then
			printf '(.*\n)?'
			continue
		fi
		first=yes
		while :; do
			part=${line%%…*}
			[ "$first" = yes ] || printf '%s' "$not_newline"
			first=no
			for special in \\ '[' ']' . '*' ^ '$' + '?' '(' ')' '{' '}' '|'; do part=${part//"$special"/\\"$special"}; done
			printf '%s' "$part"
			[[ $line == *…* ]] || break
			line=${line#*…}
		done
		printf '\n'
	done <"$1"
	printf '$'
}

compare() { # STEP STATUS
	local expected_status=0 line last=
	while IFS= read -r line; do last=$line; done <"$1.expected"
	if [[ $last =~ ^\[exit\ code\ ([0-9]+)\]$ ]]; then
		expected_status=${BASH_REMATCH[1]}
		sed -i '$d' "$1.expected"
	fi
	local place
	IFS= read -r place <"$1.place"
	place=${place#"$source"/}
	if [ "$2" -ne "$expected_status" ]; then
		echo "$place: \"$(cat "$1.command")\" ended with code $2, not $expected_status. It printed:"
		cat "$1.output"
		return 1
	fi
	[ -s "$1.expected" ] || return 0
	local pattern output
	pattern=$(pattern_of "$1.expected")
	output=$(cat "$1.output" && echo .)
	output=${output%.}
	if ! [[ $output =~ $pattern ]]; then
		echo "$place: \"$(cat "$1.command")\" printed:"
		cat "$1.output"
		echo "but the document says:"
		cat "$1.expected"
		return 1
	fi
}

# The shell of the document. It stops at the first step that is not as the document says.
session() {
	local step status
	set +eu
	set +o pipefail
	cd "$scratch/work" || exit 1
	trap 'stop_jobs' EXIT
	for step in "$scratch"/steps/*.command; do
		step=${step%.command}
		# shellcheck disable=SC1090 # made above
		source "$step.command" >"$step.output" 2>&1 </dev/null
		status=$?
		# The shell reports a killed background job during whichever command runs when it notices.
		sed -i -E '/\.command: line [0-9]+: +[0-9]+ (Killed|Terminated) /d' "$step.output"
		compare "$step" "$status" || exit 1
	done
	exit 0
}

# shellcheck disable=SC2086,SC2317 # a list of numbers; called by the trap
stop_jobs() {
	local status=$?
	trap - EXIT
	local running
	running=$(jobs -p)
	[ -z "$running" ] || kill -TERM $running 2>/dev/null
	wait
	exit "$status"
}

# The anchors of a page's headings: lower case, without punctuation, with hyphens for spaces.
anchors_of() { # FILE
	awk '/^[ \t]*```/ { inside = !inside } !inside && sub(/^#+ /, "") { print tolower($0) }' "$1" |
		LC_ALL=C sed 's/[^a-z0-9 _-]//g; s/ /-/g'
}

failed=0
declare -A anchors
# Links: [words](path), [words](path#part); not to other hosts.
while IFS= read -r link; do
	target=${document%/*}/${link%%#*}
	[[ $link != '#'* ]] || target=$document
	if [[ $link == *'#'* && $target == *.md && -f $target ]]; then
		: "${anchors[$target]=$(anchors_of "$target")}"
		[[ $'\n'${anchors[$target]}$'\n' != *$'\n'"${link#*#}"$'\n'* ]] || continue
	elif [ -e "$target" ]; then
		continue
	fi
	echo "${document#"$source"/}: the link to $link leads nowhere"
	failed=1
done < <(grep -o '](\([^)]*\))' "$document" | sed 's/^](//; s/)$//' | grep -v -e '^[a-z]*:' | sort -u)

count=$(find "$scratch/steps" -name '*.command' | wc -l)
wrapper=$(sed -n 's/^<!-- run by: \(.*\) -->$/\1/p' "$document")
if [ -n "$wrapper" ] && [ "$wrapper" != "${RUN_DOCS_BY:-}" ]; then
	[ -f "$source/$wrapper" ] || { echo "${document#"$source"/}: $wrapper does not exist" && exit 1; }
	count=0
fi
if [ "$count" -gt 0 ]; then
	for directory in "$@"; do
		PATH=$(realpath "$directory"):$PATH
	done
	unset CLUSTERD_ADDRESS CLUSTERD_CONFIG CLUSTERD_NAME
	export XDG_CONFIG_HOME=$scratch/config
	export PATH CLUSTERD_DATA_DIR=clusterd-data CLUSTERD_LISTEN=127.0.0.1:0 NO_COLOR=1 LC_ALL=C.UTF-8
	export CLUSTERD_ELECTION_TIMEOUT=2s # tests share the processors
	export PYTHONPATH=${RUN_DOCS_PYTHONPATH:-$source/sdk/python} PYTHONDONTWRITEBYTECODE=1 # as if the SDK were installed
	export document source scratch
	export -f session compare pattern_of stop_jobs
	timeout -k 10 "$limit" bash -c session || failed=$?
	[ "$failed" -ne 124 ] || echo "${document#"$source"/}: its commands took longer than $limit s"
fi
[ "$failed" -eq 0 ] || exit 1
echo "${document#"$source"/}: $count commands"

#!/bin/sh
# Installs clusterd with the lines of the manual, and runs the README's first example. Run it in a directory that has dist/, and
# in a network namespace of its own, because the example uses the default ports. It needs only a POSIX shell and awk.
#   first_example.sh wheel|npm|archive|deb|flow
# `wheel` also deploys that example. `flow` installs the archive and runs the first .flow file, for a system without Python.
# Without tools/ in the directory, the lines that build dist/ are left out. The wheels in index/ stand for a package index.
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
readme=$root/README.md
manual=$root/docs/operations/install.md
running=
export PIP_NO_INDEX=1 PIP_FIND_LINKS="$PWD/index"

fail() {
	echo "FAILED: $*" >&2
	tail -n 20 ./*.log >&2
	exit 1
}
trap '[ -z "$running" ] || { kill "$running" && wait "$running"; }' EXIT

# Prints the first fenced block that contains the text, which may be in its opening line.
block() { # PAGE TEXT
	awk -v text="$2" '
		index($0, text) && (inside || /^```/) { found = 1 }
		/^```/ { if (inside && found) { printf "%s", lines; exit } inside = !inside; lines = ""; next }
		{ lines = lines $0 "\n" }
		END { exit !found }' "$1" || fail "$1 has no block with $2"
}

# Runs the lines of a block in this shell. `clusterctl dev` keeps its terminal, so it runs in the background.
follow() { # PAGE TEXT
	lines=$(block "$@")
	# shellcheck disable=SC2162 # a backslash continues a line
	while IFS= read line <&3; do
		case $line in
		tools/*) [ -d tools ] || continue ;;
		esac
		echo "\$ $line"
		case $line in
		*'clusterctl dev '*)
			eval "exec $line" >dev.log 2>&1 &
			running=$!
			;;
		*) eval "$line" ;;
		esac
	done 3<<END
$lines
END
}

# The time that a person takes to open a second terminal.
await() { # COMMAND...
	for _ in $(seq 300); do
		"$@" >/dev/null 2>&1 && return
		sleep 0.2
	done
	fail "this never succeeds: $*"
}
has_workflow() { clusterctl process list | grep -qw Order; }
deployed_worker_has_run() { clusterctl job logs shop --all | grep -q 'reserved milk'; }

order_tea() { # PAGE
	await has_workflow
	follow "$1" '--wait    # prints' >order.log
	cat order.log
	[ "$(tail -n 1 order.log)" = "$(block "$1" '--wait    # prints' | sed 's/.*# prints //')" ] || fail "the result differs"
	await grep -q 'reserved' dev.log
	grep -q 'http://' dev.log || fail "there is no link to the web UI"
}

python_beside_server() {
	block "$readme" file=shop.py >shop.py
	follow "$manual" 'clusterctl dev -- python3'
	order_tea "$readme"
}

case $1 in
wheel)
	block "$readme" file=shop.py >shop.py
	follow "$manual" 'dist/clusterd_server-'
	follow "$readme" 'clusterctl dev -- '
	order_tea "$readme"
	follow "$manual" 'clusterctl deploy '
	cd .. # to the logs
	clusterctl workflow start Order milk 1 --wait
	await deployed_worker_has_run
	;;
npm)
	follow "$manual" 'npm install'
	block "$manual" file=shop.mjs >shop.mjs
	follow "$manual" 'node shop.mjs'
	order_tea "$manual"
	;;
archive)
	follow "$manual" 'tar -x'
	python_beside_server
	;;
deb) python_beside_server ;;
flow)
	follow "$manual" 'tar -x'
	block "$readme" file=hello.flow >hello.flow
	clusterd 2>node.log &
	running=$!
	await clusterctl status --wait
	example=$(block "$readme" 'clusterctl run hello.flow')
	[ "$(eval "$(echo "$example" | sed -n '1s/^\$ //p')")" = "$(echo "$example" | sed -n 2p)" ] || fail "the result differs"
	;;
*) fail "unknown route $1" ;;
esac
echo "ok - the first example runs ($1)"

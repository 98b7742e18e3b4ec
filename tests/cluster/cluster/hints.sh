#!/bin/bash
# Help fits the terminal, and common mistakes get the right advice.
#   hints.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1
export LC_ALL=C.UTF-8

# Examples are not wrapped, so that they can be copied.
widest() { sed '/^Example:$/,$d' | wc -L; }
words() { tr -s ' \n' '\n'; }
fits() { # COMMAND...
	local width
	for width in 60 80 120; do
		COLUMNS=$width "$@" --help >narrow
		[ "$(widest <narrow)" -le $width ] || fail "$* --help is $(widest <narrow) columns wide, not $width"
		cmp -s <(words <narrow) <(COLUMNS=1000 "$@" --help | words) || fail "wrapping changes the words of $* --help"
	done
	ok "the help of ${1##*/} ${*:2} fits"
}
fits "$CLUSTERD"
fits "$CLUSTERCTL"
fits "$CLUSTERCTL" job
fits "$CLUSTERCTL" submit
on_terminal=$(env -u COLUMNS script -qc "stty cols 60; '$CLUSTERD' --help" /dev/null </dev/null | tr -d '\r' | widest)
same "the width is the terminal's" "$((on_terminal > 50 && on_terminal <= 60))" 1
has "clusterd's options are grouped" "$("$CLUSTERD" --help | sed -n '/^HTTP and DNS:$/,/^$/p')" "--tls-cert"
same "and each is listed once" "$("$CLUSTERD" --help | grep -c '^  --')" $(($("$CLUSTERD" --markdown | grep -c '^- `--') + 4))

advises() { # CODE PART COMMAND...
	"${@:3}" >said 2>&1 </dev/null
	[ $? = "$1" ] || fail "${*:3} does not exit with $1: $(cat said)"
	has "${*:4}" "$(cat said)" "$2"
}
advises 2 'did you mean "kv put"?' ctl kv set a b
advises 2 'the first write with --namespace NAME creates' ctl namespace create staging
advises 2 'set CLUSTERD_CONTEXT=NAME' ctl context use dev
advises 2 'did you mean "kv delete"?' ctl kv revoke a
advises 2 'did you mean "setting list"?' ctl setting get retention
advises 2 'did you mean "job stop"?' ctl job cancel 1
advises 2 'did you mean "workflow show"?' ctl workflow get 1
advises 2 'did you mean "job stop"?' ctl stop job
advises 2 'use "job run FILE"' ctl apply -f web.yaml
advises 2 'use -o json' ctl job list --format json
advises 0 'clusterctl 0.' ctl version
for words in "job print" "compose state" "job prime" "job top" "job stats" "job stat" "node top" "kv gut" "config view" "backup top" "top job"; do
	# shellcheck disable=SC2086
	! ctl $words 2>&1 | grep -E '"[a-z]+ (stop|start|prune|put|set|save)[" ]' || fail "the hint for $words changes something"
done
ok "no hint leads from reading to changing"
advises 2 '"workflow wait", "job wait" or "compose wait"?' ctl wait 1
advises 2 'see clusterctl backup --help' ctl backup file
advises 2 'did you mean --data-dir?' ctl --data_dir x status
advises 2 'did you mean --data-dir?' "$CLUSTERD" --data_dir x
advises 2 'did you mean --listen?' "$CLUSTERD" --lisen=x
advises 2 'did you mean --version?' "$CLUSTERD" version
advises 2 "is a URL; write only HOST:PORT" "$CLUSTERD" --listen http://127.0.0.1:0
for key in DATA_DIR Data-Dir CLUSTERD_DATA_DIR; do
	echo "$key = x" >"$key.conf"
	advises 2 "did you mean \`data_dir\`?" "$CLUSTERD" --config "$key.conf"
done

start_node
url=$(head -n 1 "$data/http-endpoint")
advises 3 "does not use the HTTP API" ctl --address "$url" status
advises 3 "does not use the HTTP API" ctl --address "${url#http://}" --timeout 2s status
advises 3 "does not use the HTTP API" ctl --address "$url" --timeout 100ms status --wait
echo 'job once { exec = ["true"] }' >job.flow
advises 2 "clusterctl job run" ctl run job.flow
advises 1 'did you mean "retention"?' ctl setting set retension 1d
advises 2 "3600 means milliseconds: 3.6s; for seconds, write 3600s" ctl setting set retention 3600
advises 2 "write a plain number" ctl setting set retention_count 1m
same "neither changes its setting" "$(ctl setting list | grep -c retention)" 0
ctl setting set lost_after 0 || fail "0 needs a unit"
echo 'workflow Echo(time: Duration) -> Duration { time }' >echo.flow
advises 1 "clusterctl run FILE" ctl job run echo.flow
advises 0 "argument 1 (time) has no unit, so 5 means milliseconds: 5ms" ctl run echo.flow 5
same "the number keeps its meaning" "$(ctl run echo.flow 5 2>/dev/null)" 5
same "a unit causes no warning" "$(ctl run echo.flow 5s 2>&1)" 5000
stop_node
finish

#!/bin/bash
# Usage: contact.sh CLUSTERD CLUSTERCTL SLOW_SYNC_LIBRARY FAULT...
# Both SDKs leave a node that cannot serve them. Their tokens have scopes, so they cannot ask which node leads, and their
# polls would wait for ten minutes, so no timeout of a request can make the test pass.
# shellcheck disable=SC2154,SC2317 # variables of the libraries; functions that are called by name
[ -n "${CLUSTERD_NAMESPACES:-}" ] || ! hash npm 2>/dev/null || "$(dirname "$0")/../../../tools/npm-install"
# shellcheck source=/dev/null
. "$(dirname "$0")/../../cluster/lib/namespaces_lib.sh"
# shellcheck source=../typescript_lib.sh
. "$(dirname "$0")/../typescript_lib.sh"
namespaces_begin
export patience=60 PYTHONPATH=$root/sdk/python PYTHONDONTWRITEBYTECODE=1
cp "$tests"/coordination/program.* .

hosts a b c
for name in a b c; do
	SLOW_SYNC_FILE=$work/$name.delay LD_PRELOAD=$3 ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 \
		start "$name" --expect 3 --join "$(address_in a):9189" --http "$(address_in "$name"):9180" --http-insecure true
done
until_true "three servers vote" voters_are 3 a
cat >both.flow <<'FLOW'
process InPython() -> Text { retries = 9 }
process InNode() -> Text { retries = 9 }
workflow Both() -> [Text] { [InPython(), InNode()] }
FLOW
quietly of a process register both.flow
app=$(of a token create app --role app --workflows Both --keys my/)
worker=$(of a token create worker --role work --workflows 'In*')

programs=()
run() { # OUTPUT TOKEN COMMAND...
	: >"$work/$1.log"
	CLUSTERD_TOKEN=$2 "${@:3}" >>"$work/$1.log" 2>&1 &
	programs+=($!)
}
all_say() { for output in "${@:2}"; do grep -q "$1" "$work/$output.log" || return 1; done; }
prefer() {
	export CLUSTERD_URL=
	for name in "$1" $(others_of "$1"); do CLUSTERD_URL+=${CLUSTERD_URL:+,}$(address_in "$name"):9180; done
}
hold_locks() { # NAME TTL
	run python-lock "$app" python3 program.py lock "my/$1/python" "$2" 600
	run node-lock "$app" node program.js lock "my/$1/node" "$2" 600
	until_true "$1: the locks are held" all_say '^held' {python,node}-lock
}
end_programs() {
	same "$1: no lock was lost" "$(cat "$work"/{python,node}-lock.log | grep -v '^held')" ""
	kill -9 "${programs[@]}" 2>/dev/null
	wait "${programs[@]}" 2>/dev/null
	programs=()
}
are_following() { quietly of "$leader" workflow start Both --wait && all_say kind {python,node}-events; }
are_polling() { [ "$(status_field "$victim" watches)" -ge 4 ]; }

cut_off() { isolate "$1"; }
frozen() { kill -STOP "${pid_of[$1]}"; }
hung_disk() { echo 600000 >"$work/$1.delay"; } # It does not recover, so this fault comes last.
large_replies() { # The value that the polls wait for is large.
	nft "add table inet client; add chain inet client input { type filter hook input priority 0; }
		add rule inet client input ip saddr $(address_in "$1") meta length > 1400 drop"
}
forgotten_connections() {
	local ports
	ports=$(ss -Htn state established "dst $(address_in "$1"):9180" | awk '{ sub(/.*:/, "", $3); print $3 }' | paste -sd ,)
	inside "$1" nft add rule inet faults losses tcp dport 9180 tcp sport "{ $ports }" drop
	nft "add table inet client; add chain inet client input { type filter hook input priority 0; }
		add rule inet client input ip saddr $(address_in "$1") tcp sport 9180 tcp dport { $ports } drop"
}

check() { # FAULT
	local path began id
	until_true "the nodes agree on the leader" agree a b c
	read -r victim _ <<<"$(others_of "$leader")"
	prefer "$victim"
	# The second address is closed, or on a busy machine another node could answer before the new connection does.
	[ "$1" != forgotten_connections ] || CLUSTERD_URL=$(address_in "$victim"):9180,$(address_in "$victim"):1
	path="/v1/watch?key=my/$1&from=$(of "$leader" kv put my/start now)"
	run python-poll "$app" python3 program.py poll "$path"
	run node-poll "$app" node program.js poll "$path"
	run python-events "$app" python3 program.py async events
	run node-events "$app" node program.js events
	run python-worker "$worker" python3 program.py work InPython
	run node-worker "$worker" node program.js work InNode
	hold_locks "$1" 10
	until_true "$1: the workers serve, and the events arrive" are_following
	until_true "$1: the polls wait at $victim" are_polling
	"$1" "$victim"
	began=${EPOCHREALTIME/./}
	quietly of "$leader" kv put "my/$1" "changed$(printf %02000d 0)"
	id=$(of "$leader" workflow start Both)
	until_true "$1: the polls get the change" all_say changed {python,node}-poll
	until_true "$1: the events continue" all_say "\"instance\": *$id," {python,node}-events
	echo "# the clients took $(((${EPOCHREALTIME/./} - began) / 1000)) ms"
	quietly of "$leader" workflow wait "$id"
	echo "# the workflow took $(((${EPOCHREALTIME/./} - began) / 1000)) ms"
	[ "$1" != forgotten_connections ] || same "$1: no attempt has failed" \
		"$(of "$leader" sql "SELECT max(attempts) AS n FROM pi_call WHERE instance = $id" -o jsonl)" '{"n":1}'
	heal
	nft flush ruleset
	kill -CONT "${pid_of[$victim]}"
	end_programs "$1"
}

check_slow_leader() {
	until_true "the nodes agree on the leader" agree a b c
	prefer "$leader"
	echo 2000 >"$work/$leader.delay"
	hold_locks slow_leader 10
	for ((end = SECONDS + 11; SECONDS < end; )); do quietly of "$leader" kv put busy yes && sleep 0.5; done
	end_programs slow_leader
	rm "$work/$leader.delay"
}

for fault in "${@:4}"; do
	if [ "$fault" = slow_leader ]; then check_slow_leader; else check "$fault"; fi
done
finish

#!/bin/bash
# examples/standby on three machines. The active one is first cut off, and its successor then loses power.
#   standby_example.sh CLUSTERD CLUSTERCTL
# shellcheck source=tests/cluster/lib/namespaces_lib.sh
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
namespaces_begin
patience=60
service=$here/../../../examples/standby/service.py
export PYTHONPATH=$here/../../../sdk/python PYTHONDONTWRITEBYTECODE=1 CLUSTERD_URL='' CLUSTERD_TOKEN
declare -A copy

hosts a b c user
for name in a b c; do
	start "$name" --expect 3 --join "$(address_in a):9189" --http "$(address_in "$name"):9180" --http-insecure true
	CLUSTERD_URL+=${CLUSTERD_URL:+,}$(address_in "$name"):9180
done
until_true "three servers vote" voters_are 3 a
CLUSTERD_TOKEN=$(of a token create tickets --role write)
for name in a b c; do
	launch "$name" python3 "$service" serve "$(address_in "$name"):8000" >"$work/$name.state" 2>"$work/copy-$name.log" &
	copy[$name]=$!
done

one_is_active() {
	active=$(for name in "${!copy[@]}"; do [ "$(tail -n 1 "$work/$name.state")" != active ] || echo "$name"; done)
	[[ $active = [abc] && $active != "${1:-}" ]]
}
all_campaign() { [ "$(of a kv list election/tickets/ -o jsonl | wc -l)" = 3 ]; }
last=0
take_ticket() { # [FAILED MACHINE]
	local ticket from
	read -r _ ticket _ from < <(inside user python3 "$service" ask 2>>"$work/user.log") || fail "no ticket"
	[ "$ticket" -gt "$last" ] || fail "ticket $ticket follows ticket $last"
	last=$ticket
	until_true "exactly one copy is active" one_is_active "$@"
	same "it has given ticket $ticket" "$from" "$(address_in "$active"):8000"
	has "clusterctl sees it" "$(of "$active" election observe tickets --once)" "$from"
}

until_true "all copies campaign" all_campaign
take_ticket

isolate "$active"
take_ticket "$active"
heal
until_true "the copy that was cut off campaigns again" all_campaign
until_true "its node is back" agree a b c

power_off "$active"
unset "copy[$active]"
take_ticket "$active"
finish

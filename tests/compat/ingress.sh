#!/bin/bash
# The ingress of release 0.4 outlives the upgrade of its node. `enable` then takes over its account, certificates and local
# authority without an order. tools/checks/upgrade.sh runs this.
#   ingress.sh BUILD RELEASED_BUILD
# shellcheck disable=SC2016,SC2034,SC2154 # variables shared with the sourced file
new=$(realpath "$1") old=$(realpath "$2")
use() { CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$1/tools/clusterctl/clusterctl; } # BUILD
use "$old"
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/ingress/ingress_lib.sh"
hosts a
start a --volume-dir "$work/volumes"
start_pebble 3600
until_true "the node is ready" capacity_is_known a 1
web shop shop 'route = {host: "shop.example.com", port: "http"}'
web wiki wiki 'route = {host: "wiki.internal", port: "http"}'
timeout=2m of a ingress enable "${acme[@]}" >/dev/null 2>&1 || fail "the old ingress does not start"
of a ingress status --root-certificate >>"$root"
both_are_served() { serves https://shop.example.com/ shop && serves https://wiki.internal/ wiki; }
until_true "the old ingress serves" both_are_served
serial=$(serial_of shop.example.com) before=$(orders)

old_status=$(of a ingress status -o json) old_root=$(of a ingress status --root-certificate)
has "its certificates are valid" "$old_status" '"certificate":"valid"'
use "$new"
stop_with_tasks a
restart a --volume-dir "$work/volumes"
until_true "the cluster is upgraded" eval '[[ $(status_field a machine_version) -ge 6 ]]'
until_true "it serves again" both_are_served
has "the new client finds its certificates" "$(of a ingress status -o json)" '"certificate":"valid"'
same "and prints its root certificate" "$(of a ingress status --root-certificate)" "$old_root"

mv "$work/volumes/clusterd_ingress" "$work/away"
has "without the volume, enable is refused" "$(of a ingress enable "${acme[@]}" 2>&1)" "nothing was changed"
same "and changes nothing" "$(value_of a "SELECT type || (SELECT count(*) FROM secret) AS t FROM job
	WHERE name = 'clusterd_ingress' AND finished_ms IS NULL")" service0
mv "$work/away" "$work/volumes/clusterd_ingress"

timeout=2m of a ingress enable "${acme[@]}" >/dev/null || fail "the new ingress does not start"
until_true "the new ingress serves, under the same authorities" both_are_served
same "with the same certificate" "$(serial_of shop.example.com)" "$serial"
web blog blog 'route = {host: "blog.example.com", port: "http"}'
until_true "a new name is served" serves https://blog.example.com/ blog
same "only that was ordered" "$(orders)" $((before + 1))
same "with the same account" "$(grep -o 'now [0-9]* accounts' "$work/pebble.out" | sort -u)" "now 1 accounts"
same "the volume is kept" "$(value_of a "SELECT job FROM volume") $(ls "$work/volumes/clusterd_ingress")" "clusterd_ingress data.0"
finish

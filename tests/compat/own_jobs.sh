#!/bin/bash
# The jobs of backups, the ingress and notices get the definitions of release 0.11, whichever client and server meet. An
# upgrade therefore restarts none of them.
#   own_jobs.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
released=$("$(dirname "$0")/../../tools/released-build" 0.11 clusterd clusterctl) || exit
old=$released/tools/clusterctl/clusterctl
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/backup/backup_lib.sh"
hash restic 2>/dev/null || skip "restic is not installed"

# The ingress records the client's path, so both clients get the same one. Without Caddy, its rollout fails.
configure() { # CLIENT
	rm -f ctl
	cp "$1" ctl
	local ctl=(./ctl --data-dir "$work/a")
	succeeds "backups are configured" "Backups run" "${ctl[@]}" backup configure --later --repository "$work/r" \
		--password-secret pw --env 'NOTE=a "b"' --secret OTHER=url --keep-daily 02 --verify-parts 3 --timezone Asia/Tokyo
	succeeds "notices are enabled" "" "${ctl[@]}" notices enable --url-secret url --format text
	succeeds "and the heartbeat" "" "${ctl[@]}" heartbeat enable --url-secret url --schedule '0 0 1 1 *'
	fails "the ingress lacks Caddy" "" "${ctl[@]}" --timeout $((2 * slowness))s ingress enable --caddy /no/caddy \
		--email admin@example.com --acme-directory https://127.0.0.1:1/ --http-port 18080 --https-port 18443
	succeeds "and is disabled" "" "${ctl[@]}" ingress disable
}
definitions() { of a sql 'SELECT name, version, source FROM process ORDER BY 1, 2' -o json; }

CLUSTERD=$released/src/daemon/clusterd CLUSTERCTL=$old start a
of a status --wait >/dev/null
of a secret put pw <password.txt >/dev/null
printf http://127.0.0.1:1/ | of a secret put url >/dev/null
configure "$old"
same "release 0.11 has defined them" "$(value_of a "SELECT count(*) AS n FROM process")" 9
expected=$(definitions)
configure "$CLUSTERCTL"
same "today's client defines the same for a node of 0.11" "$(definitions)" "$expected"

stop_member a
restart a
until_true "the cluster is upgraded" is a 1 "SELECT value >= 13 AS upgraded FROM meta WHERE key = 'machine_version'"
configure "$CLUSTERCTL"
same "today's node defines the same" "$(definitions)" "$expected"
configure "$old"
same "the older client still works" "$(definitions)" "$expected"
finish

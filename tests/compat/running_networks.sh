#!/bin/bash
# A node of release 0.4 is upgraded while it has tasks in a network. Its router stays as long as it can do its job.
#   running_networks.sh BUILD BUILD_OF_0.4
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$1/tools/clusterctl/clusterctl released=$2/src/daemon/clusterd
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/networks/networks_lib.sh"
nft -c 'define tunnel = 1' 2>/dev/null || skip "release 0.4 needs an nft before 1.1.6"
hosts a b
mkdir "$work/bin"
PATH=$work/bin:$PATH

start_task() { # NAME SETTINGS
	service "$1" "network = \"shop\" nodes = [\"a\"] update = {drain: 0s} $2"
	until_true "task $1 runs" has_tasks "$1" 1
}
port_works() { PATIENCE=0.5 answers "$web" peer ask "$(address_in a)" 8080; }
begin_with_release() {
	CLUSTERD=$released start a
	until_true "the node of 0.4 is ready" capacity_is_known a 1
	start_task web "$(runs serve 80) ports = {p: {port: 8080, to: 80}}"
	web=$(tasks_of web) old_router=$(router_of a)
	until_true "its port works" port_works
}
is_replaced() { status_is a network_router_generation 2 && [ "$(router_of a)" != "$old_router" ] && port_works; }
nothing_failed() { same "no task has failed" "$(value_of a "SELECT count(*) AS n FROM allocation WHERE state <> 'running'")" 0; }
end() {
	stop_all
	until_true "stopping everything leaves nothing" eval '! has_leftovers a'
	stop_member a
	rm -rf "$work/a"
}

begin_with_release
start_task client "$(runs hold web 80)"
echoes() { cat "$work"/a/allocations/*/work/echoes 2>/dev/null | wc -l; }
has_echoed() { [ "$(echoes)" -gt "$1" ]; }
until_true "a connection is open" has_echoed 0
stop_member a
restart a
until_true "the upgraded node is ready" status_is a ready true
start_task second "$(runs serve 80)"
until_true "the connection outlives the upgrade" has_echoed $(($(echoes) + 10))
same "the old router has attached the new task" "$(router_of a)" "$old_router"
nothing_failed
of a job stop client >/dev/null
until_true "the client stops" has_tasks client 0
attempts=$(value_of a "SELECT count(*) AS n FROM allocation")

# NEWER_NFT may name an nft of 1.1.6 or later. Otherwise one of the old names is turned into a reserved word.
if [ -n "${NEWER_NFT:-}" ]; then
	ln -s "$NEWER_NFT" "$work/bin/nft"
else
	printf '#!/bin/sh\n[ "$1" != -f ] && exec %s "$@"\nsed "s/^define probes/define counter/" | %s "$@"\n' \
		"$(command -v nft)" "$(command -v nft)" >"$work/bin/nft" && chmod +x "$work/bin/nft"
fi
start_task third "$(runs serve 80)"
until_true "an nft that refuses the old rules has the router replaced" is_replaced
until_true "an old task reaches the new one" answers "$(tasks_of third)" peer_in "$web" ask third 80
same "no task was restarted" "$(value_of a "SELECT count(*) AS n FROM allocation")" $((attempts + 1))
has "the log says why" "$(cat "$work/a.log")" "replacing the router of release 0.4, because this version of nft refuses its rules"
end
rm "$work/bin/nft"
hash -r

begin_with_release
stop_member a
restart a --network-mtu 1200
until_true "the option network-mtu has it replaced too" eval 'is_replaced && status_is a network_mtu 1200'
nothing_failed
CLUSTERD=$released start b --role agent --join "$(address_of a)"
until_true "an agent of 0.4 joins" capacity_is_known a 2
has "the doctor names it" "$(of a doctor b 2>&1)" "b: no report: it runs a release before 0.5"
end
finish

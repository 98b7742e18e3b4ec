# shellcheck shell=bash
# Shared by generate_namespaces.sh and stored_namespaces.sh.
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
# shellcheck source=/dev/null
. "$(dirname "$0")/cluster_lib.sh"
# shellcheck source=/dev/null
. "$compat/functions_lib.sh"
patience=60
offers=(--offer-cpus 4 --offer-memory 8G --tag kind=cpu)
chmod 755 "$work" # Some work runs as other users.

staging() { of "$1" --namespace staging "${@:2}"; } # NODE WORD...
# A personal job stores the directory and the variables of its submitter, so those must exist on every machine.
with_token() { # NODE TOKEN WORD...
	env -i -C / PATH=/usr/bin:/bin "$CLUSTERCTL" --address "$(address_of "$1")" --token-file "$work/$2.token" --timeout 60s "${@:3}"
}

start_rule_workers() { # released|current NODE
	install_sdks "$1"
	cp "$compat"/rules.{py,js} "workers/$1"
	CLUSTERD_DATA_DIR=$work/$2 CLUSTERD_NAMESPACE=staging "$python" -B "workers/$1/rules.py" 2>>python.log &
	workers+=($!)
	CLUSTERD_DATA_DIR=$work/$2 CLUSTERD_NAMESPACE=staging node "workers/$1/rules.js" 2>>javascript.log &
	workers+=($!)
}

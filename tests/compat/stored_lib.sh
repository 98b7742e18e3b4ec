# shellcheck shell=bash
# Shared by generate_stored.sh and stored_data.sh. Source it with `release` and `fixture` set. The node of the fixture "stored"
# has the directory `data`. The fixture "servers" has that one too, and the servers b and c.
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
for library in ../cluster/lib/node ../cluster/lib/nodes compat_lib; do
	# shellcheck source=/dev/null
	. "$(dirname "$0")/$library.sh"
done

# Tokens and secrets are encrypted under the cluster secret, so the fixtures have a fixed one.
secret=$XDG_CONFIG_HOME/clusterd/secret
mkdir -p "${secret%/*}"
(umask 077 && echo "only for the compatibility tests" >"$secret")

for added in 0.2 0.3 0.4 0.5 0.6; do
	# shellcheck source=/dev/null
	! since $added || . "$compat/stored_${added}_lib.sh"
done

# Servers store each other's addresses. These are free, because the scripts run in a network namespace of their own.
declare -A port_of=([data]=7001 [b]=7002 [c]=7003)
start_server() { listen=127.0.0.1:${port_of[$1]} start "$@"; } # b|c [OPTION...]
start_first() { # [OPTION...]
	if [ "$fixture" = servers ]; then start_node --listen "127.0.0.1:${port_of[data]}" "$@"; else start_node "$@"; fi
}
leads() { # NAME
	of "$1" leader transfer "$1" >/dev/null 2>&1 || true
	[ "$(status_field data leader)" = "$1" ]
}

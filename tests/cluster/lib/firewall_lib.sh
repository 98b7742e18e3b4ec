# Faults of real networks that leave a link half working. Source it after namespaces_lib.sh, whose `heal` ends them.
# shellcheck shell=bash disable=SC2154 # variables of that file

filter() { # FROM TO RULE...
	inside "$2" nft add rule inet faults losses ip saddr "$(address_in "$1")" "${@:3}" || fail "nft refuses ${*:3}"
}
drop_connections() { filter "$1" "$2" tcp dport 9189 drop; }
refuse_connections() { filter "$1" "$2" tcp dport 9189 reject with tcp reset; }
drop_large_packets() { filter "$1" "$2" meta length \> 1400 drop; }
cut_link() { partition "$1" "$2"; }

# In both directions. `heal` does not end it.
limit_bandwidth() { # NAME RATE
	local i queue=(root tbf rate "$2" burst 32k latency 400ms)
	inside "$1" tc qdisc replace dev out "${queue[@]}" || skip "the system cannot limit bandwidth (tc with tbf)"
	for i in "${!host_names[@]}"; do
		[ "${host_names[i]}" != "$1" ] || tc qdisc replace dev "to-$((i + 1))" "${queue[@]}" || fail "tc refuses $2"
	done
}

# Each host gets a firewall that accepts only the packets of connections whose start it has seen.
track_connections() {
	local name
	for name in "${host_names[@]}"; do
		inside "$name" nft add rule inet faults input ct state invalid drop || skip "the system has no connection tracking"
		inside "$name" sh -c 'echo 0 >/proc/sys/net/netfilter/nf_conntrack_tcp_loose' || skip "cannot configure connection tracking"
	done
}
forget_connections() {
	local name
	for name in "${host_names[@]}"; do inside "$name" conntrack -F 2>/dev/null || fail "conntrack fails on $name"; done
}

# The kinds and subjects of the problems of nodes and links, on one line.
network_problems() { # NAME
	of "$1" sql "SELECT kind || ' ' || subject FROM problem WHERE kind IN ('link_broken', 'node_unreachable', 'disk_hung') ORDER BY 1" |
		tail -n +2 | xargs
}
network_problems_are() { [ "$(network_problems "$1")" = "$2" ]; }

# Machines behind masquerading routers that pass no UDP. Source it after namespaces_lib.sh.
# shellcheck shell=bash disable=SC2154,SC2034 # variables of that file

private_address=192.168.1.2

# Each machine has the same private address, and its own router, the host NAME-router.
hosts_behind_nat() { # NAME...
	local name
	for name in "$@"; do
		hosts "$name-router" "$name"
		address_of_host["$name"]=$private_address
		inside "$name" ip -b - <<-COMMANDS || fail "no private network for $name"
			link delete out
			link add out type veth peer name lan netns $networks/$name-router
			addr add $private_address/24 dev out
			link set out up
			route add default via 192.168.1.1
		COMMANDS
		inside "$name-router" sh -ec 'ip addr add 192.168.1.1/24 dev lan; ip link set lan up; echo 1 >/proc/sys/net/ipv4/ip_forward' ||
			skip "cannot turn forwarding on"
		inside "$name-router" nft -f - <<-'RULES' || skip "the system has no NAT"
			table ip router {
				chain leaving { type nat hook postrouting priority 100; oifname "out" masquerade; }
				chain arriving { type filter hook input priority 0; iifname "out" drop; }
				chain passing {
					type filter hook forward priority 0; policy drop;
					ct state established accept
					iifname "lan" tcp flags syn accept
				}
			}
		RULES
	done
}
router_forgets() { inside "$1-router" conntrack -F 2>/dev/null || fail "conntrack fails"; }
router_moves() { inside "$1-router" sh -ec "ip -4 addr flush dev out; ip addr add $2/16 dev out" || fail "the router keeps its address"; }

# Starts a copy of a running agent on another host, and waits until that has been refused.
copy_is_refused() { # AGENT HOST OPTION...
	mkdir -m 700 "$work/$2"
	kill -STOP "${pid_of[$1]}"
	tar -C "$work/$1" --exclude=allocations --exclude=work --exclude=clusterd.sock -c . | tar -C "$work/$2" -x
	kill -CONT "${pid_of[$1]}"
	inside "$2" timeout $((60 * slowness)) "$CLUSTERD" --data-dir "$work/$2" --name "$1" --secret-file "$secret" "${@:3}" >"$work/$2.log" 2>&1
	has "a copy of $1 is refused" "$(cat "$work/$2/refused")" "a data directory was copied"
	rm -r "${work:?}/$2"
}

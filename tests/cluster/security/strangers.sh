#!/bin/bash
# Who is not of the cluster: other nodes, datagrams and clients without the secret are refused, told why, counted; the node goes on.
# strangers.sh CLUSTERD CLUSTERCTL MISCHIEF
CLUSTERD=$1 CLUSTERCTL=$2 MISCHIEF=$3
. "$(dirname "$0")/../lib/node.sh"
secret="what this cluster is known by"
echo "  $secret" >"$work/secret"

# What a node does not start with.
refuses_to_start() { # what expected option…
	local what=$1 expected=$2 message
	shift 2
	message=$("$CLUSTERD" --data-dir "$work/other" "$@" 2>&1) && fail "it starts with $what"
	has "$what" "$message" "$expected"
}
chmod 644 "$work/secret"
refuses_to_start "a secret that everybody may read" "chmod o-rwx" --listen 127.0.0.1:0 --secret-file "$work/secret"
chmod 600 "$work/secret"
echo short >"$work/short"
chmod 600 "$work/short"
refuses_to_start "a secret that is too short" "5 bytes long; it must be 16" --listen 127.0.0.1:0 --secret-file "$work/short"
refuses_to_start "a secret that is not there" "No such file" --listen 127.0.0.1:0 --secret-file "$work/nothing"
refuses_to_start "no secret, but all interfaces" "secret-file" --listen 0.0.0.0:0
refuses_to_start "an address that nobody can reach" "other nodes cannot connect to that address" --listen 127.0.0.1:0 --secret-file "$work/secret" \
	--advertise 0.0.0.0:9189

start_node --secret-file "$work/secret"
address=$(head -n 1 "$data/endpoint")
well() { [ "$(ctl sql "SELECT 1" -o jsonl)" != "" ] || fail "after $1 the node is not well"; }
status_of() { ctl status -o json | grep -oE "\"$1\":[0-9]+" | head -n 1 | cut -d : -f 2; }

# Clients over TCP show a token; the socket is its owner's anyway.
same "mode of the token" "$(stat -c %a "$data/token")" 600
if installed openssl; then # others can make it, too
	same "the token" "$(cat "$data/token")" "$(printf 'client token' | openssl dgst -sha256 -hmac "$secret" | sed 's/.*= *//')"
fi
message=$("$CLUSTERCTL" --address "$address" status 2>&1) && fail "no token is asked for over TCP"
has "a client without a token" "$message" "authentication failed: a token is required"
has "is told where it is" "$message" "--token-file"
message=$(CLUSTERD_TOKEN=wrong "$CLUSTERCTL" --address "$address" status 2>&1) && fail "a wrong token is taken"
has "a client with a wrong token" "$message" "authentication failed: wrong token"
CLUSTERD_TOKEN=$(cat "$data/token") "$CLUSTERCTL" --address "$address" status >/dev/null || fail "the token is not taken"
ok "a client with the token of its environment"
"$CLUSTERCTL" --address "$address" --token-file "$data/token" status >/dev/null || fail "the token file is not taken"
ok "a client with a token file"
"$CLUSTERCTL" --address "$address" --data-dir "$data" status >/dev/null || fail "the token of the data directory is not taken"
ok "a client with the data directory's token"

# Other nodes.
peer() { # what expected argument…
	local what=$1 expected=$2 answer
	shift 2
	answer=$("$MISCHIEF" "$address" peer "$@") || fail "$what: no connection"
	has "$what" "$answer" "$expected"
	well "$what"
}
id=$(sql "SELECT id FROM node")
cluster=$(sql "SELECT value FROM meta WHERE key = 'cluster_id'")
peer "a node of the cluster" "open" hello "$secret" 4711 "$cluster"
peer "a node without a cluster yet" "open" hello "$secret"
peer "a node without TLS" "accepts only TLS" plain "$secret"
peer "a client token in place of a node's key" "a client token cannot be used to connect as a node" token "$secret"
peer "a node with another secret" "authentication failed" hello "this is not the secret"
peer "a node of another cluster" "the connecting side expects cluster 0123456789abcdef" hello "$secret" 4711 0123456789abcdef0123456789abcdef
peer "a node with the id of this one" "has the same id $id" hello "$secret" "$id" "$cluster"
peer "garbage of a node" "frame 3 at byte" garbage "$secret"
peer "an oversize frame of a node" "raft frame of 2139062143 bytes (limit 17825792)" oversize "$secret"
peer "a node that asks like a client" "may not send a request frame" request "$secret"
peer "a message that is none" "RaftMessage" message "$secret"
same "refused for a wrong key" "$(status_of proof)" 1
same "refused for plain text" "$(status_of plaintext)" 1
same "refused for their cluster" "$(status_of cluster)" 1
same "refused for their id" "$(status_of same_id)" 1
same "refused for their token" "$(status_of token)" 2
same "broke the rules after the greeting" "$(status_of peers_failed)" 4

# Datagrams.
same "datagrams of every bad kind" "$("$MISCHIEF" "$address" peer datagrams)" "5 datagrams"
all_refused() {
	local counts
	counts=$(ctl status -o json | grep -o '"datagrams_refused":{[^}]*}')
	[ "$counts" = '"datagrams_refused":{"size":3,"unknown":1,"seal":1,"replayed":0,"recipient":0}' ]
}
until_true "are refused, each for its reason" all_refused
same "none of them was taken" "$(status_of datagrams_received)" 0
well "bad datagrams"

# Nobody is kept out by those who say nothing.
coproc HOLD { "$MISCHIEF" "$address" peer silent; }
holder=$HOLD_PID # the shell forgets it when the process has ended
read -r held <&"${HOLD[0]}"
same "connections that say nothing" "$held" "1000 connections"
peer "a node beside 1,000 silent connections" "open" hello "$secret"
"$CLUSTERCTL" --address "$address" --data-dir "$data" status >/dev/null || fail "a client is kept out"
ok "a client beside 1,000 silent connections"
exec {HOLD[1]}>&-
wait "$holder" 2>/dev/null

kill -0 "$node" || fail "the node has ended"
grep -q "connection with .* failed" "$work/node.log" || fail "nothing in the log tells of those who were refused"
has "the log tells of them" "$(cat "$work/node.log")" "has a different cluster secret"
[ "$(grep -c 'connection with .* failed' "$work/node.log")" -lt 20 ] || fail "the log is full of them"
stop_node

# Listening everywhere, it tells others of the interface that leads out. In a network of its own, where that is allowed.
interfaces() {
	unshare -n bash -c '
		ip link set lo up && ip link add out type veth peer name in && ip addr add 10.9.8.7/24 dev out &&
			ip link set out up && ip link set in up || exit 9
		"$1" --data-dir "$3" --listen "$4:0" --secret-file "$5" 2>/dev/null &
		"$2" --data-dir "$3" status --wait >/dev/null && "$2" --data-dir "$3" status -o json | grep -oE "\"address\":\"[^\"]+:"
		kill $! && wait' interfaces "$CLUSTERD" "$CLUSTERCTL" "$work/out" "$1" "$work/secret" 2>/dev/null
}
has_network() { # WHAT NEEDS IT
	unshare -n ip link add out type veth peer name in 2>/dev/null && return
	echo "skipped: $1 (no right to create a network)"
	return 1
}
if has_network "the advertised address"; then
	same "the address that others are told" "$(interfaces 0.0.0.0)" '"address":"10.9.8.7:'
	same "the same with IPv6" "$(interfaces '[::]')" '"address":"10.9.8.7:'
fi

# Who names no secret has one of his own: what he starts on this machine works together, and nobody else gets in.
start_node
address=$(head -n 1 "$data/endpoint")
own=$XDG_CONFIG_HOME/clusterd/secret
same "modes of the user's own secret" "$(stat -c %a "$own" "$(dirname "$own")" | paste -sd ' ')" "600 700"
"$CLUSTERCTL" --address "$address" status >/dev/null || fail "the owner is refused over TCP"
ok "the owner needs no option over TCP"
ask_as_another() { XDG_CONFIG_HOME=$work/another "$CLUSTERCTL" --address "$address" status 2>&1; }
message=$(ask_as_another) && fail "another user gets in over TCP"
has "another user is refused" "$message" "authentication failed: a token is required"
has "is told where his secret would be" "$message" "derived from $work/another/clusterd/secret"
has "and what to do" "$message" "--token-file"
[ ! -e "$work/another" ] || fail "a client makes a secret"
XDG_CONFIG_HOME=$work/another "$CLUSTERD" --data-dir "$work/another-node" --listen 127.0.0.1:0 --name another --join "$address" \
	2>"$work/another.log" &
other=$!
until_true "a node of another user is refused, and told which secret it has" \
	grep -q "has a different cluster secret.*; this node's secret is in $work/another/clusterd/secret" "$work/another.log"
message=$(ask_as_another) && fail "another user with a secret gets in over TCP"
has "nor does he get in with his own secret" "$message" "authentication failed: wrong token"
kill -9 "$other"
wait "$other" 2>/dev/null
"$CLUSTERD" --data-dir "$work/second" --listen 127.0.0.1:0 --name second --join "$address" 2>"$work/second.log" &
other=$!
both_alive() { [ "$(ctl member list -o json | grep -o '"state":"alive"' | wc -l)" = 2 ]; }
until_true "a second node of the owner joins without an option" both_alive
kill "$other"
wait "$other"
stop_node

# Where no home can be written, the node's directory has the secret, also when there is a home the next time.
works_without_home() {
	"$CLUSTERCTL" --data-dir "$work/homeless" --timeout $((30 * slowness))s status --wait >/dev/null || fail "no node without a home: $(cat "$work/homeless.log")"
	same "the secret in its directory" "$(stat -c %a "$work/homeless/secret")" 600
	"$CLUSTERCTL" --address "$(head -n 1 "$work/homeless/endpoint")" --token-file "$work/homeless/token" status >/dev/null ||
		fail "its token is refused"
	kill "$other"
	wait "$other"
}
XDG_CONFIG_HOME=/dev/null/config "$CLUSTERD" --data-dir "$work/homeless" --listen 127.0.0.1:0 2>"$work/homeless.log" &
other=$!
works_without_home
has "the log says so" "$(cat "$work/homeless.log")" "cannot create secret file /dev/null/config/clusterd/secret"
cp "$work/homeless/token" "$work/homeless.token"
"$CLUSTERD" --data-dir "$work/homeless" --listen 127.0.0.1:0 2>"$work/homeless.log" &
other=$!
works_without_home
cmp -s "$work/homeless/token" "$work/homeless.token" || fail "a home that came back changes the secret"

# Its token is shown to this machine only, also where it would be the right one. In a network of its own, where that is allowed.
asked_at() { # ADDRESS
	unshare -n bash -c '
		ip link set lo up && ip link add out type veth peer name in && ip addr add 10.9.8.7/24 dev out &&
			ip link set out up && ip link set in up || exit 9
		"$1" --data-dir "$3" --listen 0.0.0.0:0 --secret-file "$4" 2>/dev/null &
		"$2" --data-dir "$3" status --wait >/dev/null && "$2" --address "$5:$(sed "s/.*://" "$3/endpoint")" status -o json 2>&1
		kill $! && wait' asked "$CLUSTERD" "$CLUSTERCTL" "$work/asked" "$own" "$1" 2>/dev/null
}
if has_network "which addresses get the token"; then
	has "the token is shown to this machine" "$(asked_at 127.0.0.1)" '"state":"primary"'
	has "and to no other address" "$(asked_at 10.9.8.7)" "10.9.8.7:"
	has "where one has to be named" "$(asked_at 10.9.8.7)" "authentication failed: a token is required"
fi
finish

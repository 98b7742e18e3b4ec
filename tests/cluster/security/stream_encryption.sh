#!/bin/bash
# Streams and services between clients with different tokens, through a relay that must find no payload, and
# their end when a token ends.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"

PATH=$(dirname "$CLUSTERCTL"):$PATH # A sandbox shows the clusterctl on the daemon's PATH.
(umask 077 && head -c 32 /dev/urandom | base64 >"$work/secret")
start_node --secret-file "$work/secret"
address=$(head -n 1 "$data/endpoint")
ctl token create one --role write >"$work/one" || fail "cannot create a token"
ctl token create reader --role read >"$work/reader" || fail "cannot create a token"
cp "$data/token" "$work/admin"

# TOKEN COMMAND...: replaces the shell, so that a background job is the client itself. "socket" has no token.
client() {
	local where=(--address "$address" --token-file "$work/$1")
	[ "$1" != socket ] || where=(--address "$data/clusterd.sock")
	exec "$CLUSTERCTL" "${where[@]}" --timeout $((20 * slowness))s "${@:2}"
}
relay() { # TOPIC
	local port
	ctl topic lookup "$1" --wait >"$work/found" || fail "$1 is not published"
	port=$(grep -o '127\.0\.0\.2:[0-9]*' "$work/found" | cut -d : -f 2)
	python3 "$here/recording_relay.py" "$port" "$work/$1" >"$work/$1.relay" &
	until_true "the relay of $1 listens" test -s "$work/$1.relay"
}
hides() { # TOPIC SIZE
	[ "$(wc -c <"$work/$1.tcp")" -gt "$2" ] || fail "the data of $1 did not pass the relay"
	same "the relay finds neither the data nor the name of $1" "$(grep -ac -e confidential -e "$1" "$work/$1.tcp")" 0
}

seq -f 'confidential line %g' 50000 >"$work/lines"
client one topic publish prices --advertise 127.0.0.2 --subscribers 2 <"$work/lines" 2>"$work/publisher.log" &
relay prices
client socket topic subscribe prices >"$work/first" 2>"$work/first.log" &
first=$!
(client reader topic subscribe prices >"$work/second" 2>"$work/second.log") || fail "$(cat "$work/second.log")"
wait $first || fail "$(cat "$work/first.log")"
cmp "$work/lines" "$work/first" || fail "the subscriber without a token missed messages"
cmp "$work/lines" "$work/second" || fail "the subscriber with a read token missed messages"
hides prices 2000000

client socket service announce mirror --tagged --advertise 127.0.0.2 -- cat 2>"$work/service.log" &
relay mirror
same "a write token calls a service that has no token" "$(client one service call mirror '"confidential"')" '"confidential"'
hides mirror 500
(client reader topic lookup mirror >/dev/null) || fail "a read token cannot look a topic up"
(client reader service call mirror 1 >/dev/null 2>"$work/refused") && fail "a read token called a service"
has "a read token cannot call it" "$(cat "$work/refused")" "write"

if can_sandbox; then
	cat >"$work/boxed.flow" <<'END'
job boxed {
	type = service
	exec = ["clusterctl", "service", "announce", "boxed", "--tagged", "--", "cat"]
	sandbox = true
}
END
	ctl job run "$work/boxed.flow" >/dev/null || fail "cannot run the job"
	same "a sandboxed task serves callers with its own credential" "$(client one service call boxed 3 --wait)" 3
	ctl job stop boxed >/dev/null || fail "cannot stop the job"
fi

same "a caller without a token gets a ticket" "$(client socket service call mirror 2)" 2

# Subscribers whose tokens end are stopped first, so that only the publisher can close their connections.
declare -A pid_of
follow() { # TOKEN
	client "$1" topic subscribe news --wait >"$work/$1.news" 2>"$work/$1.log" &
	pid_of[$1]=$!
}
connections_are() { # NUMBER: established ones, at the publisher's port
	[ "$(grep -cE "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$port") [0-9A-F:]+ 01 " /proc/net/tcp)" = "$1" ]
}
ctl token create revoked --role read >"$work/revoked" || fail "cannot create a token"
mkfifo "$work/news"
exec 4<>"$work/news"
client one topic publish news --subscribers 4 <"$work/news" 2>"$work/news.log" &
port=$(ctl topic lookup news --wait | grep -o '127\.0\.0\.1:[0-9]*' | cut -d : -f 2)
ctl token create recent --role read >"$work/recent" || fail "cannot create a token"
for token in revoked admin recent socket; do follow $token; done
echo before >&4
for token in "${!pid_of[@]}"; do until_true "$token subscribes" grep -q before "$work/$token.news"; done
logs=$(cat "$work/recent.log" "$work/socket.log")
connections_are 4 || fail "the test cannot see the publisher's connections"
kill -STOP "${pid_of[revoked]}" "${pid_of[admin]}"

ctl token revoke revoked >/dev/null || fail "cannot revoke the token"
until_true "the publisher disconnects a revoked token" connections_are 3

old_key=$(ctl cluster-secret status -o json | sed 's/.*"uses":"\([^"]*\)".*/\1/')
new_key=$(ctl cluster-secret add "$work/secret") || fail "cannot add a secret"
rotate() { kill -HUP "$node" && ctl cluster-secret "$1" "$work/secret" "$2" >/dev/null 2>&1; }
until_true "the new secret is used" rotate use "$new_key"
until_true "the old secret is removed" rotate remove "$old_key"
kill -HUP "$node"
until_true "the publisher disconnects the token of the removed secret" connections_are 2
echo after >&4
for token in recent socket; do until_true "$token still receives messages" grep -q after "$work/$token.news"; done
same "and they have reported no disconnection" "$(cat "$work/recent.log" "$work/socket.log")" "$logs"

ctl token revoke one >/dev/null || fail "cannot revoke the token"
until_true "a publisher whose token is revoked has no subscribers" connections_are 0
finish

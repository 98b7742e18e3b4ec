#!/bin/bash
# Runs the README's workflow with curl alone, over HTTP and over HTTPS, and checks the options of the listener.
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"

awk '/^```/ { inside = /file=hello.flow/; next } inside' "$here/../../../README.md" >"$work/hello.flow"

api() { # PATH [CURL OPTION...]
	curl --silent --noproxy '*' --max-time $((60 * slowness)) --header "Authorization: Bearer $(cat "$data/token")" \
		"${@:2}" "$(head -n 1 "$data/http-endpoint")$1"
}
is_ready() { [ -s "$data/http-endpoint" ] && api /v1/health --fail "$@" >/dev/null; }
start_plainly() {
	rm -f "$data/http-endpoint"
	"$CLUSTERD" --data-dir "$data" --listen 127.0.0.1:0 --name test "$@" 2>"$work/node.log" &
	node=$!
}
refusal() { "$CLUSTERD" --data-dir "$work/refused" --listen 127.0.0.1:0 "$@" 2>&1; }

start_plainly
until_true "the node is healthy" is_ready
has "the file is registered" "$(api /v1/definitions --data-binary "@$work/hello.flow")" '"name":"Hello","version":1'
same "the workflow runs" "$(api '/v1/workflows/Hello/start?wait=30s' --data '{"names": ["Ada", "Grace"]}')" \
	'{"id":1,"state":"completed","result":["hello, Ada","hello, Grace"]}'
has "SQL shows its calls" "$(api /v1/sql --data '{"sql": "SELECT process, state, result FROM pi_call ORDER BY ref"}')" \
	'"rows":[["Greet","done","\"hello, Ada\""],["Greet","done","\"hello, Grace\""]]'
has "a taken port is an error" "$(refusal --http "$(sed 's|http://||' "$data/http-endpoint")")" "cannot listen for HTTP"
stop_node

new_certificate() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=node.test \
		-addext subjectAltName=DNS:node.test,IP:127.0.0.1 -keyout "$work/key.pem" -out "$work/cert.pem" 2>/dev/null
}
new_certificate
start_plainly --http 127.0.0.1:0 --tls-cert "$work/cert.pem" --tls-key "$work/key.pem" --log-format json
trusted=(--cacert "$work/cert.pem")
until_true "the node is healthy over HTTPS" is_ready "${trusted[@]}"
has "the URL is an HTTPS one" "$(cat "$data/http-endpoint")" https://127.0.0.1:
has "the certificate's name is accepted" "$(api /v1/instances/1 "${trusted[@]}" --header 'Host: node.test')" '"completed"'
has "another name is refused" "$(api /v1/instances/1 "${trusted[@]}" --header 'Host: other.test')" '"status":403'
has "events stream over HTTPS" "$(api '/v1/events?instance=1' "${trusted[@]}")" 'event: end'
has "a large body is refused" "$(api /v1/kv/a "${trusted[@]}" -X PUT --header 'Content-Length: 99999999')" '"status":413'
new_certificate
until_true "a replaced certificate is served" is_ready "${trusted[@]}"
refusals_are() { [ "$(grep -c 'cannot read tls-key.*previous certificate stays in use' "$work/node.log")" = "$1" ]; }
rm "$work/key.pem"
until_true "a missing key is reported" refusals_are 1
kill -HUP "$node"
until_true "SIGHUP reads the files again" refusals_are 2
until_true "the previous certificate stays in use" is_ready "${trusted[@]}"
stop_node
new_certificate
same "every log line is JSON" "$(grep -cvE '^\{"time":"[^"]+Z","level":"[a-z]+","module":"[a-z]+","message":".*"\}$' "$work/node.log")" 0
has "the log has the URL" "$(cat "$work/node.log")" '"message":"listening on https://127.0.0.1:'

start_node --http off
same "--http off leaves no URL behind" "$(ls "$data"/http-endpoint 2>/dev/null)" ""
stop_node

has "plain HTTP needs loopback" "$(refusal --http 0.0.0.0:0)" "http-insecure"
has "the switch takes no value" "$(refusal --http 0.0.0.0:0 --http-insecure --version)" "clusterd 0."
has "a certificate needs its key" "$(refusal --tls-cert "$work/cert.pem")" "must be given together"
has "the key must fit" "$(refusal --tls-cert "$work/cert.pem" --tls-key "$work/cert.pem")" "is not the unencrypted PEM key"
finish

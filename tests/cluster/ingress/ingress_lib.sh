# For the tests of the ingress. Source it first, with CLUSTERD and CLUSTERCTL set. The script then runs in namespaces of
# its own, without a route out (lib/namespaces_lib.sh). It is the client and the ACME authority, at 10.77.0.1. Requests
# go to node `$via`, or `a`. A script that also needs compose_lib.sh or networks_lib.sh sources that first.
# shellcheck shell=bash disable=SC2034,SC2154 # variables that are shared with the other files
ingress_here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=/dev/null
[ -n "${compose_here:-}${networks_here:-}" ] || . "$ingress_here/../lib/namespaces_lib.sh"
# shellcheck source=/dev/null
. "$ingress_here/../../unpacked_servers.sh"
for program in caddy pebble pebble-challtestsrv curl openssl python3; do
	command -v $program >/dev/null || skip "$program is not installed"
done
if [ -z "${compose_here:-}${networks_here:-}" ]; then
	for file in node.sh nodes.sh job_words.sh; do
		# shellcheck source=/dev/null
		. "$ingress_here/../lib/$file"
	done
	namespaces_begin
fi
unset HTTP_PROXY HTTPS_PROXY http_proxy https_proxy
cd "$work/jobs" || exit 1
patience=90
trap 'if [ $? = 1 ]; then explain_failure >&2; fi; cleanup_namespaces 2>/dev/null' EXIT
explain_failure() {
	timeout=5s of a ingress status
	for job in clusterd_ingress clusterd_issuer; do timeout=5s of a job logs $job --stderr | tail -n 15 | cut -c 1-600; done
}

# start_pebble SECONDS: an authority whose certificates last that long. It resolves every name to node a, and refuses
# forbidden.example.com. `acme` then holds the options that select it, and `root` the file that clients trust.
start_pebble() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble -days 1 \
		-addext subjectAltName=IP:10.77.0.1 -keyout "$work/pebble.key" -out "$work/pebble.pem" 2>/dev/null
	cat >"$work/pebble.json" <<-JSON
		{"pebble": {"listenAddress": "10.77.0.1:14000", "managementListenAddress": "10.77.0.1:15000",
		  "certificate": "$work/pebble.pem", "privateKey": "$work/pebble.key", "httpPort": 80, "tlsPort": 443,
		  "certificateValidityPeriod": $1, "domainBlocklist": ["forbidden.example.com"]}}
	JSON
	pebble-challtestsrv -dns01 127.0.0.1:8053 -management 127.0.0.1:8055 -http01 '' -https01 '' -tlsalpn01 '' \
		-defaultIPv4 "$(address_in a)" -defaultIPv6 '' >"$work/names.out" 2>&1 &
	PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -config "$work/pebble.json" -dnsserver 127.0.0.1:8053 \
		>"$work/pebble.out" 2>&1 &
	pebble=$!
	root=$work/root.pem
	until_true "the authority runs" curl -sf --cacert "$work/pebble.pem" -o "$root" https://10.77.0.1:15000/roots/0
	acme=(--email Admin+tls@example.com --acme-directory https://10.77.0.1:14000/dir --acme-root "$work/pebble.pem")
}

get() { curl -s --max-time $((30 * slowness)) --cacert "$root" --connect-to "::$(address_in "${via:-a}"):" "$@"; }
serves() { [ "$(get "$1")" = "$2" ]; } # URL BODY
serial_of() { # HOST
	openssl s_client -connect "$(address_in "${via:-a}"):443" -servername "$1" </dev/null 2>/dev/null | openssl x509 -noout -serial
}
is_renewed() { local now && now=$(serial_of "$1") && [ "$now" != "$2" ]; } # HOST SERIAL
route_status() { of a ingress status -o jsonl | grep -F "\"job\":\"$1\""; }  # JOB
status_has() { route_status "$1" | grep -qF "$2"; }                          # JOB TEXT
resolve_to() { curl -sf -d "{\"ip\": \"$(address_in "$1")\"}" http://127.0.0.1:8055/set-default-ipv4; } # HOST
# own_certificate NAME: writes own.pem and own.key, which clients then trust.
own_certificate() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=own $RANDOM" -days 9 \
		-addext "subjectAltName=DNS:$1" -keyout own.key -out own.pem 2>/dev/null
	cat own.pem >>"$root"
}
orders() { grep -c 'Added order' "$work/pebble.out"; }

# web NAME TEXT SETTINGS: starts or updates a service that responds with that text.
web() {
	job_file "$1" "job $1 {
		type = service  ports = [\"http\"]  files = [\"web.py\"]  exec = [\"python3\", \"-SE\", \"web.py\", \"$2\"]
		health = {tcp: \"http\", interval: 200ms, grace: 1m}  $3 }"
	cp "$ingress_here/web.py" .
	of a job run "$1.flow" >/dev/null || fail "job $1 is refused"
}
settle() { timeout=$((5 * slowness))m of a job rollout "$1" --wait >/dev/null 2>&1 || fail "$(of a job status "$1")"; }

start_client() { # HOST PATH
	: >"$work/requests"
	python3 -B "$ingress_here/client.py" "$(address_in a)" "$1" "$2" "$root" "$work/stop" >>"$work/requests" &
	client=$!
}
stop_client() { touch "$work/stop" && wait "$client" && rm "$work/stop"; }
has_succeeded() { [ "$(grep -c '^ok' "$work/requests")" -ge "$1" ]; }
requests_succeed() { until_true "requests succeed $1" has_succeeded $(($(grep -c '^ok' "$work/requests") + 20)); }

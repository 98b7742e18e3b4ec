#!/bin/bash
# `clusterctl ingress` on one node: its options, how requests are routed, both kinds of authority, and the status.
#   ingress.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/ingress_lib.sh"
hosts a
start a
start_pebble 3600
until_true "the node is ready" capacity_is_known a 1

refused() { # TEXT OPTION...
	local output
	output=$(of a ingress enable "${@:2}" 2>&1) && fail "accepted: ${*:2}"
	has "refused: $1" "$output" "$1"
}
# Even if a check were missing, Caddy would be sent only to the test's authority.
directory=(--acme-directory https://10.77.0.1:14000/dir)
refused "give --email" "${directory[@]}"
refused "--email must be" "${directory[@]}" --email 'admin@example.com }'
refused "cannot be combined" --local "${directory[@]}"
refused "begins with https://" --email admin@example.com --acme-directory 10.77.0.1:14000
refused "different numbers" --local --http-port 443
refused "from 1s to 1d" --local --renew-check 0s
refused "has no certificate" "${directory[@]}" --email admin@example.com --acme-root "$work/pebble.key"
refused "must be an IP address" --local --trusted-proxy 10.0.0.0/33
refused "there is no node named" --local --node elsewhere
has "a refusal starts nothing" "$(of a ingress status 2>&1)" "not enabled"
refused "needs the program /no/caddy" --local --caddy /no/caddy

quick='update = {min_healthy: 0s, drain: 0s}'
web shop front "route = {host: \"Shop.example.com\", port: \"http\"} $quick"
web shop_API api "route = {host: \"shop.example.com\", path: \"/api\", port: \"http\"} $quick"
web everywhere any "route = {path: \"/any\", port: \"http\"} $quick"
web wiki wiki "route = [{host: \"wiki.internal\", path: \"/wiki\", port: \"http\"}, {host: \"$(address_in a)\", port: \"http\"},
	{host: \"*.wiki.internal\", port: \"http\"}, {host: \"*.pages.example.com\", port: \"http\"},
	{host: \"old.internal.\", redirect: \"https://wiki.internal/wiki/\"}] $quick"
for pair in twin:shop.example.com dotted:.example.com gap:a..example.com forbidden:forbidden.example.com blog:blog.example.com mail:mail.example.com; do
	job_file idle "job ${pair%:*} { type = service  exec = [\"true\"]  on = \"absent\"  ports = [\"http\"]
		route = {host: \"${pair#*:}\", port: \"http\"} }"
	{ of a process register idle.flow && of a job start "${pair%:*}"; } >/dev/null 2>&1 # `job run` refuses a taken route.
done
job_file idle 'job later { type = service  exec = ["true"]  on = "absent"  ports = ["http"]
	route = [{host: "shop.example.com", path: "/", port: "http"}, {host: "shop.example.com.", path: "//API", port: "http"}] }'
{ of a process register idle.flow && of a job start later; } >/dev/null 2>&1
acme+=(--trusted-proxy 127.0.0.0/8)
timeout=$((2 * slowness))m of a ingress enable "${acme[@]}" || fail "the ingress does not start"
same "the health URL answers for any host" "$(get http://10.0.0.1/.well-known/clusterd/health)" ok
until_true "a host is served with the authority's certificate" serves https://shop.example.com/ front
until_true "the longest path wins" serves https://shop.example.com/api/orders api
same "a request is matched in normal form" "$(get --path-as-is -H 'Host: Shop.example.com.' https://shop.example.com//%41pi)" api
same "HTTP leads to HTTPS" "$(get -w '%{redirect_url}' http://shop.example.com/a)" https://shop.example.com/a
until_true "a route without a host is served over HTTP" serves http://other.example.com/any any
same "a client cannot claim to have used HTTPS" "$(get -w '%{http_code}' -H 'X-Forwarded-Proto: https' http://shop.example.com/)" 308
same "a trusted proxy can" "$(inside a curl -s -H 'X-Forwarded-Proto: https' -H 'Host: shop.example.com' http://127.0.0.1/)" front
same "dots do not lead out of a path" "$(get --path-as-is -w '%{http_code}' http://other.example.com/any/%2e%2e/admin)" 404
same "nor into one" "$(get --path-as-is -o /dev/null -w '%{http_code}' http://other.example.com/admin/..%2Fany)" 400
same "but may stay within it" "$(get --path-as-is https://shop.example.com/api/a/../b)" api
same "a path is no host" "$(get --path-as-is -w '%{http_code}' http://other.example.com//shop.example.com/)" 404
same "anything else is not found" "$(get -w '%{http_code}' http://other.example.com/)" 404
same "a request that a task has received is not repeated" \
	"$(get -w '%{http_code}' -X POST https://shop.example.com/crash) $(of a job logs shop | grep -c crashed)" "502 1"
get -o /dev/null https://shop.example.com/ && get -o /dev/null -d order -H 'Idempotency-Key: 1' https://shop.example.com/crash
same "nor one with a body and a key" "$(of a job logs shop | grep -c crashed)" 2
get -o /dev/null https://shop.example.com/ && get -o /dev/null https://shop.example.com/crash
[ "$(of a job logs shop | grep -c crashed)" -ge 4 ] || fail "a GET is not repeated when a reused connection closes"

web admin admin "route = [{path: \"/private\", port: \"http\", auth: \"logins\"},
	{path: \"/tool\", port: \"http\", strip_path: true, max_body: 1500, timeout: 1s,
	 request_headers: {\"X-Set\": \"{env.PATH}\"}, response_headers: {Server: \"mine\", \"X-Frame-Options\": \"DENY\"}}] $quick"
site=http://other.example.com
code() { get -o /dev/null -w '%{http_code}' "$@"; }
gets() { [ "$(code "${@:2}")" = "$1" ]; } # STATUS ARGUMENT...
until_true "a route strips its path, and sets a header as it is written" serves "$site/tool/echo?a" '/echo?a {env.PATH}'
same "which replaces that of the client" "$(get -H 'X-Set: forged' "$site/Tool/a%2Fb/echo")" '/a%2Fb/echo {env.PATH}'
same "only a whole segment is stripped" "$(code "$site/tool") $(code "$site/toolbox")" "200 404"
same "headers of the response are replaced" "$(get -i "$site/tool" | grep -iE '^(server|x-frame)' | tr -d '\r' | xargs)" \
	"Server: mine X-Frame-Options: DENY"
same "a body has a largest size" \
	"$(code -d "$(printf %1500s .)" "$site/tool") $(code -d "$(printf %1501s .)" -H 'Clusterd-Body-Size: 1' "$site/tool")" "200 413"
chunked() { code -H 'Transfer-Encoding: chunked' -d "$(printf "%$1s" .)" "$site/tool"; }
same "a body without a length passes too" "$(chunked 1500)" 200
[[ $(chunked 2049) =~ ^(413|502)$ ]] || fail "a body without a length has no limit"
same "a response has a timeout" "$(code "$site/tool/hang")" 504
same "a route without its secret is closed" "$(code -u ann:one "$site/private")" 503
has "and the status says so" "$(route_status admin)" "the secret logins is missing"
printf 'ann:one\nbob:t:wo\n' | of a secret put logins >/dev/null
until_true "a login opens it" gets 200 -u ann:one "$site/private"
same "as does any other of the secret" "$(get -u bob:t:wo "$site/private")" admin
same "but no wrong one" "$(code -u ann:on "$site/private") $(code -H 'Authorization: Basic ====' "$site/PRIVATE/a")" "401 401"
has "a browser is asked for one" "$(get -i "$site/private")" 'Basic realm='
printf ann:new | of a secret put logins >/dev/null
until_true "a new password takes effect" gets 200 -u ann:new "$site/private"
same "and ends the old one" "$(code -u ann:one "$site/private")" 401
of a secret delete logins >/dev/null 2>&1
until_true "a deleted secret closes the route" gets 503 -u ann:new "$site/private"
echo '{{ join(each r in routes() { r.job }, " ") }}' >routes.in
job_file proxy 'job proxy { exec = ["cat", "routes"]  templates = {"routes": "routes.in"} }'
of a job run proxy.flow --wait >/dev/null 2>&1 || fail "the template of routes fails"
same "another proxy gets no route of that job" "$(of a job logs proxy | grep -owE 'admin|everywhere' | xargs)" everywhere
of a job stop admin >/dev/null

has "the status names the issuer" "$(route_status shop)" '"tasks":1,"certificate":"valid","issuer":"Pebble Intermediate'
has "and no problem" "$(route_status shop)" '"problem":null'
until_true "it says why a name has no certificate" status_has forbidden 'rejectedIdentifier'
has "which has failed" "$(route_status forbidden)" '"certificate":"failed"'
has "it reports a route that is taken" "$(route_status twin)" "job shop has the same route"
same "also in another spelling" "$(route_status later | grep -c 'has the same route')" 2
has "and so does the check for problems" "$(CLUSTERD_ALLOCATION=1 of a ingress task check 2>&1)" "because job shop_API has it"
has "and a host that cannot be served" "$(route_status dotted)" "cannot begin with a dot"
has "also with an empty label inside" "$(route_status gap)" "two in a row"

until_true "names without a task get their certificates" eval 'status_has blog Pebble && status_has mail Pebble'
same "all names share one account" "$(grep -o 'now [0-9]* accounts' "$work/pebble.out" | sort -u)" "now 1 accounts"

of a token create reader --role read >reader.token
as_reader() { "$CLUSTERCTL" --address "$(status_field a address)" --token-file reader.token ingress "$@" 2>&1; }
has "the role read sees certificates" "$(as_reader status -o jsonl | grep '"job":"shop"')" '"issuer":"Pebble'
has "and failures" "$(as_reader status)" rejectedIdentifier
same "and the root certificate" "$(as_reader status --root-certificate)" "$(of a ingress status --root-certificate)"
has "but cannot get the keys" "$(as_reader enable --local)" "open_ingress_secret"
of a ingress status --root-certificate >>"$root"
until_true "a local name has a certificate of the local authority" serves https://wiki.internal/wiki wiki
same "a route without a host also applies there" "$(get https://wiki.internal/any)" any
same "an address is served" "$(get "https://$(address_in a)/")" wiki
same "and so is a wildcard, in any case" "$(get https://One.Wiki.internal/)" wiki
same "but only for one label" "$(get -k https://one.two.wiki.internal/ || echo $?)" 35
same "a redirect keeps the path and the query" "$(get -w '%{redirect_url}' 'https://old.internal/a?b')" 'https://wiki.internal/wiki/a?b'

has "a public wildcard needs an upload" "$(route_status wiki)" "ingress upload"
for kind in rsa-pss ed448 'ec -pkeyopt ec_paramgen_curve:'{secp256k1,P-224,'P-256 -pkeyopt ec_param_enc:explicit'} \
	rsa:2048 ed25519 'ec -pkeyopt ec_paramgen_curve:P-384'; do
	# shellcheck disable=SC2086 # several options
	openssl req -x509 -newkey $kind -nodes -subj /CN=k -addext subjectAltName=DNS:key.test -keyout k.key -out k.pem 2>/dev/null
	case $kind in rsa:* | ed25519 | *P-384) expected=key.test ;; *) expected="cannot serve this key" ;; esac
	has "an upload with the key $kind" "$(of a ingress upload k.pem k.key 2>&1)" "$expected"
done
own_certificate '*.Pages.example.com'
has "another key is refused" "$(of a ingress upload own.pem "$work/pebble.key" 2>&1)" "does not belong"
same "an upload names its hosts" "$(of a ingress upload own.pem own.key)" '*.pages.example.com'
until_true "and is served" serves https://one.pages.example.com/ wiki
of a ingress forget '*.Pages.example.com.'
until_true "until it is forgotten" eval '! get -o /dev/null https://one.pages.example.com/'

same "the keys are not among the users' secrets" "$(of a secret list -o jsonl)" ""
job_file thief 'job thief { exec = ["env"]  secrets = {KEY: "ingress:authority"} }'
has "and no job can name them" "$(of a job run thief.flow 2>&1)" "not the name of a secret"
same "no file of the catalog or the log has one" "$(grep -rl --exclude-dir=private 'PRIVATE KEY-----$' "$work/a")" ""

task=$(value_of a "SELECT allocation FROM endpoint WHERE job = 'clusterd_ingress' LIMIT 1")
has "enabling it again succeeds" "$(of a ingress enable "${acme[@]}" 2>&1)" "Caddy listens"
web wiki wiki "route = {host: \"wiki.example.com\", port: \"http\"} $quick"
until_true "a changed route takes effect" serves https://wiki.example.com/ wiki
same "neither restarts Caddy" "$(value_of a "SELECT DISTINCT allocation FROM endpoint WHERE job = 'clusterd_ingress'")" "$task"

serial=$(serial_of shop.example.com)
of a ingress disable || fail "the ingress does not stop"
same "disable ends all of its jobs" "$(value_of a "SELECT name FROM job WHERE name GLOB 'clusterd_*' AND finished_ms IS NULL
	AND parent IS NULL")" ""
same "disable closes the port" "$(get https://shop.example.com/ || echo $?)" 7
timeout=$((2 * slowness))m of a ingress enable "${acme[@]}" >/dev/null 2>&1 || fail "the ingress does not start again"
same "and keeps the certificates" "$(serial_of shop.example.com)" "$serial"

timeout=$((2 * slowness))m of a ingress enable --email admin@example.com --acme-directory https://10.77.0.1:14000/missing \
	--acme-root "$work/pebble.pem" >/dev/null 2>&1 || fail "the ingress does not change its authority"
until_true "another authority is asked at once" status_has shop 'HTTP 404'
same "until then, the earlier certificate is served" "$(serial_of shop.example.com)" "$serial"
same "each name was ordered once" "$(orders)" 4
finish

#!/bin/bash
# The ingress on a strict node, and behind a load balancer that sends no server name.
#   ingress_strict.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # texts for eval, and variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/ingress_lib.sh"
chmod 711 "$work"
start a --sandbox-strict
of a status --wait >/dev/null
job_file shop 'job shop { type = service  ports = ["http"]  route = {host: "shop.example.com", port: "http"}
	exec = ["sh", "-c", "echo hello >index.html; exec busybox httpd -f -p $CLUSTERD_PORT_HTTP"] }'
of a job run shop.flow >/dev/null || fail "the job is refused"
enable() { timeout=$((2 * slowness))m of a ingress enable --local "$@" >said 2>&1 || fail "the ingress does not start: $(<said)"; }
unnamed() { curl -sk --max-time $((30 * slowness)) -H 'Host: shop.example.com' "https://127.0.0.1$1"; }

enable
until_true "a request without a server name is routed by its host" eval '[ "$(unnamed /)" = hello ]'
same "and the health URL answers" "$(unnamed /.well-known/clusterd/health)" ok

# The same text, with another file for its template.
of a token create writer --role write >writer.token
as_writer() { "$CLUSTERCTL" --address "$(address_of a)" --token-file writer.token --timeout $((2 * slowness))m "$@" 2>&1; }
python3 -c 'import sqlite3, sys
[[source]] = sqlite3.connect(f"file:{sys.argv[1]}?mode=ro", uri=True).execute("SELECT source FROM process WHERE name = ?", ["clusterd_ingress"])
print(source)' "$work/a/catalog.db" >forged.flow
echo '{}' >"$(sed -n 's/.*templates.*: "\(.*\)"}.*/\1/p' forged.flow)"
has "write cannot store a trusted version" "$(as_writer job run forged.flow)" 'only `admin` can register'
sed -i '/trusted = /d' forged.flow
has "and another one is refused" "$(as_writer job run forged.flow && as_writer job rollout clusterd_ingress --wait)" "sandbox-strict"
has "and write cannot enable it" "$(as_writer ingress enable --local)" "admin"
until_true "the trusted version comes back" eval '[ "$(unnamed /)" = hello ]'

enable --response-timeout 1m
timeout=$((2 * slowness))m of a job revert clusterd_ingress 1 --wait >said 2>&1 || fail "an earlier one is refused: $(<said)"
of a ingress disable || fail "the ingress does not stop"
finish

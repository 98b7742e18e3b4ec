#!/bin/bash
# The requests a second of the ingress over HTTPS, taking turns with one plain Caddy in front of the same task. It fails
# below 0.4 of that. It needs wrk, and works in network namespaces of its own.
#   ingress.sh CLUSTERD CLUSTERCTL [SECONDS [HOSTS]]
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$(readlink -f "$1") CLUSTERCTL=$(readlink -f "$2")
seconds=${3:-10} count=${4:-1000}
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/ingress/ingress_lib.sh"
command -v wrk >/dev/null || skip "wrk is not installed"
ok() { :; }
hosts a
start a
until_true "the node is ready" capacity_is_known a 1
export XDG_DATA_HOME=$work XDG_CONFIG_HOME=$work
address=$(address_in a) root=$work/root.pem
printf '{\n admin off\n}\n:8000 {\n respond hello\n}\n' >Caddyfile
job_file hello "job hello { type = service  ports = {http: 8000}  files = [\"Caddyfile\"]  exec = [\"caddy\", \"run\"]
	env = {HOME: \"$work\"}  route = [$(seq -f '{host: "%g.bench.test", port: "http"},' 2 "$count")
	{host: \"$address\", port: \"http\"}] }"
of a job run hello.flow >/dev/null || fail "the job is refused"
timeout=2m of a ingress enable --local >/dev/null 2>&1 || fail "the ingress does not start"
of a ingress status --root-certificate >"$root"
cat >plain <<CADDY
{
	admin off
	skip_install_trust
	auto_https disable_redirects
}
https://$address:8443 {
	tls internal
	reverse_proxy $address:8000
}
CADDY
# Like a task, it gets a session of its own, by which the kernel shares out a busy machine.
inside a setsid caddy run --config plain --adapter caddyfile >plain.log 2>&1 &
until_true "the ingress serves" serves "https://$address/" hello
until_true "the plain Caddy serves" get -fko /dev/null "https://$address:8443/"

measure() { # PORT
	setsid -w wrk -t 1 -c 32 -d "$seconds" --timeout 20 "https://$address:$1/" >wrk.out
	! grep -E 'Non-2xx|Socket errors' wrk.out >&2 || fail "requests have failed"
	awk '/^Requests\/sec/ { print $2 }' wrk.out >>"rates.$1"
}
for _ in 1 2 3; do measure 8443 && measure 443; done
median() { sort -n "$1" | sed -n 2p; }
awk -v plain="$(median rates.8443)" -v ours="$(median rates.443)" -v count="$count" 'BEGIN {
	printf "one plain Caddy          %7.0f requests/s\n", plain
	printf "ingress with %4d hosts  %7.0f requests/s, %.2f of it\n", count, ours, ours / plain
	exit ours / plain < 0.4 }'

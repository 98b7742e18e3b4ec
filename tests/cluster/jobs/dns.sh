#!/bin/bash
# Service discovery by DNS, queried with dig on a server and on an agent. dns.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"

ask() { # NODE ARGUMENT...
	local endpoint
	endpoint=$(cat "$work/$1/dns-endpoint")
	dig -r +tries=1 +time=5 "@${endpoint%:*}" -p "${endpoint##*:}" "${@:2}"
}
records() { ask "$1" +short "${@:2}" | sort | xargs; }
resolves() { [ "$(records "${@:2}")" = "$1" ]; } # EXPECTED NODE ARGUMENT...
outcome() { ask "$@" | sed -n 's/.*status: \([A-Z]*\).*/\1/p; s/.*ANSWER: \([0-9]*\), AUTHORITY: \([0-9]*\).*/\1 \2/p' | xargs; }
has_outcome() { [ "$(outcome "${@:2}")" = "$1" ]; }

listen=127.0.0.71:0 start a --dns 127.0.0.1:0
listen=127.0.0.72:0 start b --role agent --join "$(address_of a)" --dns 127.0.0.1:0
start named --role agent --join "$(address_of a)" --advertise localhost:0 --tag named=yes
until_true "three nodes offer resources" capacity_is_known a 3
[ ! -e "$work/named/dns-endpoint" ] || fail "DNS is on without --dns"

# The tasks exit when the test's directory is removed.
task="exec = [\"sh\", \"-c\", \"while [ -d $work ]; do sleep 1; done\"]"
job_file web "job my_web { type = system ports = [\"http\", \"admin\"] $task }"
job_file sick "job sick { type = service ports = [\"http\"] health = {exec: [\"false\"], grace: 1h} $task }"
job_file many "job many { type = service count = 14 cpu = 0.001 ports = [\"http\"] $task }"
web=$(run_job a web)
sick=$(run_job a sick)
many=$(run_job a many)
all="127.0.0.1 127.0.0.71 127.0.0.72"
until_true "A records list every node with a task, also one that advertises a name" resolves "$all" a my_web.service.clusterd
same "an agent gives the same answer" "$(records b my_web.service.clusterd)" "$all"
same "case and hyphens do not matter" "$(records b My-WEB.Service.ClusterD)" "$all"
has "the question's spelling is kept" "$(ask a +noall +answer MY_web.service.clusterd)" "MY_web.service.clusterd."
has "answers are authoritative, without recursion" "$(ask a my_web.service.clusterd)" "flags: qr aa rd;"

ports=$(value_of a "SELECT port FROM endpoint WHERE job = 'my_web' AND port_name = 'http' ORDER BY port" | xargs)
services=$(ask b +short _http._tcp.my_web.service.clusterd SRV)
same "SRV records have the named port" "$(awk '{ print $3 }' <<<"$services" | sort -n | xargs)" "$ports"
same "and a target for each node" "$(awk '{ print $4 }' <<<"$services" | sort | xargs)" \
	"7f000047.addr.clusterd. 7f000048.addr.clusterd. localhost."
same "a target resolves" "$(records a 7f000047.addr.clusterd)" 127.0.0.71
same "an IPv6 target resolves" "$(records a 00000000000000000000000000000001.addr.clusterd AAAA)" ::1

job_file copy "job my_web { type = service ports = [\"http\"] on = \"named=yes\" $task }"
copy=$(of a --namespace my-team job run "$work/jobs/copy.flow" | awk '{ print $1 }')
until_true "a namespace has its own records" resolves 127.0.0.1 b my-web.my-team.service.clusterd
has "also for a port" "$(records b _http._tcp.my_web.my-team.service.clusterd SRV)" " localhost."
same "and default keeps its own" "$(records b my_web.default.service.clusterd)" "$all"

until_true "an unhealthy task runs" running_are a "$sick" 1
for question in sick.service.clusterd "_http._tcp.sick.service.clusterd SRV" "my_web.service.clusterd TXT" \
	"7f000047.addr.clusterd AAAA" service.clusterd _tcp.my_web.service.clusterd clusterd; do
	read -ra words <<<"$question"
	same "$question exists but has no records" "$(outcome b "${words[@]}")" "NOERROR 0 1"
done
for name in none.service.clusterd _ftp._tcp.my_web.service.clusterd x.my_web.service.clusterd zz.addr.clusterd "it's.service.clusterd"; do
	same "$name does not exist" "$(outcome b "$name" SRV)" "NXDOMAIN 0 1"
done
same "the zone has an SOA record" "$(outcome a clusterd SOA)" "NOERROR 1 0"
same "names outside the zone are refused" "$(outcome a other.invalid), $(outcome a . NS)" "REFUSED 0 0, REFUSED 0 0"

until_true "a large service runs" running_are a "$many" 14
until_true "its tasks are listed" is a 14 "SELECT count(*) AS n FROM endpoint WHERE job = 'many'"
large=(_http._tcp.many.service.clusterd SRV)
until_true "EDNS makes room for all records" has_outcome "NOERROR 14 0" a +ignore +bufsize=1232 "${large[@]}"
has "and that reply is complete" "$(ask a +ignore +bufsize=1232 "${large[@]}")" "flags: qr aa rd;"
for limit in +noedns +bufsize=512 +bufsize=100; do
	answer=$(ask a +ignore "$limit" "${large[@]}")
	size=$(sed -n 's/.*MSG SIZE *rcvd: //p' <<<"$answer")
	((size > 512 - 42 && size <= 512)) || fail "the reply does not fill one datagram: $answer"
	has "with $limit, the reply is marked as truncated" "$answer" "flags: qr aa tc rd;"
done
same "a client then gets all records over TCP" "$(ask b +short +noedns "${large[@]}" | sort -u | grep -c '^1 1 ')" 14
same "an unknown EDNS version is refused" "$(outcome a +edns=1 +noednsnegotiation clusterd)" "BADVERS 0 0"
same "an unknown EDNS option is ignored" "$(outcome a +ednsopt=65001:00 clusterd SOA)" "NOERROR 1 0"
same "other operations are not implemented" "$(outcome a +opcode=update clusterd SOA)" "NOTIMP 0 0"
same "a dot within a label is not a separator" "$(outcome a 'my_web\.service.clusterd')" "NXDOMAIN 0 1"

endpoint=$(cat "$work/a/dns-endpoint")
printf 'not a DNS message' >"/dev/udp/${endpoint%:*}/${endpoint##*:}"
same "a malformed datagram does no harm" "$(records a my_web.service.clusterd)" "$all"

same "the agent has a recent result" "$(records b my_web.service.clusterd)" "$all"
kill -STOP "${pid_of[a]}"
same "without a server, an unknown name fails" "$(outcome b other.service.clusterd)" "SERVFAIL 0 0"
same "and a known one gets its last answer" "$(records b my_web.service.clusterd)" "$all"
kill -CONT "${pid_of[a]}"

for job in "$web" "$copy" "$sick" "$many"; do of a job stop "$job" >/dev/null; done
until_true "a stopped job no longer exists" has_outcome "NXDOMAIN 0 1" b my_web.service.clusterd
said=$("$CLUSTERD" --data-dir "$work/second" --listen 127.0.0.1:0 --dns "$endpoint" 2>&1)
has "an address in use is reported" "$said" "cannot listen for DNS queries on $endpoint"
until_true "all tasks have stopped" is a 0 "SELECT count(*) AS n FROM allocation WHERE finished_ms IS NULL"
finish

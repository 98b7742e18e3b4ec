#!/bin/bash
# Among the jobs of plain `submit`, a name means the job of the caller's token, if that token has one.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"

start_node
cd "$work" || exit 1
for name in first second third; do ctl token create $name --role write >$name.token; done
as() { "$CLUSTERCTL" --address "$(head -n 1 "$data/endpoint")" --token-file "$1.token" "${@:2}"; }
http() { curl -s -X "$2" -H "Authorization: Bearer $(cat "$1.token")" "$(head -n 1 "$data/http-endpoint")/v1/jobs/$3"; }
id_in() { sed -n 's/^[^{]*{"id":\([0-9]*\).*/\1/p'; }
submit() { printf '#!/bin/sh\n%s\n' "$2" >train.sh && chmod +x train.sh && as "$1" submit --no-wait train.sh; }

failed=$(submit second "exit 1")
ctl job wait "$failed" 2>/dev/null
running=$(submit first "exec sleep 300")
has "a name is refused if the caller's job has ended and another is active" "$(as second job status train_sh 2>&1)" \
	"your job $failed named train_sh has ended, but job $running of the token first"
has "also over HTTP" "$(http second GET train_sh)" "job $running of the token first"
same "without such a job, it means the active one" "$(as third job status train_sh -o json | id_in)" "$running"
as second job stop train_sh 2>/dev/null && fail "a stop by that name succeeds"
http second POST train_sh/stop >/dev/null
same "a stop leaves the other token's job alone" "$(sql "SELECT state IN ('pending', 'running') FROM job WHERE id = $running")" 1
version=$(sql "SELECT version FROM job WHERE id = $failed")
has "the list shows the owner" "$(ctl job list --owner first --active)" " first"
ctl job stop --wait "$running"
for way in "as second job retry train_sh -o json" "as second job start train_sh -o json" "http second POST train_sh/retry"; do
	newest=$(submit first "exit 0")
	ctl job wait "$newest"
	again=$($way | id_in)
	same "$way repeats the caller's program" "$(sql "SELECT version FROM job WHERE id = ${again:-0}")" "$version"
	ctl job wait "$again" 2>/dev/null
done
has "so does the status" "$(ctl job status "$failed" | grep '^owner')" second
has "an empty owner is refused" "$(ctl job stop --all --owner "" 2>&1)" "must not be empty"

ctl job stop --wait "$running" "$newest" || fail "job stop refuses several ids"
needed=$(submit first "exit 0")
ctl job wait "$needed" || fail "the needed job fails"
echo 'job report { needs = ["train_sh"]  exec = ["true"] }' >report.flow
as second job run --wait report.flow >/dev/null || fail "the job with a need fails"
has "the status names the other token" "$(ctl job status report)" "satisfied by job $needed, which another token started: first"
as first job run --wait report.flow >/dev/null || fail "the job with a need fails"
same "and says nothing about one's own job" "$(ctl job status report | grep -c "another token")" 0
finish

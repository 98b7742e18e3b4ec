#!/bin/bash
# A server behind a slow link keeps its locks and fenced tasks while it lags, but a holder whose key is deleted stops.
# tools/check network has larger bursts, the default election timeout and a slow leader.
#   slow_link.sh CLUSTERD CLUSTERCTL [CLUSTERCTL_OF_THE_HOLDERS]
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2 holders_ctl=${3:-$2}
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/firewall_lib.sh"
namespaces_begin
cd "$work" || exit 1
patience=60

hosts a b c
for name in a b c; do start $name --expect 3 --join "$(address_in a):9189"; done
until_true "three servers form a cluster" agree a b c
read -r slow _ <<<"$(others_of "$leader")"
finds() { [ "$(of "$leader" sql "$1" | tail -n +2 | xargs)" = "$2" ]; }
of a setting set problem_after 0s >/dev/null
echo 'job one { type = service count = 3 max_per_node = 1 fence = true lost_after = 10s exec = ["sleep", "999"] }' >one.flow
of a job run one.flow >/dev/null
until_true "fenced tasks run" finds "SELECT state FROM allocation" "running running running"
{ CLUSTERCTL=$holders_ctl of "$slow" lock kept -- sh -c 'touch locked; exec sleep 999'; touch unlocked; } &
{ CLUSTERCTL=$holders_ctl of "$slow" election campaign chief me -- sh -c 'touch elected; exec sleep 999'; touch resigned; } &
until_true "a lock is held" test -e locked
until_true "a candidate leads" test -e elected

limit_bandwidth "$slow" 2mbit
head -c 4000000 /dev/urandom >stored
printf 'import File\nworkflow Keep(data: File) -> File { data }\n' >keep.flow
of "$leader" run keep.flow stored >/dev/null || fail "cannot store a file"
head -c 750000 /dev/urandom | base64 -w 0 >value
for i in $(seq 20); do of "$leader" kv put "large-$i" - <value >/dev/null || fail "cannot write"; done
of "$leader" election resign chief >/dev/null || fail "cannot resign"
until_true "the holder whose key is deleted stops" test -e resigned
of "$slow" --consistency local kv list election/ | grep -q chief || fail "it has stopped only when its server had caught up"
until_true "a problem names the server" finds "SELECT subject FROM problem WHERE kind = 'server_lagging'" "$slow"
[ ! -e unlocked ] || fail "the lock was lost"

limit_bandwidth "$slow" 10gbit
until_true "the problem ends" finds "SELECT subject FROM problem WHERE kind = 'server_lagging'" ""
[ "$(of "$slow" kv get large-20)" = "$(cat value)" ] || fail "a value has changed on its way"
finds "SELECT state FROM allocation" "running running running" || fail "a fenced task was killed"
ok "the server has kept its lock and its task"

# One chunk takes longer than the timeout of a request.
head -c 1000000 /dev/urandom >stored
limit_bandwidth "$slow" 700kbit
timeout=$((60 * slowness))s of "$slow" run keep.flow stored >/dev/null || fail "a file does not cross the slow link"
ok "a fetch goes on while bytes arrive"
finish

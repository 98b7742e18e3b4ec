#!/bin/bash
# Users' secrets while the cluster secret changes: a node that lacks a key, re-encryption in several batches, a task
# that outlives the old key, and a restore with that key as an accepted one.
#   secrets_rotation.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that until_true calls
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"

copy_to() { for name in "$@"; do cp -p "$secret" "$work/$name.secret" && kill -HUP "${pid_of[$name]}"; done; }
edit() { "$CLUSTERCTL" cluster-secret "$1" "$secret" "$2" --force >/dev/null 2>&1 || fail "cluster-secret $1 fails"; }
keys() { of "$1" secret list -o jsonl | sed 's/.*"key_id":"\([^"]*\)".*/\1/' | sort | uniq -c | xargs; }
keys_are() { [ "$(keys "$1")" = "$2" ]; }
shows() { of a "${@:2}" 2>&1 | grep -qF -- "$1"; }
members_with() { [ "$(of a cluster-secret status -o json | grep -o "$2" | wc -l)" = "$1" ]; }
checked() { [ "$(cat "$work/checked" 2>/dev/null)" = 11 ]; }

cp -p "$secret" "$work/a.secret"
cp -p "$secret" "$work/w.secret"
secret=$work/a.secret start a
of a status --wait >/dev/null || fail "the server does not get ready"
agent=(--role agent --join "$(address_of a)" --tag w=1)
secret=$work/w.secret start w "${agent[@]}"
cat >"$work/length.flow" <<'END'
process Length() -> Number { exec = ["sh", "-c", "echo ${#V}"]  secrets = {V: "late"}  on = "w" }
job length { exec = ["sh", "-c", "echo ${#V}"]  secrets = {V: "late"}  on = "w" }
process AsJob() -> Number { job = length }
workflow Lengths() -> [Number] { [Length(), AsJob()] }
END
cat >"$work/service.flow" <<END
job service {
  type = service  on = "w"  secrets = {V: "s1"}  stop_grace = 100ms
  exec = ["sh", "-c", "while [ -d $work ]; do sleep 0.2; done"]
  health = {exec: ["sh", "-c", "echo \${#V} >$work/checked"], interval: 200ms}
}
END
for i in $(seq 40); do echo "first value" | of a secret put "s$i" || fail "a secret is refused"; done
of a process register "$work/length.flow" >/dev/null || fail "the file is refused"
of a job run "$work/service.flow" >/dev/null || fail "the service is refused"
until_true "the service is checked" checked
old=$(keys a | cut -d' ' -f2)
of a snapshot save "$work/backup.db" 2>/dev/null || fail "no backup"

# The operator skips a step: the server uses a key that the agent does not have.
new=$("$CLUSTERCTL" cluster-secret add "$secret")
edit use "$new"
cp -p "$secret" "$work/both.secret"
copy_to a
until_true "the server uses the new key" shows "\"uses\":\"$new\"" cluster-secret status -o json
echo "later" | of a secret put late || fail "a secret is refused"
id=$(of a workflow start Lengths)
until_true "the call names the node" shows 'node w cannot decrypt secret "late"' workflow show "$id"
until_true "so does the job" shows 'node w cannot decrypt secret "late"' job status length
has "nothing is re-encrypted until every node has the key" "$(keys a)" "40 $old"
copy_to w
same "the work starts when the node gets the key" "$(of a workflow wait "$id")" "[5,5]"
until_true "all values are re-encrypted" keys_are a "41 $new"
same "which is not a change of their values" "$(of a sql "SELECT max(version) AS v FROM secret" -o jsonl)" '{"v":1}'

edit remove "$old"
copy_to a w
until_true "the old key is gone" members_with 2 "\"accepts\":\"$new\""
stop_member w
rm "$work/checked"
secret=$work/w.secret restart w "${agent[@]}"
until_true "the health check has its value after a restart" checked
same "and its task was not replaced" \
	"$(of a sql "SELECT count(*) AS n FROM allocation JOIN job ON job.id = job WHERE name = 'service'" -o jsonl)" '{"n":1}'

"$CLUSTERCTL" snapshot restore "$work/backup.db" --data-dir "$work/r" >/dev/null 2>&1 || fail "no restore"
secret=$work/both.secret start r
until_true "a restored cluster re-encrypts with the key in use" keys_are r "40 $new"
finish

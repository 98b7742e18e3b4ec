#!/bin/bash
# An instance that release 0.2 started keeps the words of its commands after the upgrade, on a server, on an agent and
# in a job. tools/checks/upgrade.sh runs this.
#   old_words.sh BUILD BUILD_OF_0.2
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$1/tools/clusterctl/clusterctl
released=$2/src/daemon/clusterd
for library in node nodes; do
	# shellcheck source=/dev/null
	. "$(dirname "$0")/../cluster/lib/$library.sh"
done

cat >"$work/words.flow" <<'END'
type R = {word: Text, count: Number}
job show { parameters = {r: R}  exec = ["echo", r, f"{r}"] }
process Here(r: R) -> Text { exec = ["echo", r, f"{r}"]  stdout = text  on = "!far" }
process There = Here { on = "far" }
process AsJob(r: R) -> Text { job = show  stdout = text }
workflow Words(given: R) -> [Text] {
  r = given after (signal("go") as ())
  [Here(r), There(r), AsJob(r), f"{r} {r}"]
}
END
begin() { of a workflow start Words '{"count":1.50,"word":"w"}' --key "$1" >/dev/null || fail "$1 does not start"; }
forms() { # KEY: how often each text occurs
	of a workflow signal "$1" go
	timeout=60s of a workflow wait "$1" | tr -d '\\"' | grep -o '{[^}]*}' | uniq -c | xargs
}

CLUSTERD=$released start a
of a status --wait >/dev/null
of a process register "$work/words.flow" >/dev/null || fail "the definitions are refused"
begin old
stop_with_tasks a
restart a
upgraded() { [ "$(status_field a machine_version)" -ge 4 ] 2>/dev/null; }
until_true "the cluster is upgraded" upgraded
start far --role agent --tag far=1 --join "$(address_of a)"
begin new
same "an old instance keeps its words" "$(forms old)" "8 {count:1.50,word:w}"
same "a new one has the normal form" "$(forms new)" "8 {word:w,count:1.5}"
stop_member far
stop_member a
finish

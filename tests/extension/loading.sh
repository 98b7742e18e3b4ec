#!/bin/bash
# Loading, unloading and restarts, libraries that cannot be loaded, and what an extension gets from its node.
# shellcheck disable=SC2154 # variables of the sourced files
. "$(dirname "$0")/probe_lib.sh"

export CLUSTERD_EXTENSION_DIR=$work/lib
mkdir "$work/lib" "$work/lib/folder.so"
cp "$libraries"/{probe,future,plain}.so "$work/lib"
cp "$libraries/probe.so" "$work/outside.so"
echo "not a library" >"$work/lib/text.so"
head -c 5000 "$libraries/probe.so" >"$work/lib/short.so"
list() { of a extension list -o json; }
listed() { [[ $(list) == *"$1"* ]]; }
start_again() {
	rm "$work/a/endpoint"
	start a "$@"
	until_true "the node answers" answers a
}

start a
of a status --wait >/dev/null
refused "a missing library" 1 "missing.so does not exist" of a extension load missing
refused "a path" 1 "invalid extension name" of a extension load ../outside
refused "a text file" 1 "not a loadable library" of a extension load text
refused "a directory" 1 "not a regular file" of a extension load folder
refused "a partial copy" 1 "is truncated" of a extension load short
refused "another library" 1 "is not an extension" of a extension load plain
refused "another API version" 1 "built for extension API 2, but this node has API 1" of a extension load future
refused "a malformed option" 1 "must be KEY=VALUE" of a extension load probe greeting
refused "a failing start" 1 "cannot load extension probe: asked to fail" of a extension load probe start=fail
refused "its service is gone" 1 "service probe is not available on a" probe a echo
refused "unloading what is not loaded" 1 "is not loaded" of a extension unload probe
same "none of them is listed" "$(list)" "[]"

of a extension load probe "greeting=grüß = dich" login=hunter2 || fail "load"
same "the list has only the values that the extension shows" "$(list)" \
	'[{"name":"probe","version":"1.2","state":"running","saved":true,"error":null,"options":{"greeting":"grüß = dich","login":"(hidden)"}}]'
refused "loading twice" 1 "already loaded" of a extension load probe
same "identity, directory and options" "$(probe a self)" "a dc1 $work/a/extensions/probe leader=1 greeting=grüß = dich"
same "a timer and a descriptor" "$(probe a pipe)" "1 0 1"
probe a put colour blue
same "a client request" "$(of a kv get colour)" blue
same "blocking client functions are refused" "$(probe a block)" -10

cat >"$work/two.flow" <<'FLOW'
workflow Two() -> Number {
  first = signal("go") as Number
  second = signal("go") as Number after first
  first + second
}
FLOW
of a process register "$work/two.flow" >/dev/null || fail "register"
id=$(of a workflow start Two)
probe a signal "$id" go 1 first && probe a signal "$id" go 1 first && probe a signal "$id" go 10 second
same "a repeated signal is delivered once" "$(of a workflow wait "$id")" 11
seqs() { grep -o '\[[0-9]\+,' | tr -d '[,' | xargs; }
read -r -a all < <(of a sql "SELECT seq FROM pi_history ORDER BY seq" -o jsonl | field seq | xargs)
same "history is read in pages" "$(probe a history "${all[0]}" 2 | seqs)" "${all[1]} ${all[2]}"

kill_member a
start_again
has "it is loaded again after a restart, with its options" "$(probe a self)" "greeting=grüß = dich"

probe a never >"$work/never" 2>&1 &
caller=$!
until_true "a call is in flight" stat_is a extension_probe_held 1
has "its metric is exported" "$(curl -s --noproxy '*' -H "Authorization: Bearer $(cat "$work/a/token")" \
	"$(head -n 1 "$work/a/http-endpoint")/metrics")" $'\nclusterd_extension_probe_held 1\n'
probe a watch >/dev/null
probe a slow_work >/dev/null
of a extension unload probe &
unloader=$!
wait "$caller"
has "unloading ends calls in flight" "$? $(cat "$work/never")" "1 clusterctl: extension probe on a has stopped"
listed '"state":"stopping"' || fail "the node does not wait for the extension's work"
touch "$work/a/extensions/probe/proceed"
wait "$unloader" || fail "unload"
same "stop comes after the work" "$(grep -o 'work is done\|stop was called' "$work/a.log" | xargs)" "work is done stop was called"
same "its services are gone" "$(of a rpc list -o jsonl | field service)" clusterd
stop_member a || fail "stop"
start_again
same "an unloaded extension stays unloaded" "$(list)" "[]"

of a --timeout 5s extension load probe start=crash 2>/dev/null && fail "the node survived"
wait "${pid_of[a]}" 2>/dev/null
start_again --extension probe --extension-option probe.start=crash
has "an extension that crashed the node is not loaded again" "$(list)" '"state":"failed"'
logged a "the node crashed while starting it" || fail "the crash is not logged"
of a setting set problem_after 0s >/dev/null
has_problem() { of a problems -o jsonl | grep '"kind":"extension_failing"' >/dev/null; }
until_true "which is a problem" has_problem
of a extension load probe || fail "load after a crash"
until_true "until it is loaded" eval '! has_problem'
of a extension unload probe
stop_member a || fail "stop"

start_again --extension missing,probe --extension-option probe.greeting=a,b
has "--extension and --extension-option" "$(probe a self)" "greeting=a,b"
has "a failure at startup is listed" "$(list)" "missing.so does not exist"
stop_member a || fail "stop"
start_again
same "--extension is not saved" "$(list)" "[]"
stop_member a || fail "stop"

# The default directory is relative to the program, so an installation can be moved.
unset CLUSTERD_EXTENSION_DIR
mkdir -p "$work/prefix/bin"
cp "$CLUSTERD" "$work/prefix/bin"
CLUSTERD=$work/prefix/bin/clusterd start_again
refused "the default directory" 1 "/prefix/bin/../lib" of a extension load probe
finish

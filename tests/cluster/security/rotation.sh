#!/bin/bash
# Rotates the secret of three servers and an agent under load. Each node has its own copy of the file; c's is mounted as
# Kubernetes does it.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
file=$secret
chmod 640 "$file"

copy_to() { # NAME...: SIGHUP saves the wait for the next check, which c is left to
	local name version
	for name in "$@"; do
		if [ "$name" = c ]; then
			version=$(mktemp -d "$work/version.XXXXXX")
			cp -p "$file" "$version/secret"
			ln -s "$version" "$work/mount.new" && mv -T "$work/mount.new" "$work/mount"
		else
			cp -p "$file" "$work/$name.secret"
			[ -z "${pid_of[$name]:-}" ] || kill -HUP "${pid_of[$name]}"
		fi
	done
}
members_with() { [ "$(of a cluster-secret status -o json | grep -o "$2" | wc -l)" = "$1" ]; } # COUNT TEXT
step() { of a cluster-secret "$1" "$file" "$2" 2>&1; }
step_succeeds() { step "$@" >/dev/null; }
over_tcp() { "$CLUSTERCTL" --address "$(address_of "$1")" --token-file "$work/$2" --timeout $((20 * slowness))s "${@:3}"; } # NAME TOKEN ...
problem_is() { of b status -o json | grep -q "\"secret_file_problem\":$1"; }
has_lines() { [ "$(wc -l <"$1")" -ge "$2" ]; }
work_goes_on() { until_true "requests succeed $1" has_lines "$work/done" $(($(wc -l <"$work/done") + 2)); }

copy_to a b c d
ln -s "$work/mount/secret" "$work/c.secret"
secret=$work/a.secret start a --expect 3
secret=$work/b.secret start b --expect 3 --join "$(address_of a)"
secret=$work/c.secret start c --expect 3 --join "$(address_of a)"
secret=$work/d.secret start d --role agent --join "$(address_of a)"
until_true "the servers form a cluster" agree a b c
of d status --wait >/dev/null || fail "the agent is not ready"
old=$(of a cluster-secret status -o json | sed 's/.*"uses":"\([^"]*\)".*/\1/')
until_true "all members announce one secret" members_with 4 "\"uses\":\"$old\",\"accepts\":\"$old\""
cp "$work/a/token" "$work/old.token"
of a token create loader --role write >"$work/named.token" || fail "cannot create a token"
# A later server then begins with a snapshot from before the rotation.
for n in $(seq 20); do head -c 300000 /dev/urandom | base64 -w 0 | of a kv put "large/$n" >/dev/null; done
printf hunter2hunter2 | of a secret put db >/dev/null || fail "cannot store a secret"
cat >"$work/length.flow" <<'END'
process Length() -> Number {
    exec = ["sh", "-c", "echo ${#PASSWORD}"]
    secrets = {PASSWORD: "db"}
}
workflow Measure() -> Number { Length() }
END
of a process register "$work/length.flow" >/dev/null || fail "cannot register the workflow"
"$CLUSTERCTL" --address "$(address_of b)" --token-file "$work/named.token" service announce echo --tagged -- cat 2>"$work/service.log" &
term=$(status_field a term)

load() {
	local n=0
	until [ -e "$work/stop" ]; do
		n=$((n + 1))
		over_tcp d named.token kv put "load/$n" $n >/dev/null || echo "put $n"
		[ "$(over_tcp c named.token workflow start Measure --wait)" = 14 ] || echo "workflow $n"
		[ "$(of d service call echo $n --wait)" = $n ] || echo "call $n"
		echo $n >>"$work/done"
		sleep 0.1
	done
}
: >"$work/done"
load >"$work/failed" 2>"$work/load.log" &
loader=$!
work_goes_on "before the rotation"

new=$(of a cluster-secret add "$file")
same "the file keeps its mode" "$(stat -c %a "$file")" 640
head -c 150 "$file" >"$work/b.secret"
kill -HUP "${pid_of[b]}"
until_true "a half-written file is reported" problem_is '".*entry'
has "also in the log" "$(cat "$work/b.log")" "keeping the current cluster secret"
echo "an unrelated secret, or the first part of one" >"$work/b.secret"
kill -HUP "${pid_of[b]}"
until_true "so is a file without the node's secret" problem_is '".*contains none of'
copy_to a b c
until_true "the servers accept the new secret" members_with 3 "\"accepts\":\"$old $new\""
problem_is null || fail "the problem is still reported"
before=$(cat "$file")
has "use waits for the agent" "$(step use "$new")" "member d (alive) does not accept $new"
has "the secret in use cannot be removed" "$(step remove "$old")" "is in use"
same "a refused step changes nothing" "$(cat "$file")" "$before"
copy_to d
until_true "use succeeds" step_succeeds use "$new"

copy_to d
until_true "one member uses the new secret" members_with 1 "\"uses\":\"$new\""
refusal=$(step remove "$old")
has "remove waits for the servers" "$refusal" "member a (alive) still uses $old"
has "and for the stored values" "$refusal" "still encrypted with $old (2 in all)"
work_goes_on "while members use different secrets"
copy_to a b c
until_true "remove succeeds" step_succeeds remove "$old"
cmp -s "$work/a/token" "$work/old.token" && fail "DIR/token has not changed"
over_tcp a old.token status >/dev/null || fail "the old token is refused too early"

copy_to a b c d
until_true "all members have only the new secret" members_with 4 "\"uses\":\"$new\",\"accepts\":\"$new\""
same "the file is a plain secret again" "$(wc -l <"$file")" 1
has "the values are re-encrypted" "$(of d cluster-secret status -o json)" "\"stored_values\":{\"$new\":2}"
for name in a b c d; do
	over_tcp $name old.token status >/dev/null 2>&1 && fail "$name accepts the old token"
	over_tcp $name d/token status >/dev/null || fail "$name refuses the new token"
done
ok "only the new token is accepted"
work_goes_on "after the rotation"
touch "$work/stop"
wait $loader
[ ! -s "$work/failed" ] || fail "requests failed: $(cat "$work/failed" "$work/load.log")"
same "no write is lost" "$(of a sql "SELECT count(*) AS n FROM kv WHERE key LIKE 'load/%'" -o jsonl)" "{\"n\":$(wc -l <"$work/done")}"
same "there was no election" "$(status_field a term)" "$term"

secret=$work/b.secret start e --join "$(address_of a)"
of e status --wait >/dev/null || fail "a new server does not join"
until_true "a node that has never had the old secret accepts the named token" over_tcp e named.token kv get load/1 >/dev/null

stop_member b
secret=$work/b.secret restart b
of b status --wait >/dev/null || fail "b does not return with the new secret"
over_tcp b named.token kv get load/1 >/dev/null || fail "b refuses the named token after a restart"
finish

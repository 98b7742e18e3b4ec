#!/bin/bash
# Users' secrets on a server and an agent: delivery, masking, waiting, changes, a restart and a restore. At the end no
# file of any node or backup may contain a value.
#   secrets.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that until_true calls
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"

# Every value contains $mark, in every encoding that the steps print.
mark=$(head -c 12 /dev/urandom | od -An -tx1 | tr -d ' \n')
first="1 \"$mark\\" second="2 $mark"
lines="BEGIN $mark
  $mark END"
put() { printf '%s\n' "$3" | of "$1" secret put "$2" || fail "secret $2 is refused"; }
sum() { printf %s "$1" | cksum; }
shows() { # TEXT NODE COMMAND...
	local text=$1
	shift
	of "$@" 2>&1 | grep -qF -- "$text"
}

start a --tag a=1 --pool-children 1
of a status --wait >/dev/null || fail "the server does not get ready"
start w --role agent --join "$(address_of a)" --tag w=1 --pool-children 1
until_true "the agent has joined" all_see 2 alive a w

cat >"$work/leak.sh" <<'END'
echo "whole $DB" >&2
printf 'split %s' "${DB%????????}" >&2
sleep 0.05
printf '%s\n' "${DB#"${DB%????????}"}" >&2
printf '%s\n' "$KEY" | sed 's/^/> /' >&2
printf '***, %s, core %s\n' "$(printf %s "$DB" | cksum)" "$(ulimit -Hc)"
END
cat >"$work/pool.sh" <<'END'
while read -r line; do
	id=${line#*:} quoted=$(printf %s "$DB" | sed 's/["\\]/\\&/g')
	printf 'stray %s\n' "$DB"
	printf 'stderr %s\n' "$DB" >&2
	case $line in
	*'"fail"'*) printf '{"call":%s,"error":"denied for %s"}\n' "${id%%,*}" "$quoted" ;;
	*'"break"'*) printf '{"call":%s,%050d%s\n' "${id%%,*}" 0 "$DB" ;;
	*'"return"'*) printf '{"call":%s,"output":"%s"}\n' "${id%%,*}" "$quoted" ;;
	*) printf '{"call":%s,"output":"***, %s","metadata":{"m":"%s"}}\n' "${id%%,*}" \
		"$(printf %s "$DB" | cksum)" "$quoted" ;;
	esac
done
END
uses='secrets = {DB: "db", KEY: "key"}'
for n in a w; do
	cat <<END
process Exec$n() -> Text { exec = ["sh", "leak.sh"]  files = ["leak.sh"]  stdout = text  $uses  on = "$n" }
process Pool$n(how: Text) -> Text { pool = ["sh", "pool.sh"]  files = ["pool.sh"]  $uses  on = "$n"  retries = 0 }
job batch$n { exec = ["sh", "leak.sh"]  files = ["leak.sh"]  $uses  on = "$n" }
process Job$n() -> Text { job = batch$n  stdout = text }
workflow All$n() -> [Text] { [Exec$n(), Pool$n("ok"), Job$n()] }
workflow Pooled$n(how: Text) -> Text { Pool$n(how) }
END
done >"$work/secrets.flow"
cat >>"$work/secrets.flow" <<END
process Tail() -> () { exec = ["sh", "-c", "printf '%s%04065d' \"\$DB\" 0 >&2; exit 3"]  $uses  retries = 0 }
process Excerpt() -> Json { exec = ["sh", "-c", "printf 'x%040d%s' 0 \"\$DB\""]  $uses  retries = 0 }
process Filed() -> Text { exec = ["sh", "-c", "printf %s \"\$DB\" >out"]  result = "out"  stdout = text  $uses }
process Undo() -> () { exec = ["sh", "-c", "printf 'undone with %s' \"\$DB\""]  $uses }
process Plain() -> Text { exec = ["sh", "-c", "echo \"[\${DB-}]\""]  stdout = text }
workflow Tails() -> () {
  text = Plain() undo Undo()
  Tail() after text
}
workflow Excerpts() -> Json { Excerpt() }
workflow Others() -> Text { Plain() }
process Quiet() -> Text { exec = ["true"]  stdout = text  $uses }
workflow Keyed() -> Text { Quiet() }
process Printed() -> Text { exec = ["sh", "-c", "echo \"\$KEY\""]  stdout = text  $uses }
process Sized() -> Text { exec = ["sh", "-c", "echo \"\$KEY\""]  stdout = text  $uses  cpu = 0.1 }
job printing { exec = ["sh", "-c", "echo \"\$KEY\""]  $uses }
process Jobbed() -> Text { job = printing  stdout = text }
workflow InFiled() -> Text { Filed() }
workflow InPrinted() -> Text { Printed() }
workflow InSized() -> Text { Sized() }
workflow InJobbed() -> Text { Jobbed() }
workflow InPool() -> Text { Poola("return") with {retries = 2} }
job gated {
  exec = ["sh", "-c", "echo up; until [ -e $work/go ]; do sleep 0.02; done; printf 'late %s' \"\$DB\" | tee out >&2"]
  $uses  on = "w"
}
process Gated() -> Text { job = gated  result = "out"  stdout = text }
workflow Gate() -> Text { Gated() }
END
cat >"$work/service.flow" <<END
job service {
  type = service  on = "w"  secrets = {DB: "db"}  stop_grace = 100ms
  exec = ["sh", "-c", "printf 'serving %s\\\\n' \"\$DB\"; while [ -d $work ]; do sleep 0.2; done"]
  health = {exec: ["sh", "-c", "printf %s \"\$DB\" | cksum >$work/checked; printf %s \"\$DB\" >&2; [ ! -e $work/sick ]"],
    interval: 100ms, grace: 0s, failures: 1}
}
END
of a process register "$work/secrets.flow" >/dev/null || fail "the file is refused"

# Bad input.
refused() { has "$1" "$(of a secret put "${3:-db}" 2>&1 && echo accepted)" "$2"; }
refused "an empty value" "the value is empty" < <(echo)
refused "a short value" "at least 4 bytes" < <(echo abc)
refused "a NUL byte" "NUL byte" < <(printf 'abc\0def')
refused "an endless value" "limit of 32768 bytes" </dev/zero
refused "a bad name" "invalid secret name" a/b < <(echo value)
has "deleting an unknown secret" "$(of a secret delete db 2>&1)" 'there is no secret "db"'
typed() { # KEYS: types them once the prompt has appeared
	rm -f "$work/screen"
	{
		until grep -qs "Value of secret" "$work/screen"; do sleep 0.02; done
		printf '%b' "$1"
		until grep -qs "^exit code" "$work/screen"; do sleep 0.02; done
	} | script -qefc "$(printf '%q ' "$CLUSTERCTL" --data-dir "$work/a" secret put typed); echo exit code \$?" \
		"$work/screen" | tr -d '\r'
}
same "a terminal does not show the value" "$(typed "$mark\n")" $'Value of secret typed: \nexit code 0'
has "several pasted lines are refused" "$(typed "$mark\n$mark")" "only one line"
of a secret delete typed || fail "the typed secret was not stored"

invalid() { # DECLARATIONS MESSAGE
	echo "$1" >"$work/invalid.flow"
	has "$2" "$(of a process register "$work/invalid.flow" 2>&1 && echo accepted)" "$2"
}
step='process P() -> () { exec = ["true"]'
invalid "$step"' secrets = "db" }' 'takes variables and secret names'
invalid "$step"' secrets = {DB: "p@ss word"} }' 'this is not the name of a secret'
invalid "$step"' secrets = {"A=B": "db"} }' 'a variable name has up to 256'
invalid "$step"' secrets = {CLUSTERD_NODE: "db"} }' 'are reserved'
invalid "$step"' secrets = {A: "db"} env = {A: "x"} }' "\`A\` is set by both"
invalid "$step"' secrets = {B: "db"} } workflow W() -> () { P() with {env = {B: "x"}} }' "\`B\` is set by both"
invalid 'job j { exec = ["true"] secrets = {C: "db"} env = {C: "x"} }' "\`C\` is set by both"
invalid 'process P() -> () { secrets = {DB: "db"} }' 'secrets are not sent to workers'
invalid 'job j { exec = ["true"] } process P() -> () { job = j secrets = {DB: "db"} }' 'a process that a job runs has no'

# Work waits for its secrets.
ids=("$(of a workflow start Alla)" "$(of a workflow start Allw)")
of a job run "$work/service.flow" >/dev/null || fail "the service is refused"
waiting() { [ "$(of w workflow show "${ids[1]}" -o json | grep -o '"secret_missing"' | wc -l)" = 3 ]; }
until_true "exec, pool and job calls name the reason" waiting
until_true "so does the job" shows 'secret "db" does not exist' w job status service
same "its task is not placed" "$(of a sql "SELECT count(*) AS n FROM allocation" -o jsonl)" '{"n":0}'
put w db "$first"
until_true "the other secret is named next" shows 'secret "key" does not exist' a workflow show "${ids[0]}"
printf '\xef\xbb\xbf%s\r\n' "$lines" | of a secret put key || fail "a value with a byte order mark is refused"

# Delivery and masking.
text="***, $(sum "$first")"
for id in "${ids[@]}"; do
	same "the steps had the value, and a result may have asterisks" "$(of a workflow wait "$id")" \
		"[\"$text, core 0\",\"$text\",\"$text, core 0\"]"
	logged=$(of a workflow logs "$id" | sed 's/^[^|]*| //; /^stderr/d; /^clusterd: warning/d' | tr -s ' ' | LC_ALL=C sort | uniq -c)
	same "logs are masked" "$(tr -s ' \n' ' ' <<<"$logged")" " 4 > *** 2 split *** 1 stray *** 2 whole *** "
done
until_true "so is the node's log" grep -qF "stderr ***" "$work/w.log"
same "other steps get nothing" "$(of a workflow start Others --wait)" '"[]"'
for step in Filed:db Printed:key Sized:key Jobbed:key Pool:db; do
	id=$(of a workflow start "In${step%:*}")
	has "a result with a secret fails: $step" "$(of a workflow wait "$id" 2>&1)" "contains the secret ${step#*:},"
	same "and is not retried" "$(of a sql "SELECT attempts FROM pi_call WHERE instance = $id" -o jsonl)" '{"attempts":1}'
done
id=$(of a workflow start Tails)
has "a value at the edge of the stderr tail" "$(of a workflow wait "$id" 2>&1)" "exit code 3: ***000"
has "an undo step" "$(of a workflow logs "$id")" "undone with ***"
has "invalid output has no excerpt" "$(of a workflow start Excerpts --wait 2>&1)" "contains the secret db,"
has "the error of a pool call" "$(of a workflow start Pooledw fail --wait 2>&1)" "denied for ***"
has "an invalid line of a pool child" "$(of a workflow start Pooledw break --wait 2>&1)" "0000***"
until_true "a service's output" shows "serving ***" a job logs service
checked() { [ "$(cat "$work/checked" 2>/dev/null)" = "$(sum "$1")" ]; }
until_true "a health check gets the value" checked "$first"
same "no command line has a value" "$(cat /proc/[0-9]*/cmdline 2>/dev/null | grep -acFf <(echo "$mark"))" 0

# A new value reaches the next call. Running tasks keep the old one, also across a restart of their node.
gate=$(of a workflow start Gate)
until_true "the gated task runs" shows "up" a workflow logs "$gate"
put a db "$second"
same "the pool child is replaced" "$(of a workflow start Pooleda ok --wait)" "\"***, $(sum "$second")\""
has "the list has versions and no values" "$(of w secret list -o jsonl)" '{"name":"db","version":2,'
no_value() {
	local found
	found=$(grep -rlaF -D skip -e "$mark" -e "${mark: -10}" "$work" 2>/dev/null)
	same "$1" "$found" ""
}
no_value "no file has a value while tasks run"
kill_member w
touch "$work/go"
ended() { ls "$work"/w/allocations/*/exit >/dev/null 2>&1; }
until_true "the task ends while its node is down" ended
rm "$work/checked"
restart w --role agent --join "$(address_of a)" --tag w=1
has "its result is checked for the old value" "$(of a workflow wait "$gate" 2>&1)" "contains the secret db,"
has "its log is masked with that" "$(of a workflow logs "$gate")" "late ***"
until_true "the health check still gets the old value" checked "$first"
touch "$work/sick"
until_true "the output of a failed check is masked" shows "exit code 1: ***" a sql "SELECT * FROM allocation" -o json
rm "$work/sick"
until_true "the next task gets the new value" checked "$second"
of a job stop service >/dev/null || fail "the service does not stop"

for n in a w; do of a workflow start "Pooled$n" ok --wait >/dev/null || fail "the pool on $n fails"; done
pools() { # The nodes that have a pool program
	grep -lsxzF pool.sh /proc/[0-9]*/cmdline | sed 's/cmdline$/cwd/' | xargs -r readlink |
		sed -n "s|^$work/\([aw]\)/.*|\1|p" | sort -u | xargs
}
put a unused "$first"
of a secret delete unused || fail "an unused secret is not deleted"
same "pools outlast the deletion of another secret" "$(pools)" "a w"
of a secret delete key || fail "the secret is not deleted"
no_pools() { [ -z "$(pools)" ]; }
until_true "an idle pool does not keep a deleted secret" no_pools
id=$(of a workflow start Keyed)
until_true "a deleted secret is missing" shows 'secret "key" does not exist' a workflow show "$id"
put a key "$lines"
of a workflow wait "$id" >/dev/null || fail "the workflow does not resume"
same "changes are audited" "$(of a sql "SELECT count(*) AS n FROM audit WHERE object = 'key'" -o jsonl)" '{"n":3}'
of a snapshot save "$work/backup.db" 2>/dev/null || fail "no backup"
stopped() { [ "$(status_field w tasks)" = 0 ]; }
until_true "all tasks have ended" stopped
kill_member w
kill_member a

# A restore needs the cluster secret of the backup's time.
for name in same other; do
	"$CLUSTERCTL" snapshot restore "$work/backup.db" --data-dir "$work/$name" >/dev/null 2>&1 || fail "no restore"
done
start same --tag a=1
same "a restore with the same cluster secret" "$(of same workflow start Pooleda ok --wait)" "\"***, $(sum "$second")\""
(umask 077 && head -c 32 /dev/urandom | base64 >"$work/other-secret")
secret=$work/other-secret start other --tag a=1
id=$(of other workflow start Alla)
same "with another one the values are unreadable" "$(of other secret list -o jsonl | grep -c '"readable":false')" 2
unreadable() { [ "$(of other workflow show "$id" -o json | grep -o '"secret_unreadable"' | wc -l)" = 3 ]; }
until_true "and work waits" unreadable
put other db "$first"
put other key "$lines"
has "until they are put again" "$(of other workflow wait "$id")" "$text"
no_value "no data directory, log or backup has a value"
finish

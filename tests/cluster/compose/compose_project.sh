#!/bin/bash
# A project is changed whole or not at all, and its services start in order, whatever becomes of the client.
#   compose_project.sh CLUSTERD CLUSTERCTL [MORE NODES...]
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2 names=(a "${@:3}")
# shellcheck source=/dev/null
. "$(dirname "$0")/compose_lib.sh"
# shellcheck source=/dev/null
. "$compose_here/project_lib.sh"
command -v strace >/dev/null || skip "strace is not installed"
patience=60
begin_cluster "${names[@]}"
of a setting set problem_after 0s >/dev/null
web_keys='"deploy": {"update_config": {"monitor": "0s"}},'
prepare_project
write_project 1
must_up 1
started "services start in order" "db 1 migrate 1 web 1"

# --- The database and its migration change together
write_project 2 2
touch "$gate/sick"
must_up 2 --no-wait
started "the new database starts alone" "db 2"
until_true "it fails its check" is a 1 "SELECT count(*) AS n FROM allocation WHERE state = 'running' AND healthy = 0"
has "ps names what waits" "$(shop ps)" "migrate: its change waits"
must_up 2 --no-wait
same "the same file again is no new revision, and nothing more has started" "$(revision) $(cat "$gate/log")" "2 "
rm "$gate/sick"
started "the others have waited for it" "migrate 2 web 2"

# --- A migration fails, and then every machine restarts
write_project 3 2
touch "$gate/broken"
has "up fails" "$(up 3; echo "exit $?")" "exit 1"
started "the new web service does not start" "migrate 3"
until_true "ps says why" eval 'shop ps | grep -q "^web: .*it needs migrate, which has failed"'
until_true "and it is a problem" eval 'of a problems | grep -A 2 "project_blocked shop" | grep -q "web: .*migrate"'
has "whose remedy names the revision" "$(of a problems)" "clusterctl compose -p shop revert 2\`"
for name in "${names[@]}"; do kill_member "$name"; done
mapfile -t tasks < <(pgrep -f -- "^sh -c echo .*: $gate\$")
kill -9 "${tasks[@]}"
touch "$gate/sick"
for name in "${names[@]}"; do restart "$name"; done
until_true "the old version returns, even before its database is healthy" sorted_log_is "db 2 web 2"
rm "$gate/sick" && : >"$gate/log"
shop stop web >/dev/null && shop start >/dev/null
started "start uses the version that served, and runs no migration" "web 2"
rm "$gate/broken"

# --- revert and restart need no file
shop revert 1 >"$work/up" || fail "$(cat "$work/up")"
until_true "the problem ends" is a 0 "SELECT count(*) AS n FROM problem WHERE kind = 'project_blocked'"
started "revert returns to a revision, in order" "db 1 migrate 1 web 1"
same "and is a revision itself" "$(shop revert --list | awk 'NR > 1 { print $2 }' | xargs)" "up up up revert"
has "an unknown revision is refused" "$(shop revert 9)" "no such revision"
shop restart >/dev/null
started "restart keeps the order" "db 1 web 1"
has "an unknown service is refused" "$(shop restart web wbe)" 'no service "wbe"'

# --- The client is killed after each of its requests
write_project 4 4
echo 'second password' >password
state() {
	value_of a "SELECT (SELECT revision FROM project) || ' ' || (SELECT version FROM secret) || ' ' ||
		(SELECT count(*) FROM process) || ' ' || (SELECT group_concat(target, '') FROM project_service) AS s"
}
old="4 1 8 111" new="5 2 11 344"
for ((count = 1; count < 100; count++)); do
	(strace -f -o /dev/null -e trace=sendmsg,sendto -e inject=sendmsg,sendto:signal=KILL:when=$count \
		"$CLUSTERCTL" compose --json shop4.json up --wait; true) >/dev/null 2>&1
	[ "$(state)" = "$old" ] || break
done
same "after $count killed clients, the project has changed at once" "$(state)" "$new"
[ $count -gt 3 ] || fail "the client was not killed"
started "the cluster has finished the rollout alone" "db 4 migrate 4 web 4"
must_up 4
echo 'third password' >password
same "run leaves the secret of running services alone" \
	"$("$CLUSTERCTL" compose --json shop4.json run --no-deps web cat /run/secrets/pw 2>"$work/run" </dev/null)" "second password"
has "and says so" "$(cat "$work/run")" "the secret shop.pw has changed"
shop cp web:/run/secrets/pw copied
same "cp gives the content of a secret" "$(cat copied)" "second password"
has "or warns" "$(shop cp web:/run/secrets all)" "copied as links"
must_up 4
started "a new secret restarts its services in order, and once" "db 4 migrate 4 web 4"

# --- Two different files at once. One client is held in the middle of reading the cluster.
write_project 5 5
write_project 6 6
# LeakSanitizer cannot run in a traced process.
strace -f -o "$work/held" -e trace=sendmsg,sendto -e inject=sendmsg,sendto:signal=STOP:when=$((count - 2)) \
	-E LSAN_OPTIONS=detect_leaks=0 "$CLUSTERCTL" --timeout $((90 * slowness))s compose --json shop5.json up --wait >"$work/loser" 2>&1 &
tracer=$!
until_true "the first up is under way" grep -qs "stopped by SIGSTOP" "$work/held"
must_up 6
kill -CONT "$(pgrep -P $tracer)"
wait $tracer
has "it is refused" "$? $(tail -n 1 "$work/loser")" "1 clusterctl: another command has changed the project shop"
started "only the second file has run" "db 6 migrate 6 web 6"

# --- Migrations that are under way, and the way back from failed ones
for version in 7 8 9; do
	write_project $version 6
	sed -i "s|^ \"web\": {|&\"environment\": {\"URL\": \"third password@db$version\"}, |" shop$version.json
done
url() { shop exec web sh -c 'echo $URL'; }
touch "$gate/hold"
must_up 8 --no-wait
started "a migration is held" "migrate 8"
up 7 >"$work/second" &
until_true "a second up says that it waits" grep -q "migrate: the update waits" "$work/second"
rm "$gate/hold"
wait $! || fail "$(cat "$work/second")"
started "and then goes on" "migrate 7 web 7"
same "no migration was interrupted" "$(value_of a "SELECT count(*) AS n FROM job WHERE name = 'shop_migrate' AND state = 'stopped'")" 0
touch "$gate/hold"
must_up 8 --no-wait
started "another one is held" "migrate 8"
shop stop migrate web >/dev/null
rm "$gate/hold"
has "start warns of the dropped update" "$(shop start)" "web: its update is unfinished"
has "ps shows the interrupted migration" "$(shop ps)" "migrate: its update is unfinished"
until_true "and so does problems" is a 1 "SELECT count(*) AS n FROM problem WHERE kind = 'project_blocked'"
same "the old version has its own text around a secret" "$(url)" "third password@db7"
touch "$gate/broken"
up 9 >/dev/null
rm "$gate/broken"
shop revert >"$work/up" || fail "$(cat "$work/up")"
started "revert skips revisions that were not rolled out" "web 7 migrate 9 migrate 7"
must_up 7
same "the file of that revision is then no change" "$(grep -c unchanged "$work/up") $(cat "$gate/log")" "3 "
same "run splits its entry point" \
	"$("$CLUSTERCTL" compose --json shop7.json run --no-deps --entrypoint "sh -c 'echo \$0'" web word 2>/dev/null </dev/null)" word
must_up 6
started "the earlier file is an update" "migrate 6 web 6"
same "the variables of kept revisions remain" "$(value_of a "SELECT count(*) AS n FROM secret WHERE name GLOB '*.URL.*'")" 3

# --- A role that is too low, and a renamed service whose migration fails
of a token create writer --role write >"$work/writer"
writer() { inside a "$CLUSTERCTL" --address "$(address_of a)" --token-file "$work/writer" compose "$@" 2>&1 </dev/null; }
before=$(value_of a "SELECT entry FROM project")
has "down --volumes needs admin" "$(writer -p shop down --volumes)" "Nothing has changed"
has "so does a run that stores a secret" "$(writer --json shop9.json run web true)" "needs the role admin"
same "neither has changed the project" "$(value_of a "SELECT entry FROM project")" "$before"
sed 's/^ "web":/ "app":/' shop6.json >shop10.json
touch "$gate/broken"
up 10 --remove-orphans >/dev/null
until_true "the removal is blocked" eval 'shop ps | grep -q "^web: .*it needs migrate"'
same "and the old service still runs" "$(shop exec web echo here)" here
rm "$gate/broken"
must_up 6 --remove-orphans
started "the new one has never started" "migrate 6 migrate 6"

# --- Flags, and commands outside the project
must_up 6 --force-recreate --no-deps web
started "--force-recreate --no-deps replaces one service" "web 6"
touch "$gate/sick" "$gate/broken"
must_up 5 --no-wait
started "another update begins" "db 5"
of a job stop shop_web >/dev/null
rm "$gate/sick"
until_true "its other steps are done" is a 0 "SELECT count(*) AS n FROM project_service WHERE state = 'waiting'"
started "it does not undo job stop" "migrate 5"
until_true "the migration's failure is a problem" is a 1 "SELECT count(*) AS n FROM problem WHERE kind = 'job_failed'"
# As `backup restore --replace` leaves them, for this project and for another.
for name in shop_data-old-1 shop_data2-old-1; do
	mkdir -p "$work/a-volumes/all-jobs/$name.0" && echo '1 1' >"$work/a-volumes/all-jobs/.$name.0"
done
shop down --volumes >"$work/down" || fail "$(cat "$work/down")"
same "down --volumes names the old copies of its own volumes" "$(grep -o 'shop_[a-z0-9]*-old-1' "$work/down")" shop_data-old-1
has "down --volumes needs no file" "$(cat "$work/down")" "shop_data: deleted"
until_true "down ends it" is a 0 "SELECT count(*) AS n FROM problem WHERE kind = 'job_failed'"
has "start does not undo down" "$(shop start)" "the project shop is down"

# --- The problem names the service that has failed, and not one that it has blocked in turn
cat >chain.json <<END
{"name": "chain", "services": {"setup": {"image": "box", "command": ["false"]},
 "back": {"image": "box", "depends_on": {"setup": {"condition": "service_completed_successfully"}}},
 "api": {"image": "box", "depends_on": {"back": {"condition": "service_started"}}}}}
END
chain() { "$CLUSTERCTL" --timeout $((90 * slowness))s compose --json chain.json "$@" 2>&1 </dev/null; }
cause() { of a sql -o jsonl "SELECT cause FROM problem WHERE subject = 'chain'"; }
has "a run fails" "$(chain run setup; echo "exit $?")" "exit 1"
chain up --wait >/dev/null
until_true "two services are blocked" eval 'cause | grep -q "updated: 2;"'
has "by the one that has failed" "$(cause)" "back: it needs setup,"
until_true "which is a problem too" is a 1 "SELECT count(*) AS n FROM problem WHERE subject = 'chain_setup'"
same "unlike the run, whose client has seen the failure" \
	"$(value_of a "SELECT count(*) AS n FROM problem WHERE kind = 'job_failed' AND subject GLOB 'chain*'")" 1
chain down >/dev/null
finish

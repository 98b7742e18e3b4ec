# A project with a database, a migration and a web service, for the tests of its order and its upgrade. Source it after
# compose_lib.sh. Each task appends "SERVICE VERSION" to $gate/log when it starts. The database is healthy unless
# $gate/sick exists, and a migration waits while $gate/hold exists, and fails if $gate/broken does.
# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced files
gate=$work/jobs/gate
prepare_project() {
	make_busybox_layer
	make_image box.tar '{"StopSignal": "KILL"}' base
	push box.tar library/box:latest
	mkdir -m 777 "$gate"
	mkdir shop && cd shop || exit 1 # so that $gate is outside the project
	echo 'first password' >password
}
# write_project VERSION [VERSION OF THE DATABASE]
write_project() {
	local box="\"image\": \"box\", \"volumes\": [{\"type\": \"bind\", \"source\": \"$gate\", \"target\": \"/gate\"}"
	cat >"shop$1.json" <<END
{"name": "shop", "volumes": {"data": {"name": "shop_data"}}, "secrets": {"pw": {"file": "$PWD/password"}}, "services": {
 "db": {$box, {"type": "volume", "source": "data", "target": "/data"}], "restart": "always", "secrets": [{"source": "pw"}],
  "command": ["sh", "-c", "echo db ${2:-1} >>/gate/log; touch /tmp/up; sleep 1000; : $gate"],
  "healthcheck": {"test": ["CMD-SHELL", "test -e /tmp/up -a ! -e /gate/sick"], "interval": "500ms", "retries": 100}},
 "migrate": {$box], "depends_on": {"db": {"condition": "service_healthy"}},
  "command": ["sh", "-c", "echo migrate $1 >>/gate/log; while test -e /gate/hold; do sleep 0.1; done; test ! -e /gate/broken"]},
 "web": {$box], ${web_keys:-} "restart": "always", "secrets": [{"source": "pw"}],
  "depends_on": {"migrate": {"condition": "service_completed_successfully"}},
  "command": ["sh", "-c", "echo web $1 >>/gate/log; sleep 1000; : $gate"]}}}
END
}
up() { "${client:-$CLUSTERCTL}" --timeout $((90 * slowness))s compose --json "shop$1.json" up --wait "${@:2}" 2>&1; } # VERSION [OPTION...]
must_up() { up "$@" >"$work/up" || fail "up $* has failed: $(cat "$work/up")"; }
shop() { "${client:-$CLUSTERCTL}" --timeout $((90 * slowness))s compose -p shop "$@" 2>&1 </dev/null; }
log_is() { [ "$(xargs <"$gate/log")" = "$1" ]; }
sorted_log_is() { [ "$(sort "$gate/log" | xargs)" = "$1" ]; }
# started WHAT TASKS: these tasks have started since the last call, in this order.
started() {
	local deadline=$((SECONDS + 60 * slowness))
	until log_is "$2" || [ $SECONDS -ge $deadline ]; do sleep 0.1; done
	same "$1" "$(xargs <"$gate/log")" "$2"
	: >"$gate/log"
}
revision() { value_of a "SELECT revision FROM project"; }

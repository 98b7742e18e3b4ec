#!/bin/bash
# The commands that scripts for Docker use, and the refusal of the others.
#   compose_scripts.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/compose_lib.sh"
begin_cluster a
make_busybox_layer
make_image box.tar '{}' base
push box.tar library/box:latest
mkdir -p app/conf && cd app || exit 1
echo one | tee conf/{a,b} >/dev/null
service() { echo "\"$1\": {\"image\": \"box\", \"init\": true, \"command\": [\"sh\", \"-c\", \"$2\"]${3:+, $3}}"; }
project() (IFS=, && echo "{\"name\": \"app\", \"services\": {$*}}" >app.json)
compose() { "$CLUSTERCTL" --timeout $((60 * slowness))s compose --json app.json "$@"; }
must() { compose "$@" >"$work/out" 2>&1 </dev/null || fail "$* has failed: $(cat "$work/out")"; }
said() { compose "$@" 2>&1 </dev/null; echo "[$?]"; }
logged() { compose logs "$1" | grep -q "$2"; }
web=$(service web 'exec sleep 1000' '"volumes": [{"type": "bind", "source": "'"$PWD"'/conf", "target": "/conf", "read_only": true}]')
db=$(service db "trap 'echo reloaded' HUP; trap 'sleep 0.3; exit 5' TERM; echo begun; while :; do sleep 0.1; done" \
	'"restart": "always", "stop_grace_period": "1ms", "volumes": [{"type": "volume", "target": "/data"}],
	 "deploy": {"update_config": {"monitor": "0s"}}')

has "a command is refused by name" "$(said rm -sf)" '`compose rm` is not supported; use'
has "so is an option" "$(said down --rmi=all)" '`compose down --rmi` is not supported; leave'
has "and one that looks like ours" "$(said up --timeout 5)" "stop_grace_period"
has "config needs the file itself" "$(said config)" "use --file"
project "$web" "$(service built true '"build": {"context": "'"$PWD"'/conf"}')"
has "build names a missing Dockerfile" "$(said build built)" "its Dockerfile does not exist"

project "$web" "$db" "$(service once 'exit 3')"
must --ansi never up -d
same "wait has the exit code" "$(said wait once)" "[3]"
same "ps lists what has exited only with -a" "$(compose ps --services | xargs), $(compose ps -a --services | xargs)" "db web, db once web"
same "also without the file" "$("$CLUSTERCTL" compose -p app ps | grep -c once)" 0
has "it takes a service and a format" "$(compose ps -a --format json once)" '"State":"exited","Status":"Exited (3)","ExitCode":3'
has "but no unknown service" "$(said ps wbe)" "no such service: wbe"
same "ls counts the tasks" "$(compose ls --format json)" '[{"Name":"app","Status":"running(2)"}]'
has "top shows the processes" "$(compose top web)" "sleep 1000"
same "run passes its input" "$(seq 3 | compose run -T web wc -l)" 3
must run -d once sleep 1000
same "a detached run outlives its client" "$(said exec once true)" "[0]"

first=$(compose ps -q web)
must up -d --scale web=2 web
same "scaling keeps the first task" "$(compose ps -q web | head -n 1) $(compose ps -q web | wc -l)" "$first 2"
must scale web=1
same "unchanged files get no warning" "$(said start web | grep -c 'compose up')" 0
echo two >conf/a
has "restart names a changed file" "$(said restart web)" "conf/a has changed"
rm conf/a
has "and start a deleted one" "$(said start web)" "conf/a has changed"
echo one >conf/a

until_true "db handles signals" logged db "db-1  *| begun"
must kill -s SIGHUP db
until_true "kill sends one" logged db reloaded
must exec db touch /data/mark
must stop --timeout 50 db
has "stop can wait longer than the file says" "$(compose ps -a db)" "exited (5)"
project "$web" "$db" # a revision with a failed service is none to return to
must up -d --wait --remove-orphans
must up -dV db
same "-V gives an empty volume, and keeps the old one" \
	"$(said exec db ls /data) $(value_of a "SELECT count(*) AS n FROM volume WHERE job = 'app_db'")" "[0] 2"
has "revert does not return to the old volume unasked" "$(said revert)" "db has other data at /data"
mv conf/b conf/c
must up -d web
same "a renamed file reaches the service" "$(compose exec web ls /conf </dev/null | xargs)" "a c"
must kill db
has "a killed service stays stopped" "$(compose ps -a db)" "exited (137)"

project "$(service web 'sleep 1; exit 1')"
has "an update that soon crashes fails" "$(said up -d)" "the update has failed"
until_true "the old version returns" compose exec web test -e /conf/a
project "$(service web 'exec sleep 2000' '"healthcheck": {"test": ["CMD", "true"], "interval": "100ms"}')"
must down -t0 --remove-orphans
must up --wait
must revert
has "revert skips a down" "$(compose top web)" "sleep 1000"
project "$(service sick "trap '' TERM; sleep 1000" '"stop_grace_period": "1h", "healthcheck": {"test": ["CMD", "false"]}')"
has "--wait-timeout ends the wait" "$(said up --wait --wait-timeout 1)" "not ready within --wait-timeout"
must down -t0
same "down spares other services" "$(compose ps --services web sick)" web
must down --remove-orphans
same "unless it is told not to" "$(compose ps -aq)$(compose ls -aq)" ""

project "$(service front 'sleep 1000' '"depends_on": {"back": {}}')" "$(service back 'sleep 1000')"
must up -d --no-deps front
same "--no-deps needs no earlier up" "$(compose ps --services)" front

project "$(service tests 'echo passed; exit 7')" "$web"
same "up prints the output and the exits" "$(compose up --exit-code-from tests 2>/dev/null | sort; echo "${PIPESTATUS[0]}")" \
	"$(printf '%s\n' 'tests-1  | passed' 'tests-1 exited with code 7' 'web-1 exited with code 143' | sort; echo 7)"
finish

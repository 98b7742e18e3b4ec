#!/bin/bash
# Everything for which clusterctl relies on Docker Compose itself, in one small project, for tools/check versions.
#   compose_versions.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/compose/compose_lib.sh"
command -v docker-compose >/dev/null || skip "docker-compose is not installed"
begin_cluster a
make_busybox_layer
make_image box.tar '{"Cmd": ["httpd", "-f", "-h", "/state"], "StopSignal": "KILL"}' base
push box.tar library/box:latest
mkdir -p shop/site && cd shop || exit 1
echo welcome >site/index.html
echo 'correct horse' >password
printf 'PORT=8080\nCOUNT=2\n' >.env
echo 'FROM_FILE=two words' >web.env
cat >db.yaml <<'END'
services:
  db:
    image: box
    restart: always
    volumes: [data:/data]
    healthcheck: {test: "wget -qO- 127.0.0.1/first", interval: 200ms, retries: 100, start_period: 1m30s}
    mem_limit: 64m
    ulimits: {nofile: 900}
  worker:
    image: box
    restart: always
    x-clusterd: {count: 2}
volumes:
  data:
END
cat >compose.yaml <<'END'
include: [db.yaml]
services:
  web:
    image: box
    command: httpd -f -h /site
    ports: ["${PORT}:80"]
    env_file: web.env
    environment: {PRICE: "$$5", COUNT: "${COUNT}"}
    extra_hosts: ["mail:192.0.2.7"]
    tmpfs: /scratch
    volumes: ["./site:/site:ro"]
    secrets: [password]
    configs: [{source: greeting, target: /etc/greeting}]
    depends_on: {db: {condition: service_healthy}}
  tool:
    image: box
    profiles: [tools]
    command: wget -qO- db/first
secrets:
  password: {file: password}
configs:
  greeting: {content: hello}
END
printf 'services:\n  web:\n    hostname: www\n' >compose.override.yaml
compose() { "$CLUSTERCTL" --timeout 90s compose "$@" </dev/null 2>&1; }

output=$(compose up --wait) || fail "up has failed: $output"
same "a port from .env serves a relative bind mount" "$(busybox wget -qO- "http://$(address_in a):8080/")" welcome
same "variables, files and the override arrive" \
	"$(compose exec web sh -c 'echo $PRICE $COUNT $FROM_FILE $(hostname; cat /run/secrets/password /etc/greeting; echo; grep mail /etc/hosts)')" \
	'$5 2 two words www correct horse hello 192.0.2.7 mail'
same "so do limits" "$(compose exec db awk '/open files/ { print $4 }' /proc/1/limits)" 900
until_true "x-clusterd is read" has_tasks shop_worker 2
has "a service of a profile runs on request" "$(compose run tool)" "from the image"
before=$(allocations)
output=$(compose up --wait) || fail "the second up has failed: $output"
same "an unchanged file changes nothing" "$(allocations)" "$before"
printf 'services:\n  web:\n    image: box\n    prots: [80]\n' >wrong.yaml
has "Compose's own complaint is shown" "$(compose -f wrong.yaml up --wait)" prots
output=$(compose down) || fail "down has failed: $output"
until_true "down leaves nothing" eval '! has_leftovers a'
finish

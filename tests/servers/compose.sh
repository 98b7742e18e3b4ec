#!/bin/bash
# A Compose file on three nodes, read by Docker Compose itself, with a build and the images of build_images.sh.
#   compose.sh CLUSTERD CLUSTERCTL IMAGES
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 images=$(realpath "$3") patience=120
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/compose/compose_lib.sh"
need_tunnels
begin_cluster a b c
confine_podman
for name in nginx postgres; do push "$images/$name.tar" library/$name:latest; done
mkdir -p shop/web common && cd shop || exit 1
printf 'FROM nginx\nCOPY page /usr/share/nginx/html/index.html\nVOLUME /cache\n' >web/Dockerfile
echo one >web/page
echo above >../common/note
echo "PASSWORD='a \$ecret of length'" >.env
# As with Docker, `up` gives up after three failed checks unless there is a start_period, and without a check it does not
# wait for a server to listen.
cat >compose.yaml <<'END'
services:
  db:
    image: postgres
    environment: {POSTGRES_PASSWORD: $PASSWORD}
    secrets: [password]
    volumes: [data:/var/lib/postgresql]
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 1s, start_period: 3m}
    deploy: {placement: {constraints: [node.hostname == b]}}
  web:
    build: web
    ports: ["8080:80"]
    healthcheck: {test: "wget -qO /dev/null http://127.0.0.1/", interval: 1s, start_period: 3m}
    volumes: [../common:/common:ro]
    depends_on: {db: {condition: service_healthy}}
    deploy: {replicas: 3}
  sql:
    image: postgres
    profiles: [tools]
    entrypoint: [psql, -qtAh, db, -U, postgres, -c]
    environment: {PGPASSWORD: $PASSWORD}
    deploy: {placement: {constraints: [node.hostname == c]}}
  debug: {image: nginx, profiles: [debug]}
volumes: {data: }
secrets: {password: {environment: PASSWORD}}
END
compose() { "$CLUSTERCTL" --timeout 5m compose "$@" </dev/null; }
must() { compose "$@" >"$work/output" 2>&1 || fail "compose $* has failed: $(cat "$work/output")"; }
up() { must up --wait --builder podman; }
pages() { for name in a b c; do busybox wget -qO- "http://$(address_in $name):8080/"; done | xargs; }

up
same "each node serves the built image" "$(pages)" "one one one"
same "a path above the project is shipped" "$(compose exec web cat /common/note)" above
same "the secret comes from .env" "$(compose exec db cat /run/secrets/password)" 'a $ecret of length'
# The entry point itself writes the password into its root.
same "and is not in the nodes' data" "$(grep -rlas --exclude-dir=upper 'ecret of length' "$work"/{a,b,c})" ""
before=$(allocations)
up
same "a second up restarts nothing" "$(allocations)" "$before"
same "a task on another node reaches the database" "$(compose run sql "CREATE TABLE t AS SELECT 'kept' AS c; TABLE t")" kept
compose exec web sh -c 'echo kept >/cache/mark'
echo two >web/page
up
same "a new build replaces the replicas" "$(pages)" "two two two"
same "and keeps the image's volume" "$(compose exec web cat /cache/mark)" kept
must up --wait debug
must up --wait --remove-orphans db
same "a service of another profile is not an orphan" "$(compose exec debug echo runs)" runs
must down --remove-orphans
up
same "down and up keep the database" "$(compose run sql 'TABLE t')" kept
must down --volumes
same "down --volumes deletes it" "$(value_of a "SELECT count(*) AS n FROM volume")" 0
release_podman
finish

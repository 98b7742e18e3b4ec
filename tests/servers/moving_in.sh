#!/bin/bash
# An application that podman has run moves in by the steps of docs/guides/compose.md, with PostgreSQL, 20,000 uploads and an
# absolute path. It then survives a failed migration, a reboot of every node, and an update of the database with its migration.
#   moving_in.sh CLUSTERD CLUSTERCTL IMAGES
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 images=$(realpath "$3") patience=180
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/compose/compose_lib.sh"
need_tunnels
srv=$work/jobs/srv
mkdir -p "$srv" "$work/empty"
launch() { # only b, the application's machine, has anything in $srv
	local own=()
	[ "$1" = b ] || own=(unshare --mount sh -c 'mount --bind "$0" "$1" && shift && exec "$@"' "$work/empty" "$srv")
	exec nsenter --net="$networks/$1" "${own[@]}" "${@:2}"
}
begin_cluster a b c
export CLUSTERD_DATA_DIR=$work/b
confine_podman
push "$images/postgres.tar" library/postgres:latest
mkdir -p gallery/{postgres,library} "$srv/photos" && cd gallery || exit 1
chmod 1777 postgres
chown 1234:1234 library "$srv/photos"

write_file() { # RELEASE MIGRATION
	cat >compose.yaml <<END
services:
  db:
    image: postgres
    command: [postgres, -c, cluster_name=release$1]
    environment: {POSTGRES_PASSWORD: unused}
    volumes: [./postgres:/var/lib/postgresql]
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 1s, retries: 120}
    restart: always
    x-clusterd:
      seed: once
      backup: {./postgres: stop}
  migrate:
    image: postgres
    entrypoint: [psql, -h, db, -U, postgres, -v, ON_ERROR_STOP=1, -c, "$2", app]
    environment: {PGPASSWORD: moving}
    depends_on: {db: {condition: service_healthy}}
  server:
    image: postgres
    entrypoint: [sleep, "100000"]
    init: true
    stop_signal: SIGTERM
    user: "1234:1234"
    environment: {PGPASSWORD: moving, RELEASE: "${3:-$1}"}
    volumes: [./library:/library, "$srv/photos:/photos", notes:/notes]
    depends_on: {migrate: {condition: service_completed_successfully}}
    restart: always
    x-clusterd:
      seed: once
      backup: {./library: live, "$srv/photos": live}
volumes: {notes: }
END
}
compose() { "$CLUSTERCTL" --timeout 5m compose "$@" </dev/null; }
up() { compose up --wait >"$work/up" 2>&1 || fail "up has failed: $(cat "$work/up")"; }
sql() { compose exec server psql -qtAh db -U postgres -c "$1" app; }
rows="SELECT count(*), md5(string_agg(name, ',' ORDER BY id)) FROM asset"
files='cd /library && find . -exec stat -c "%n %F %a %u:%g %Y" {} + | sort | md5sum && find . -type f | sort | xargs cat | md5sum
	cat /photos/first /notes/first'

# --- Under podman
image=$(podman pull --quiet postgres) || fail "podman cannot pull the image"
podman run --detach --name db --network none --env POSTGRES_PASSWORD=moving --volume "$PWD/postgres:/var/lib/postgresql" "$image" >/dev/null ||
	fail "podman cannot run the database"
until_true "podman runs the database" eval 'podman logs db 2>&1 | grep -q "listening on IPv4" && podman exec db pg_isready -q'
podman exec db psql -qU postgres -c "CREATE TABLE asset AS SELECT id, md5(id::text) AS name FROM generate_series(1, 20000) AS id" app
podman volume create --opt o=uid=1234,gid=1234 gallery_notes >/dev/null
in_podman() {
	podman run --rm --network none --user 1234:1234 --entrypoint sh --volume "$PWD/library:/library" --volume "$srv/photos:/photos" \
		--volume gallery_notes:/notes "$image" -c "$1"
}
in_podman 'umask 027; cd /library; mkdir empty $(seq 100); for i in $(seq 20000); do echo upload $i >$((i % 100 + 1))/$i.jpg; done
	chmod 600 7/*; ln -s 2/1.jpg cover; echo photo >/photos/first; echo note >/notes/first' || fail "podman cannot write the uploads"
old_rows=$(podman exec db psql -qtAU postgres -c "$rows" app) old_files=$(in_podman "$files")
same "it has its rows and uploads" "${old_rows%|*} $(find library -type f -user 1234 | wc -l)" "20000 20000"

# --- The guide's steps
write_file 1 'CREATE TABLE IF NOT EXISTS migration (database text)'
compose convert >/dev/null 2>"$work/convert" || fail "convert has failed: $(cat "$work/convert")"
podman stop --time 60 db >/dev/null
tar --numeric-owner -C "$(podman volume inspect -f '{{.Mountpoint}}' gallery_notes)" -c . |
	"$CLUSTERCTL" volume import all-jobs gallery_notes --node b || fail "cannot import the named volume"
release_podman
up
same "all rows are there" "$(sql "$rows")" "$old_rows"
same "and all files, with their owners, modes and times" "$(compose exec server sh -c "$files")" "$old_files"
rm -r postgres library
sql "INSERT INTO asset VALUES (0, 'after the move')"
compose exec server sh -c 'echo new >/library/1/new.jpg' || fail "the server cannot add an upload"
new_rows=$(sql "$rows") new_files=$(compose exec server sh -c "$files")

# --- A failed migration, and then a reboot
write_file 1 'ALTER TABLE nothing ADD COLUMN c int' 2
compose up --wait >"$work/up" 2>&1 && fail "up has succeeded although the migration failed"
same "the old server keeps running" "$(compose exec server sh -c 'echo $RELEASE')" 1
tree_of() {
	local pid below
	for pid in "$@"; do
		echo "$pid"
		read -ra below < <(cat "/proc/$pid"/task/*/children 2>/dev/null)
		tree_of "${below[@]}"
	done
}
supervisors() { grep -lsaF "$work/$1/allocations/" /proc/[0-9]*/cmdline | cut -d / -f 3; }
before=$(allocations)
for name in a b c; do kill_member $name; done
# shellcheck disable=SC2046 # a list of ids
kill -KILL $(tree_of $(supervisors a; supervisors b; supervisors c)) 2>/dev/null
until_true "the database has died with its machine" eval '! grep -qsx postgres /proc/[0-9]*/comm'
for name in a b c; do restart $name; done
has_returned() { [ "$(allocations)" -ge $((before + 2)) ] && sql 'SELECT 1'; } >/dev/null 2>&1
until_true "the application returns" has_returned
same "in the old version, with its data" "$(compose exec server sh -c 'echo $RELEASE') $(sql "$rows")" "1 $new_rows"

# --- The database and its migration change together
write_file 3 "INSERT INTO migration SELECT current_setting('cluster_name')"
up
same "the migration has run once, against the new database" "$(sql 'TABLE migration')" release3
same "the new server has all rows" "$(compose exec server sh -c 'echo $RELEASE') $(sql "$rows")" "3 $new_rows"
same "and all files" "$(compose exec server sh -c "$files")" "$new_files"
compose down 2>/dev/null
finish

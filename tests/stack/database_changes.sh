#!/bin/bash
# Follows examples/postgres/README.md to move a database into that recipe and to change its software.
#   database_changes.sh CLUSTERD CLUSTERCTL IMAGES [PART...]
# IMAGES has the result of build_debian.sh, that of build_variant.sh in pgvector/, and PostgreSQL 18 in 18/.
# shellcheck disable=SC2015,SC2016,SC2034,SC2120,SC2154,SC2317 # any step may fail; code for other shells; variables of the sourced files; functions called by name
CLUSTERD=$1 CLUSTERCTL=$2 images=$(realpath "$3")
parts=("${@:4}")
[ $# -gt 3 ] || parts=(import diverged extension release major)
source_tree=$(realpath "$(dirname "$0")/../..")
release_0_5=2bb845ac6e018dc3bb505ad940a03cd8576782cc
# shellcheck source=/dev/null
. "$source_tree/tests/stack/machines_lib.sh"
command -v docker-compose >/dev/null || skip "docker-compose is not installed"
patience=180

explain_failure() {
	clusterctl --timeout 5s compose -p shop ps
	clusterctl --timeout 5s compose -p shop logs db --tail 30 | cut -c 1-250
}
compose() { clusterctl --timeout 10m compose "$@" </dev/null; }
must() { "$@" >"$work/must" 2>&1 || fail "$* has failed: $(tail -n 30 "$work/must")"; }
up() { must compose up --build --wait --builder podman "$@"; }
query() { compose exec db psql -qtA -d "${2:-postgres}" -c "$1" 2>&1; }
follow_guide() { # NAME of a block
	sed -n "/<!-- recipe: $1 -->/,/^\`\`\`\$/p" "$source_tree/examples/postgres/README.md" | sed '1,3d; $d; s/compose up/& --builder podman/' >"$work/recipe"
	[ -s "$work/recipe" ] || fail "the guide has no recipe $1"
	must bash -e "$work/recipe" </dev/null
}
until_whole() {
	until_true "three replicas are healthy" eval '[ "$(compose ps db | grep -c "running  *healthy")" = 3 ] &&
		[ "$(query "SELECT count(*) FROM pg_stat_replication WHERE sync_priority > 0")" = 2 ] || ! sleep 1'
}
switch_over() { must compose exec db patronictl switchover shop-db --force && until_whole; }
new_project() {
	[ ! -e compose.yaml ] || must compose down --volumes
	load_debian "$images"
	rm -rf postgres && cp -r "$source_tree/examples/postgres" .
	printf 'name: shop\ninclude: [postgres/compose.yaml]\n' >compose.yaml
	echo DB_PASSWORD=example-password >.env
}

words="CREATE TABLE words AS SELECT unnest('{a,B,c}'::text[]) AS word; CREATE INDEX ON words (word); GRANT SELECT ON words TO PUBLIC"
order="SELECT string_agg(word, '' ORDER BY word) FROM words"
as_app() { compose exec -e PGPASSWORD=app-password db psql -qtA -U app -d "$1" -c "$order" 2>&1; } # DATABASE

# The old server runs in the files of debian.tar, and listens only on a socket there.
on_old_server() { chroot --userspec postgres "$work/old" env PATH=/usr/lib/postgresql/17/bin:/usr/bin PGHOST=/tmp PGUSER=shop PGDATABASE=postgres "$@"; }
part_import() {
	new_project
	up
	must query "$words"
	same "a new database sorts as the official image's" "$(query "$order")" aBc

	mkdir -p "$work/old/image" && tar -xf "$images/debian.tar" -C "$work/old/image" &&
		tar -xf "$(find "$work/old/image/blobs" -type f -size +1M)" -C "$work/old" && mount --rbind /dev "$work/old/dev" || fail "cannot unpack"
	must on_old_server sh -ec 'initdb -N -U shop --locale=C.UTF-8 /tmp/db && pg_ctl start -D /tmp/db -l /tmp/log -o "-k /tmp --listen_addresses="'
	must on_old_server psql -v ON_ERROR_STOP=1 -c "CREATE ROLE postgres SUPERUSER LOGIN PASSWORD 'other'" -c 'CREATE ROLE readers' \
		-c 'SET password_encryption = md5' -c "CREATE ROLE app LOGIN PASSWORD 'app-password' IN ROLE readers" \
		-c "$words" -c "CREATE DATABASE english OWNER app TEMPLATE template0 LOCALE 'en_US.utf8'" -c '\c english' -c "$words"
	pg_dumpall() { on_old_server pg_dumpall "$@"; }
	export -f pg_dumpall on_old_server
	work=$work old=host=/tmp follow_guide import
	same "each database has its sort order, and the role its password" "$(as_app postgres) $(as_app english)" "Bac aBc"
	same "and its membership" "$(query "SELECT pg_has_role('app', 'readers', 'member')")" t
	work=$work old=host=/tmp follow_guide import
	has "a dump that would change the order is refused" \
		"$(pg_dumpall | clusterctl compose exec -T db python3 /opt/load.py 2>&1)" "nothing was loaded"
	has "one that is cut off is reported" \
		"$(head -n -5 dump.sql | clusterctl compose exec -T db python3 /opt/load.py 2>&1)" "the dump ends early"
	must on_old_server pg_ctl stop -D /tmp/db
	mount --make-rslave "$work/old/dev" && umount -lR "$work/old/dev"
	must compose exec db patronictl restart shop-db --role replica --force
	until_whole
	switch_over
	same "the next primary has the data" "$(as_app postgres) $(as_app english)" "Bac aBc"
}

# These two continue with the database of part_import.
part_diverged() {
	must compose exec --task 1 db pg_basebackup -cfast -h /tmp -D /data/diverged-20260101T000000Z
	task=1 follow_guide diverged
	has "a database that was set aside can be dumped" "$(cat diverged.sql)" "COPY public.words"
	until_whole
}
part_extension() {
	local task
	load_debian "$images/pgvector"
	follow_guide extension
	until_whole
	for task in 0 1 2; do
		same "replica $task has the extension" "$(compose exec --task $task db psql -h /tmp -tAc "SELECT '[0,3]'::vector <-> '[4,0]'")" 5
	done
}

# A client writes numbers, and prints each that was acknowledged with the time.
part_release() {
	local passwords="SELECT md5(string_agg(rolpassword, '' ORDER BY rolname)) FROM pg_authid WHERE rolname IN ('app', 'postgres')" before
	new_project
	rm -r postgres && git -C "$source_tree" archive $release_0_5:examples postgres | tar -x || fail "the git history lacks release 0.5"
	cat >>compose.yaml <<-'END'
		services:
		  client:
		    build: {dockerfile_inline: "FROM debian:13-slim"}
		    restart: always
		    init: true
		    environment: {PGHOST: db, PGUSER: app, PGPASSWORD: app-password, PGDATABASE: postgres, PGCONNECT_TIMEOUT: 2}
		    command:
		      - sh
		      - -c
		      - |
		        while sleep 0.2; do
		          n=$$(date +%s%N)
		          [ "$$(/usr/lib/postgresql/17/bin/psql -c "INSERT INTO numbers VALUES ($$n)" 2>&1)" != "INSERT 0 1" ] || echo "ok $$n"
		        done
	END
	up
	must query "$words; CREATE ROLE app LOGIN PASSWORD 'app-password'; CREATE TABLE numbers (n bigint); GRANT ALL ON numbers TO app"
	until_whole
	switch_over
	before=$(query "$passwords")
	same "the recipe of 0.5 runs" "$(as_app postgres)" Bac

	local since=${EPOCHREALTIME/./}000
	cp "$source_tree"/examples/postgres/*.* "$source_tree/examples/postgres/Dockerfile" postgres
	up db
	until_whole
	same "the standbys have their own role" "$(query 'SELECT DISTINCT usename FROM pg_stat_replication')" clusterd_replication
	same "the passwords and the sort order are the same" "$(query "$passwords") $(as_app postgres)" "$before Bac"
	same "no replica was copied again" "$(compose logs db | grep -c 'former database\|another history')" 0
	switch_over
	compose logs client | sed -n 's/.*ok //p' | sort >"$work/acknowledged"
	must compose stop client
	[ "$(tail -n 1 "$work/acknowledged")" -gt "$since" ] || fail "the client has written nothing"
	same "none of $(wc -l <"$work/acknowledged") commits is lost" "$(query 'TABLE numbers' | sort | comm -13 - "$work/acknowledged")" ""
	awk -v since="$since" '$1 > since && last && $1 - last > most { most = $1 - last } { last = $1 }
		END { printf "writes paused for at most %.1f s\n", most / 1e9 }' "$work/acknowledged"
}

# This continues with the database of part_release.
part_major() {
	local rows
	rows=$(query 'SELECT count(*) FROM numbers')
	cp -a "$images/18" postgres/18
	printf 'COPY 18 /opt/18\nENV PATH=/opt/18/bin:/usr/bin:/bin\n' >>postgres/Dockerfile
	if compose up --build --wait --builder podman db >"$work/up" 2>&1; then fail "up has accepted another major version"; fi
	has "another version refuses the volumes" "$(cat "$work/up")" "cannot read this database of version 17"
	follow_guide major
	until_whole
	same "version 18 has the rows, the password and the sort order" \
		"$(query 'SHOW server_version_num' | cut -c 1-2) $(query 'SELECT count(*) FROM numbers') $(as_app postgres)" "18 $rows Bac"
	same "the old volumes are kept" "$(clusterctl volume list | grep -c ' shop_data ')" 3
	switch_over
}

form_cluster
mkdir shop && cd shop || exit 1
for part in "${parts[@]}"; do
	echo "--- $part"
	"part_$part"
done
must compose down
finish

#!/bin/bash
# Follows the manual's recipes that stop, wipe or replace servers. The operator goes on as soon as `status --wait` and `problems`
# allow it. The cluster has keys, a secret, a build, a volume, the store and 3,000 stored files, and all of them are read after
# each recipe. Each recipe leaves the servers a, b and c.
# Usage: server_recipes.sh CLUSTERD CLUSTERCTL [--hosts] RECIPE...     --hosts gives each server a network namespace.
# shellcheck source=tests/cluster/lib/namespaces_lib.sh
[ "$3" != --hosts ] || . "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
source=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$source/tests/cluster/backup/backup_lib.sh"
installed restic || exit 77
if [ "$3" = --hosts ]; then
	# shellcheck source=tests/cluster/lib/firewall_lib.sh
	. "$here/firewall_lib.sh"
	namespaces_begin
	hosts a b c
	shift
fi
timeout=$((180 * slowness))s
extensions=(--extension store)
repository=(--repository "$work/repository" --password-file "$work/password.txt")

must() { "$@" >said 2>&1 || fail "$*: $(tail -n 20 said)"; }
other_than() { others_of "$1" | cut -c 1; }
join() { start "$1" --join "$(address_of "$2")" "${extensions[@]}" && must of "$1" status --wait; }
stop() { must of "$1" node stop && { wait "${pid_of[$1]}" 2>/dev/null || true; }; }
resume() { restart "$1" --join "$(address_of "$(other_than "$1")")" "${extensions[@]}" && must of "$1" status --wait; }
wipe_all() { for name in a b c; do stop $name; done; rm -r a b c; }
recover() { # OPTION...: it exits with 1 while the other nodes are missing
	of a recover "$@" -- "$CLUSTERD" --data-dir "$work/a" --name a --listen 127.0.0.1:0 --secret-file "$secret" \
		"${extensions[@]}" >recover.log 2>&1
	pid_of[a]=$(cat a/lock) || fail "recover has started no node"
	join b a && join c a
	must of a recover "$@"
}

# Follows the remedy that names the store, if there is one.
problems_allow() { # NAME
	of "$1" problems acknowledge backup_missing repository >/dev/null 2>&1
	of "$1" problems --check >problems.log 2>&1 && return
	if grep -q "run: clusterctl extension load store --node $1" problems.log; then
		of "$1" extension load store --node "$1" 2>/dev/null
		must of "$1" status --wait
	fi
	false
}
store_values() { # NAME: the hash of all of them
	for key in $(seq "$store_keys"); do of "$1" store get readings "$key"; done | sha256sum
}

store_keys=0
fill_store() { # KEYS, of 500 kB each
	while [ $store_keys -lt "$1" ]; do
		head -c 500000 /dev/urandom | tee -a readings | must of a store put readings $((store_keys + 1)) --level all
		store_keys=$((store_keys + 1))
	done
}

# A new kind of data needs a place in fill_cluster and read_everything. Host paths, files of jobs and backups keep a server from
# being replaced, so other tests have those, and the secrets that backups need.
has_every_kind() {
	of a copies -o json | python3 -c 'import json, sys
copies = json.load(sys.stdin)
print(*set(copies["kinds"]) - {"host_path", "repository", "cluster_secret", "job_files"} - {data["kind"] for data in copies["data"]})' >lacking || fail "there is no inventory"
	same "the kinds of data that the cluster lacks" "$(cat lacking)" ""
}

fill_cluster() {
	start a --expect 3 "${extensions[@]}"
	for name in b c; do start $name --expect 3 --join "$(address_of a)" "${extensions[@]}"; done
	for name in a b c; do must of $name status --wait; done
	mkdir samples project notes
	seq 600000 | split -l 200 -a 3 - samples/
	printf 'import Directory\nworkflow Keep(d: Directory) -> Directory { d }' >keep.flow
	must of a process register keep.flow
	kept=$(of a workflow start Keep samples) || fail "cannot upload the files"
	must of a kv put color green
	fill_store 2
	must of a secret put password <password.txt
	cat >read.flow <<-'END'
		job notes {
		  parameters = {}  volumes = {data: "data"}  backup = {data: live}  secrets = {PASSWORD: "password"}
		  exec = ["sh", "-c", "test \"$PASSWORD\" = 'correct horse' && grep -x kept data/first"]  retries = 0
		}
	END
	must of a process register read.flow
	echo kept >notes/first
	must of a volume import notes data --node a < <(tar -C notes -c .)
	head -c 2000000 /dev/urandom >project/model
	cat >project/main.py <<-'END'
		import os
		import clusterd
		worker = clusterd.Worker()
		@worker.task
		def weigh() -> int:
		    return os.path.getsize("model")
		worker.run()
	END
	(cd project && of a deploy --name scale --env "PYTHONPATH=$source/sdk/python" -- python3 -B main.py) >deploy.log 2>&1 ||
		fail "cannot deploy"
	rm -r project
}

read_everything() { # RECIPE
	has "$1: the key" "$(of b kv get color)" green
	for name in a b c; do same "$1: the store on $name" "$(store_values $name)" "$(sha256sum <readings)"; done
	must of b job dispatch notes --wait
	ok "$1: the secret and the volume"
	same "$1: the build" "$(of b workflow start Weigh --wait)" 2000000
	must of c workflow wait "$kept" --output-dir results
	must diff -rq samples results/samples
	same "$1: the files" "$(find results -type f | wc -l)" 3000
	rm -r results
}

# upgrade.md, "From release 0.11"
restart_each() { for name in a b c; do stop_member $name && resume $name; done; }

# maintenance.md, "Replace a server that lost its disk", and reference/recovery.md, "One damaged server"
rebuild_each() {
	for name in a b c; do
		stop $name
		rm -r $name
		join $name "$(other_than $name)"
		until_true "no problem is left after $name" problems_allow $name
	done
}

# The same by an operator who forgets the extensions.
rebuild_each_bare() {
	local extensions=()
	rebuild_each
}

# The same over slow links. The store takes longer than the default timeout, and than the stored files.
rebuild_each_slowly() {
	fill_store 24
	for name in a b c; do limit_bandwidth $name 8mbit; done
	# shellcheck disable=SC2317 # rebuild_each calls it
	join() { start "$1" --join "$(address_of "$2")" "${extensions[@]}" && must clusterctl --data-dir "$work/$1" status --wait; }
	rebuild_each
	has "status --wait shows the progress of the store" "$(cat said)" "copying the store: "
	for name in a b c; do limit_bandwidth $name 10gbit; done
}

# maintenance.md, "Remove a node", while another server has yet to fetch a file
remove_beside_lagging() {
	must of a setting set problem_after 0s
	must of a leader transfer a
	limit_bandwidth b 8mbit
	head -c 50M /dev/urandom >scan
	must of a kv put scan "$(of a file put scan)"
	kill_member c
	until_true "the dead server has failed" eval '! of a member list | grep -w c | grep -qwE "alive|suspect"'
	must of a member remove c
	until_true "files on one server are a problem" has_problem "only a has all stored files"
	has "the inventory says what is on its way" "$(of a copies)" "b (copying: 1 file, 50.0 MiB left)"
	limit_bandwidth b 10gbit
	rm -r c
	join c a
	until_true "no problem is left" problems_allow c
}

# reference/recovery.md, "One damaged server"
damage_each() {
	for damaged in a/vote b/log c/catalog.db; do
		stop "${damaged%/*}"
		rm -r "$damaged"*
		resume "${damaged%/*}"
		rm -rf "${damaged%/*}/damaged"
	done
}

# maintenance.md, "Replace a machine"
replace() { # OLD NEW
	join "$2" "$1"
	must of "$2" node retire "$1"
	wait "${pid_of[$1]}"
	unset "pid_of[$1]"
	rm -rf "$1" "$1-volumes"
}
replace_each() { replace a d && replace b a && replace c b && replace d c && must of a volume move notes data --node a; }

# maintenance.md, "Remove a node" and "Add a node"
remove_dead() {
	kill_member c
	rm -r c
	until_true "the dead server has failed" eval '! of a member list | grep -w c | grep -qwE "alive|suspect"'
	must of a member remove c
	join c a
	until_true "no problem is left" problems_allow c
}

# recovery.md, "Restore a cluster"
restore_backup() {
	must of a backup configure --later --repository "$work/repository" --password-secret password --schedule @yearly --node a
	must of a backup run
	wipe_all
	rm -rf ./?-volumes
	recover "${repository[@]}"
	must of a backup resume
	must of a backup take-over
}

# recovery.md, "Lost quorum"
lose_quorum() {
	kill_member b
	kill_member c
	rm -r b c
	stop a
	recover --from "$work/a"
	rm -r a.before-*
}

# recovery.md, "Undo an upgrade"
restore_snapshot() {
	must of b snapshot save snapshot.db --with-files
	stop a && cp -a a/extensions . && resume a
	wipe_all
	must of a snapshot restore snapshot.db
	mv extensions a
	start a "${extensions[@]}" && must of a status --wait
	join b a && join c a
}

fill_cluster
has_every_kind
for recipe in "${@:3}"; do
	$recipe || fail "$recipe has failed"
	read_everything "$recipe"
done
finish

#!/bin/bash
# Follows the manual's recipes that stop, wipe or replace servers, without pauses. The cluster has keys, a secret, a build, a
# volume and 3,000 stored files, and all of them are read after each recipe. Each recipe leaves the servers a, b and c.
# Usage: server_recipes.sh CLUSTERD CLUSTERCTL RECIPE...
CLUSTERD=$1 CLUSTERCTL=$2
source=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$source/tests/cluster/backup/backup_lib.sh"
installed restic || exit 77
timeout=$((180 * slowness))s
repository=(--repository "$work/repository" --password-file "$work/password.txt")

must() { "$@" >said 2>&1 || fail "$*: $(tail -n 20 said)"; }
other_than() { others_of "$1" | cut -c 1; }
join() { start "$1" --join "$(address_of "$2")" && must of "$1" status --wait; }
stop() { must of "$1" node stop && { wait "${pid_of[$1]}" 2>/dev/null || true; }; }
resume() { restart "$1" --join "$(address_of "$(other_than "$1")")" && must of "$1" status --wait; }
wipe_all() { for name in a b c; do stop $name; done; rm -r a b c; }
recover() { # OPTION...: it exits with 1 while the other nodes are missing
	of a recover "$@" -- "$CLUSTERD" --data-dir "$work/a" --name a --listen 127.0.0.1:0 --secret-file "$secret" >recover.log 2>&1
	pid_of[a]=$(cat a/lock) || fail "recover has started no node"
	join b a && join c a
	must of a recover "$@"
}

fill_cluster() {
	start a --expect 3
	for name in b c; do start $name --expect 3 --join "$(address_of a)"; done
	for name in a b c; do must of $name status --wait; done
	mkdir samples project notes
	seq 600000 | split -l 200 -a 3 - samples/
	printf 'import Directory\nworkflow Keep(d: Directory) -> Directory { d }' >keep.flow
	must of a process register keep.flow
	kept=$(of a workflow start Keep samples) || fail "cannot upload the files"
	must of a kv put color green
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
	must of b job dispatch notes --wait
	ok "$1: the secret and the volume"
	same "$1: the build" "$(of b workflow start Weigh --wait)" 2000000
	must of c workflow wait "$kept" --output-dir results
	must diff -rq samples results/samples
	same "$1: the files" "$(find results -type f | wc -l)" 3000
	rm -r results
}

# upgrade.md, "The steps"
restart_each() { for name in a b c; do stop_member $name && resume $name; done; }

# maintenance.md, "Replace a server that lost its disk", and reference/recovery.md, "One damaged server"
rebuild_each() {
	for name in a b c; do
		stop $name
		rm -r $name
		join $name "$(other_than $name)"
	done
}

# reference/recovery.md, "One damaged server"
damage_each() {
	for damaged in a/vote b/log c/catalog.db; do
		stop "${damaged%/*}"
		rm -r "$damaged"*
		resume "${damaged%/*}"
	done
}

# maintenance.md, "Replace a machine"
replace() { # OLD NEW
	join "$2" "$1"
	[[ $(of "$2" node holdings "$1") != *volumes*notes/data*copies* ]] || must of "$2" volume move notes data --node "$2"
	must of "$2" node drain "$1" --steps
	must of "$2" member leave "$1"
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
}

# recovery.md, "Restore a cluster"
restore_backup() {
	must of a backup configure --repository "$work/repository" --password-secret password --schedule @yearly --node a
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
	wipe_all
	must of a snapshot restore snapshot.db
	start a && must of a status --wait
	join b a && join c a
}

fill_cluster
for recipe in "${@:3}"; do
	$recipe || fail "$recipe has failed"
	read_everything "$recipe"
done
finish

#!/bin/bash
# Runs a random sequence of the manual's procedures, without --force, on a cluster that has every kind of data. Most of them run
# beside a fault. A procedure may refuse, but nothing that was acknowledged may be lost, and a complete backup must have all of it.
# In the end the test destroys last copies, which problems must name.
#
# The servers are a, b and c. The agent d has a host path, and the agent e has the repository. These go with their node's disk.
# Usage: procedures.sh CLUSTERD CLUSTERCTL SEED STEPS     A step may also be named, as in hide_disk:back_up:d, after the number.
CLUSTERD=$1 CLUSTERCTL=$2 seed=$3 steps=$4
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic && can_sandbox || exit 77
patience=30 timeout=$((60 * slowness))s
export RESTIC_REPOSITORY=$work/repository RESTIC_PASSWORD_FILE=$work/password.txt
nodes=(a b c d e)
written=0 saved=0 # These count the rounds of writes that the cluster and the newest complete backup must have.

must() { "$@" >said 2>&1 || fail "$*: $(tail -n 20 said)"; }
may() { "$@" >said 2>&1 || { echo "  refused: $(tail -n 1 said)" && false; }; }
# A subshell would not advance the generator, so the choice is left in $chosen.
choose() { local all=("$@") && chosen=${all[RANDOM % $#]}; }
other_server() { others_of "$1" | cut -c 1; }
has_replica() { [ -e "$1/extensions/store/store.db" ]; }
replicas() { for name in "${nodes[@]}"; do ! has_replica "$name" || echo "$name"; done; }
has_any_replica() { [ -n "$(replicas)" ]; }
load_store() { of "$1" extension list | grep -qw store || must of "$1" extension load store; }

boot() { # start|restart NAME
	local role=server
	[[ $2 = [abc] ]] || role=agent
	"$1" "$2" --role $role --join "$(address_of "$(other_server "$2")")"
	must of "$2" status --wait
}
stop() { must of "$1" node stop && { wait "${pid_of[$1]}" 2>/dev/null || true; }; }
destroy_disks() { # NAME
	rm -rf "$1" "$1-volumes"
	[ "$1" != d ] || rm -rf photos photos.hidden
	[ "$1" != e ] || rm -rf repository
}

# ---- The data ----

write_store() { must of "$1" store put readings "reading-$written-$2" 1 && echo "reading-$written-$2" >>readings; }
write_everything() {
	written=$((written + 1))
	must of a kv put "key-$written" "value-$written."
	echo "scan $seed $written" >"scan-$written"
	must of b kv put "scan-$written" "$(of b file put "scan-$written")"
	must of a job dispatch ledger --wait
	echo "$written" >>photos/album
	# shellcheck disable=SC2046 # The names are words.
	choose $(replicas)
	write_store "$chosen" first
}

hash_of() { sha256sum <"scan-$1" | cut -c -64; }
has_readings() { # NAME
	# shellcheck disable=SC2046 # The keys are words.
	[ "$(of "$1" store get readings $(cat readings) -o jsonl | wc -l)" = "$(wc -l <readings)" ]
}
album_runs() { is a d "SELECT n.name FROM allocation AS a JOIN job AS j ON j.id = a.job JOIN node AS n ON n.id = a.node
	WHERE j.name = 'album' AND a.state = 'running' AND n.state = 'alive'"; }
check_cluster() {
	local round name
	for round in $(seq "$written"); do
		[ "$(of c kv get "key-$round")" = "value-$round." ] || fail "the key of round $round is lost"
		for name in a b c; do
			of $name file get "$(hash_of "$round")" | cmp -s - "scan-$round" || fail "the file of round $round is lost"
		done
	done
	[ "$(of a volume export ledger data | tar -xO ./rows | wc -l)" = "$written" ] || fail "the volume has lost rows"
	[ "$(wc -l <photos/album)" = "$written" ] || fail "the host path is lost"
	until_true "the service runs on the node of its host path" album_runs >/dev/null
	has_any_replica || fail "the store is lost"
	for name in $(replicas); do until_true "the store on $name has every write" has_readings "$name" >/dev/null; done
	[ -e repository/config ] || fail "the repository is lost"
}

check_backup() {
	local id round
	id=$(restic snapshots --no-lock --json --tag clusterd,complete | grep -o 'backup=[0-9TZ]*' | sort | tail -n 1)
	rm -rf saved
	must restic restore --no-lock --tag "clusterd,complete,$id" latest --target saved
	for round in $(seq "$saved"); do
		grep -rqa "value-$round\." saved/cluster || fail "the backup lacks the key of round $round"
		[ -n "$(find saved -name "$(hash_of "$round")")" ] || fail "the backup lacks the file of round $round"
		grep -qsa "reading-$round-first" saved/cluster/store.db || fail "the backup lacks the store of round $round"
	done
	lines_in() { restic dump --no-lock --tag "$id,$1" latest /volume.tar | tar -xO "./$2" | wc -l; }
	[ "$(lines_in volume=ledger/data.0 rows)" = "$saved" ] || fail "the backup lacks the volume"
	[ "$(lines_in "path=d:$work/photos" album)" = "$saved" ] || fail "the backup lacks the host path"
}

# ---- The procedures. Each takes the name of a node. ----

# The application writes until its node goes.
last_write() { [ "$fault" = unload_store ] || ! has_replica "$1" || write_store "$1" last; }

stop_and_start() { last_write "$1" && stop "$1" && boot restart "$1"; }
drain() {
	may of "$1" node drain "$1" --deadline 20s
	must of "$1" node drain "$1" --cancel
}
depart() { # NAME COMMAND...
	last_write "$1"
	if may of "$(other_server "$1")" "${@:2}" "$1"; then
		wait "${pid_of[$1]}"
		destroy_disks "$1"
		boot start "$1"
	else
		must of "$1" node drain "$1" --cancel
	fi
}
retire() { depart "$1" node retire; }
leave() { depart "$1" member leave; }
wipe() {
	local had_replica=false
	of a copies >table || fail "there is no inventory"
	grep -Eq "^$1 +alive +yes" table || { echo "  refused: $(grep "^$1 " table | xargs)" && return; }
	has_replica "$1" && had_replica=true
	last_write "$1"
	stop "$1"
	destroy_disks "$1"
	boot start "$1"
	! $had_replica || { load_store "$1" && must of "$1" status --wait; }
}
rotate() {
	local old new
	old=$(of a cluster-secret status -o json | grep -o '"uses":"[0-9a-f]*' | head -n 1 | cut -d '"' -f 4)
	new=$(clusterctl cluster-secret add "$secret" 2>/dev/null) || fail "cannot add a secret"
	until_true "the new secret is used" of "$1" cluster-secret use "$secret" "$new" >/dev/null 2>said
	until_true "the old secret is removed" of "$1" cluster-secret remove "$secret" "$old" --save "secret-$old" >/dev/null 2>said
	of a copies | grep -q "^cluster secret $old" || fail "copies does not list the secret that the last backup needs"
}
back_up() {
	! may backup run || saved=$written
	check_backup
}
restore() {
	local name repository=(--repository "$work/repository" --password-file "$work/password.txt")
	may backup run || return 0
	saved=$written
	for name in e d c b a; do stop $name; done
	rm -rf a b c d e ./?-volumes photos photos.hidden
	of a recover "${repository[@]}" --host-paths -- "$CLUSTERD" --data-dir "$work/a" --name a --listen 127.0.0.1:0 \
		--secret-file "$secret" >recover.log 2>&1
	pid_of[a]=$(cat a/lock) || fail "recover has started no node"
	for name in b c d e; do boot start $name; done
	load_store a
	may of d recover "${repository[@]}" --host-paths
	must of a recover "${repository[@]}" --host-paths
	must backup resume
	must backup take-over
}

# ---- The faults. Each runs a procedure, and is repaired afterwards. ----

no_fault() { "$@"; }
unload_store() {
	local name
	for name in $(replicas); do must of "$name" extension unload store; done
	"$@"
	for name in $(replicas); do load_store "$name"; done
}
hide_disk() {
	mv photos photos.hidden && mkdir -m 777 photos
	"$@"
	[ ! -d photos.hidden ] || { rm -r photos && mv photos.hidden photos; }
}
has_all_files() { for round in $(seq "$written"); do [ -e "$1/programs/$(hash_of "$round")" ] || return; done; }
# The procedure's node keeps the last copy, if it is a server. It may still be fetching what an earlier fault has deleted.
delete_files() {
	local name keeper=c
	[[ $2 != [abc] ]] || keeper=$2
	until_true "$keeper has every file" has_all_files "$keeper" >/dev/null
	for name in $(others_of "$keeper"); do rm -f "$name"/programs/[0-9a-f]*; done
	"$@"
}
delete_replicas() {
	local name had
	had=$(replicas)
	for name in $had; do rm "$name"/extensions/store/store.db*; done
	"$@"
	until_true "a replica has a file again" has_any_replica >/dev/null
}

# ---- The run ----

RANDOM=$seed
chmod 755 "$work"
mkdir -m 777 photos
start a --expect 3
for name in b c; do start $name --expect 3 --join "$(address_of a)"; done
for name in a b c; do must of $name status --wait; done
for name in d e; do boot start $name; done
choose a "b d" "a b c"
for name in $chosen; do load_store "$name" && must of "$name" status --wait; done
must of a setting set problem_after 0s
must of a secret put password <password.txt
# shellcheck disable=SC2016 # The task expands the variable.
job_file ledger 'job ledger { parameters = {}  volumes = {data: "data"}  secrets = {PASSWORD: "password"}  retries = 0
	exec = ["sh", "-c", "test \"$PASSWORD\" = \"correct horse\" && echo row >>data/rows"] }'
must of a process register jobs/ledger.flow
job_file album "job album { type = service  writable = \"$work/photos\"  exec = [\"sleep\", \"9000\"]  update = {min_healthy: 0s} }"
for name in a b c e; do must of a node eligibility $name --disable; done
must of a job run jobs/album.flow
until_true "the service has its host path" album_runs
for name in a b c e; do must of a node eligibility $name --enable; done
must backup configure --repository "$work/repository" --password-secret password --schedule @yearly --keep-last 1 --node e
write_everything
must backup run
saved=$written

plan=("${@:5}")
while [ ${#plan[@]} -lt "$steps" ]; do
	choose no_fault unload_store hide_disk delete_files delete_replicas && step=$chosen
	choose stop_and_start drain retire leave wipe wipe rotate back_up back_up restore && step+=:$chosen
	choose a b c "${nodes[@]}" && plan+=("$step:$chosen")
done
for step in "${plan[@]}"; do
	IFS=: read -r fault procedure name <<<"$step"
	echo "seed $seed: $step"
	write_everything
	"$fault" "$procedure" "$name"
	check_cluster
	ok "nothing is lost"
done

rm -r ./?-volumes/ledger/data.0
must of a copies
until_true "a problem names a deleted volume" has_problem "volume_in_doubt ledger/data.0"
had=$(replicas)
for name in $had; do must of "$name" extension unload store && rm "$name"/extensions/store/store.db*; done
for name in $had; do load_store "$name"; done
until_true "a problem names the lost store" has_problem replica_lost
finish

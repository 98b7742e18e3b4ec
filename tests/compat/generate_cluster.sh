#!/bin/bash
# Stores what release 0.7 added: a server and an agent with a backlog, verdicts, an applied project and a move in progress,
# and a repository with two branches. generate.sh runs this. stored_cluster.sh and stored_branches.sh check the results.
#   generate_cluster.sh RELEASE CLUSTERD CLUSTERCTL
# shellcheck disable=SC2154,SC2016 # variables of the sourced file, and those of tasks
# shellcheck source=/dev/null
. "$(dirname "$0")/cluster_lib.sh"
begin_recording

of a setting set instances_cached 100
post /v1/definitions 'process Echo(n: Number) -> Number { concurrency = 1 }  workflow Queued(n: Number) -> Number { Echo(n) }'
post /v1/workflows/Queued/starts "[$(seq -s , -f '{"args": {"n": %g}}' 300)]"

for service in web reverted; do
	up $service 'exec compat-gate --serve'
	until_true "$service is ready" verdict_is shop_$service complete
done
up reverted 'exit 3'
until_true "an update has failed" verdict_is shop_reverted fell_back

for result in 1 2; do
	write_project $result
	of a apply --project reports reports
done

job_file db 'job db { type = service  volumes = {data: "data", log: "log"}  update = {min_healthy: 0s}
	exec = ["sh", "-c", "printf $CLUSTERD_NODE | tee -a log/lines >>data/rows; exec compat-gate --serve"] }'
run_job a db
until_true "a task writes" test -s a-volumes/db/log.0/lines
# The target's tar hangs after it has unpacked the second volume.
mkdir hanging
cat >hanging/tar <<END
#!/bin/bash
$(command -v tar) "\$@" || exit
[ "\$1" != --extract ] || [ -e "\${*: -1}/rows" ] || { touch "$work/reached" && exec "$work/bin/compat-gate" --serve; }
END
chmod +x hanging/tar
PATH=$work/hanging:$PATH start b --role agent --join "$(address_of a)"
until_true "the agent is known" capacity_is_known a 2
"$CLUSTERCTL" --data-dir a volume move db data --node b &
until_true "a move is half done" test -e reached
kill -STOP $! "${pid_of[@]}"
pack_cluster cluster {a,b}{,-volumes}

back_up() { # NODE TEXT
	of "$1" kv put saved "$2"
	sleep 1 # Times in the repository are whole seconds.
	timeout=5m of "$1" backup run
}
boot original
of original secret put password <password.txt
timeout=5m of original backup configure "${repository[@]:0:2}" --password-secret password --schedule @yearly --no-prune
back_up original before
of drill backup restore "${repository[@]}"
boot drill --name original
of drill backup resume
back_up original original
back_up drill restored
pack "$released/branches.tar.xz" repository

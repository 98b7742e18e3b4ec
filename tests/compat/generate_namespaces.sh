#!/bin/bash
# Stores what release 0.11 added: namespaces, isolated jobs, a partition, a quota, typed values, kept events, a debounced start
# and a failure handler. It also stores a backup of them. generate.sh runs this as root, and stored_namespaces.sh checks the result.
#   generate_namespaces.sh RELEASE CLUSTERD CLUSTERCTL
# shellcheck disable=SC2154,SC2016 # variables of the sourced file, and those of tasks
# shellcheck source=/dev/null
. "$(dirname "$0")/namespaces_lib.sh"
begin_recording
stop_member a
boot a "${offers[@]}"

job_file db 'job db { type = service  cpu = 0.01  volumes = {data: "data"}  secrets = {PASSWORD: "password"}  update = {min_healthy: 0s}
	exec = ["sh", "-c", "echo $PASSWORD >>data/starts; exec compat-gate --serve"] }'
for namespace in default staging; do
	of a --namespace $namespace kv put owner $namespace
	printf 'of-%s' $namespace | of a --namespace $namespace secret put password
	of a --namespace $namespace apply --project shop jobs/db.flow
done
(umask 077 && staging a token create ci --role write >ci.token && of a token create person --role submit --user daemon >person.token)

# The path lacks its first slash, because a node refuses a command that names a private file.
probe='parameters = {path: Text}  exec = ["sh", "-c", "id -un; test -e /$0 && echo visible || echo hidden", path]  cpu = 0.01'
job_file isolated "job isolated { $probe }"
job_file trusted "job trusted { $probe  trusted = true }"
with_token a ci process register "$work/jobs/isolated.flow"
of a process register jobs/trusted.flow

of a partition set short --default --on kind=cpu --max-time 1d --memory-per-cpu 100M
of a quota set daemon --cpu 1
submit() { with_token a person submit --here --stdout /dev/null --stderr /dev/null "$@"; }
first=$(submit --name first sleep -- 1000)
until_true "a personal job uses the whole quota" running_are a "$first" 1
submit --name second sh -- -c 'test $(id -un) = daemon'

start_rule_workers released a
until_true "the workers declare their functions" is a 2 "SELECT count(*) AS n FROM process WHERE name LIKE 'staging~__Typed'"
CLUSTERD_DATA_DIR=$data CLUSTERD_NAMESPACE=staging "$python" -B workers/released/rules.py start
CLUSTERD_DATA_DIR=$data CLUSTERD_NAMESPACE=staging node workers/released/rules.js start
staging a workflow start PyListen --key listen
staging a workflow start PyFragile --key early --signal go
staging a workflow start PyFragile --key late
waits_are() { is a "$2" "SELECT count(*) AS n FROM pi_call WHERE process = '$1' AND state = 'running'"; } # SIGNAL COUNT
until_true "a function waits for an event" waits_are clusterd:event:tick 1
staging a workflow emit tick 1 --key k
until_true "four functions and a failure handler wait" waits_are go 5
for n in 2 3; do staging a workflow emit tick $n --key k; done
kill_workers
for n in 1 2; do staging a workflow start PyDebounced acme $n; done

of a snapshot save backup.db --with-files
kill -STOP "${pid_of[@]}"
pack_cluster namespaces a{,-volumes} backup.db* {ci,person}.token

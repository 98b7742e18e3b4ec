#!/bin/bash
# Without a cgroup, the processes of a task whose supervisor is killed end before its successor gets the volume, even if
# they have left its session and cleared their environment. Usage: killed_supervisor.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the task; variables of the sourced file
CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"

cd "$work" || exit 1
cp "$1" clusterd
CLUSTERD=$work/clusterd
if [ "$(id -u)" = 0 ]; then # root would get cgroups
	printf '#!/bin/sh\nexec setpriv --reuid daemon --regid daemon --clear-groups %s "$@"\n' "$CLUSTERD" >unprivileged
	chmod 755 unprivileged
	chown daemon: "$work"
	CLUSTERD=$work/unprivileged
fi
start_node

# The writer holds a lock on the volume for as long as it lives, which is a minute at most.
cat >writer.sh <<'END'
exec 9>>data/lock
flock -n 9 && echo alone >>data/starts || echo shared >>data/starts
(cd / && exec env -i setsid sh -c 'echo >&9; exec sleep 60' >/dev/null 2>&1) &
echo $PPID >data/supervisor
wait
END
echo 'job db { type = service exec = ["sh", "writer.sh"] files = ["writer.sh"] volumes = {data: "data"} backoff = 100ms }' >db.flow
ctl job run db.flow >/dev/null || fail "the job is refused"
volume=$data-volumes/db/data.0
until_true "the writer runs" test -s "$volume/lock" -a -s "$volume/supervisor"
kill -9 "$(cat "$volume/supervisor")"
until_true "the task is replaced" eval '[ "$(wc -l <"$volume/starts")" = 2 ]'
same "the old writer has ended by then" "$(xargs <"$volume/starts")" "alone alone"
ctl job stop db >/dev/null
until_true "the new one ends with its job" flock -n "$volume/lock" true
finish

#!/bin/bash
# A task is not started on a port that another program holds. busy_port.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"

perl -MIO::Socket::INET -e '$| = 1; $s = IO::Socket::INET->new(Listen => 1, LocalAddr => "127.0.0.1") or die;
	print $s->sockport, "\n"; sleep 100' >"$work/port" &
until_true "another program listens" [ -s "$work/port" ]
port=$(cat "$work/port")
start a --task-ports "$((port - 3))-$port"
until_true "the node offers resources" capacity_is_known a 1

job_file ports "job ports { count = 8 retries = 0 ports = [\"http\"]
  exec = [\"sh\", \"-c\", \"test \$CLUSTERD_PORT_HTTP != $port\"] }"
id=$(run_job a ports)
of a job wait "$id" >/dev/null || fail "a task got the port that is in use"
ok "all tasks complete without a retry"
has "the port was offered and given back" "$(value_of a "SELECT error FROM allocation WHERE state = 'lost'")" \
	"another program uses port $port"
finish

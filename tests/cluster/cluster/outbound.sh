#!/bin/bash
# Agents behind NAT are members: x with --outbound-only, and y without. Both listen on loopback, at the same port. A server
# behind NAT says why it cannot join.
#   outbound.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/firewall_lib.sh"
. "$(dirname "$0")/../lib/nat_lib.sh"
namespaces_begin
cd "$work" || exit 1
patience=60
value() { of a sql "$1" | tail -n +2 | xargs; }
says() { of "$1" "${@:3}" 2>&1 | tr -s ' \n' ' ' | grep -qF -e "$2"; } # NODE TEXT COMMAND...

has "a server cannot be outbound-only" "$("$CLUSTERD" --data-dir never --outbound-only 2>&1)" "needs --role agent"

hosts a b
hosts_behind_nat x y z
join=(--join "$(address_in a):9189")
start a --dns "$(address_in a):5353"
listen=127.0.0.1:9189
start x --role agent --tag x=1 --outbound-only "${join[@]}"
start y --role agent --tag y=1 "${join[@]}"
start z "${join[@]}"
until_true "a server that cannot be dialed quotes the leader" \
	says z "the server a cannot reach this node at 127.0.0.1:9189 (cannot connect to 127.0.0.1:9189: Connection refused); set --listen" status
kill_member z && rm -r z
until_true "the agents join" agree a x y
until_true "the server is removed" of a member remove z
until_true "all see each other without UDP" all_see 3 alive a x y
of a setting set problem_after 0s >/dev/null

head -c 2000000 /dev/urandom >input
of x run "$here/flows/across_agents.flow" input --output-dir out >/dev/null || fail "the pipeline fails"
printf 'x\ny\n' | cat input - | cmp - out/grown || fail "the file has changed on its way"
ok "steps on both agents pass a file on"

for name in a x y; do of $name extension load store >/dev/null || fail "$name cannot load the store"; done
is_replicated() { of x store put things colour blue --level all && says y blue store get things colour; }
until_true "the RPC of an extension reaches all nodes" is_replicated

cat >jobs.flow <<'FLOW'
job quiet_x { type = service on = ["x"] exec = ["sh", "-c", "echo from x; exec sleep 999"] }
job quiet_y { type = service on = ["y"] exec = ["sh", "-c", "echo from y; exec sleep 999"] }
job web { type = service count = 3 placement = spread ports = ["http"] exec = ["sleep", "999"] }
job gang { count = 2 group = stop on = ["x"] exec = ["true"] }
FLOW
of a job run jobs.flow >/dev/null || fail "the jobs are refused"
until_true "x reads the log of a task on y" says x "from y" job logs quiet_y
until_true "y reads the log of a task on x" says y "from x" job logs quiet_x
same "exec reaches an agent" "$(of y job exec quiet_x -- echo inside </dev/null)" inside
endpoints_are() { [ "$(value "SELECT node FROM endpoint WHERE job = 'web'")" = "$1" ]; }
until_true "tasks with ports avoid both" endpoints_are "a a a"
until_true "a group says why it waits" says a "outbound only" job status gang
! installed dig || same "DNS omits another machine's loopback" "$(inside a dig +short "@$(address_in a)" -p 5353 quiet-x.service.clusterd)" ""
until_true "only the agent without the option is a problem" network_problems_are a "link_broken a->y"
until_true "its remedy is the option" says a --outbound-only problems

has "a leave from elsewhere is refused with the reason" \
	"$(inside a "$CLUSTERCTL" --data-dir a member leave x 2>&1)" "needs a direct connection"

copy_is_refused x z --role agent --outbound-only "${join[@]}"
copy_is_refused y z --role agent "${join[@]}"

kill_member a && restart a
until_true "the agents return to a restarted server" all_see 3 alive a x y
power_off x
until_true "the death of an agent is noticed" all_see 2 alive a y
until_true "its problem names no address" says a "it must connect to the servers" problems

listen=0.0.0.0:9189 start b --role agent --tag b=1 "${join[@]}"
until_true "an ordinary agent joins" agree a b
echo 'job old { type = service on = ["b"] ports = ["http"] exec = ["sleep", "999"] }' >old.flow
of a job run old.flow >/dev/null || fail "the job is refused"
until_true "it runs a task with a port" says a "$(address_in b)" job endpoints old
stop_member b && start b --role agent --tag b=1 --outbound-only "${join[@]}"
unreachable_are() { [ "$(value "SELECT subject FROM problem WHERE kind = 'task_unreachable'")" = "$1" ]; }
until_true "that task is a problem once its node is outbound-only" unreachable_are old
listen=$(address_in a):9189
stop_member a && start a --tag b=1
until_true "the remedy is accepted" of a job restart old
until_true "it moves the task" says a "$(address_in a)" job endpoints old
until_true "the problem ends" unreachable_are ""
inside b "$CLUSTERCTL" --data-dir b member leave b || fail "an outbound-only agent cannot leave from its own machine"

# The link carries the request that opens a session, but is too slow for the value.
inside y tc qdisc replace dev out root tbf rate 80kbit burst 16k latency 400ms || skip "the system cannot limit bandwidth"
has "a write that times out may still take effect" \
	"$(head -c 600000 input | base64 | timeout=$((2 * slowness))s of y kv put large 2>&1)" \
	"may still take effect; check before you repeat it. Use --timeout"
kill_member y
finish

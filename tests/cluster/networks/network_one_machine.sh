#!/bin/bash
# The cluster network between two nodes on the loopback interface of one machine, with an image under runc if that is
# installed.
#   network_one_machine.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
images=$(cd "$(dirname "$0")/../images" && pwd)
# shellcheck source=/dev/null
. "$(dirname "$0")/networks_lib.sh"
need_tunnels
for program in skopeo busybox; do command -v $program >/dev/null || skip "$program is not installed"; done
! ldd "$(command -v busybox)" >/dev/null 2>&1 || skip "busybox is not static"
mkdir -p root/bin root/etc
cp "$(command -v busybox)" root/bin/
for name in sh hostname httpd timeout wget; do ln -s busybox root/bin/$name; done
python3 "$images/make_image.py" web.tar '{"Cmd": ["sh", "-c", "hostname >name && exec httpd -f -p 80"]}' root ||
	fail "cannot build the image"
listen=127.0.0.1:9189 start a --dns 127.0.0.1:5300
listen=127.0.0.1:9190 start b --role agent --join 127.0.0.1:9189
until_true "both nodes are ready" capacity_is_known a 2

quick='update = {drain: 0s}'
service web "network = \"shop\" image = \"oci-archive:web.tar\" init = true count = 2 placement = pinned nodes = [\"a\", \"b\"] $quick
	ports = {http: {to: 80}} health = {http: \"http\", path: \"/name\", interval: 100ms}"
service plain "nodes = [\"a\"] ports = {p: 7000} $quick $(runs serve 7000 127.0.0.1)"
echo '{{ join(each e in endpoints("plain", "p") { f"{e.address} {e.port}" }, "") }}' >plain.in
until_true "a job outside the network runs" has_tasks plain 1
service client "network = \"shop\" nodes = [\"a\"] $quick templates = {\"plain\": \"plain.in\"} $(runs serve 80)"
until_true "the tasks run" eval 'has_tasks web 2 healthy && has_tasks client 1 && status_is a network_peers_reached 1'
web=$(tasks_of web 'task = 0') client=$(tasks_of client)
# The kernel numbers the tables of a namespace, so one that is replaced gets another handle.
tables() { { nft -a list ruleset && nsenter --net="$(router_namespace)" nft -a list ruleset; } | grep '^table'; }
router_namespace() {
	local file
	for file in "/proc/$(router_of a)/fd/"*; do
		[[ $(readlink "$file") != net:* ]] || ! nsenter --net="$file" ip link show host >/dev/null 2>&1 || echo "$file"
	done
}
before=$(tables)
has "the router has a table" "$before" "table ip clusterd {"
job_file other 'job other { network = "other" nodes = ["a"] ports = {p: {to: 80}} exec = ["true"] }'
of a job run other.flow --wait >/dev/null 2>&1 || fail "a task of another network fails"
until_true "that task is detached" status_is a network_tasks 2
same "no table is replaced when a task starts and ends" "$(tables)" "$before"

same "a task of an image reaches one on the other node by its name" "$(within "$web" 'wget -qO- web-1/name')" web-1
same "its host name is its address" "$(within "$web" 'hostname -i')" "$(task_address "$web")"
same "a service answers a ping" "$(peer_in "$client" ping web)" answered
port=$(value_of a "SELECT port FROM endpoint WHERE job = 'web' AND task = 1")
same "its endpoint works" "$(busybox wget -qO- "127.0.0.1:$port/name")" web-1
same "but not on the machine's other addresses" "$(peer ask 10.77.0.1 "$port")" ConnectionRefusedError
until_true "a template's endpoint on loopback works" answers "$(tasks_of plain)" peer_in "$client" ask '$(cat plain)'
has "a task reaches a node on loopback" "$(within "$client" 'clusterctl status')" "the credential of a task is limited"
same "and its DNS server" "$(peer_in "$client" resolve plain.service.clusterd)" 127.0.0.1
job_file lookup 'job lookup { network = "shop" nodes = ["a"]
	script = "for name in plain plain.default; do getent hosts $name.service.clusterd >/dev/null && echo $name; done" }'
of a --namespace staging job run lookup.flow --wait >/dev/null 2>&1 || fail "the lookups fail"
same "another namespace gets default's job only by its full name" "$(of a --namespace staging job logs lookup)" plain.default
cp -r "$networks_here/../../../sdk/python/clusterd" "$(python3 -c 'import msgspec; print(*msgspec.__path__)')" .
cat >shop.py <<'END'
import socket
import clusterd
worker = clusterd.Worker()
@worker.workflow
async def find(ctx: clusterd.Context) -> str:
    return await ctx.run("resolve", lambda: socket.gethostbyname("web"))
worker.run()
END
python=$(python3 -c 'import sys; print(sys.base_prefix)') # The sandbox hides build/python.
job_file shop "job shop { type = worker network = \"shop\" files = [\"shop.py\", \"clusterd\", \"msgspec\"]
	read_only = \"$python\" exec = [\"$(realpath "$(command -v python3)")\", \"shop.py\"] }"
of a job run shop.flow >/dev/null || fail "the worker job is refused"
until_true "a worker job in the network reaches its node" is a 1 "SELECT count(*) AS n FROM process WHERE name = 'Find'"
same "and serves a workflow" "$(of a workflow start Find --wait 2>/dev/null | tail -n 1)" "\"$(service_address shop web)\""

kill -9 "$(router_of b)"
until_true "a task of an image is attached to the next router" answers web-1 within "$web" 'timeout 2 wget -qO- web-1/name'

stop_with_tasks b
same "node stop returns only when the router has exited" "$(router_of b)" ""
restart b --role agent --join 127.0.0.1:9189
until_true "the node runs its task again" has_tasks web 2 healthy

stop_all
until_true "stopping everything leaves nothing" eval '! pgrep clusterd-router >/dev/null && [ -z "$(nft list ruleset; ip -o link | grep " cd")" ]'
finish

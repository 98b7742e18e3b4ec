#!/bin/bash
# `clusterctl doctor`, and the trial of its rules that a node makes before it offers networks.
#   doctor.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/networks_lib.sh"
need_tunnels
command -v restic >/dev/null || skip "restic is not installed"
hosts a b c d
mkdir "$work/bin"
stand_in() { printf '#!/bin/sh\n%s\n' "$2" >"$work/bin/$1" && chmod +x "$work/bin/$1"; } # PROGRAM CODE
# report NODE EXPRESSION: of its `node`, or of `programs`, `kernel_features` or `features` by name.
report() {
	timeout=$((60 * slowness))s of a doctor "$1" -o json | /usr/bin/python3 -SE -c 'import json, sys
(node,) = json.load(sys.stdin)
lists = {key: {row["name"]: row for row in rows} for key, rows in node.items() if isinstance(rows, list)}
print(eval(sys.argv[1], {"node": node, **lists}))' "$2"
}
network_of() { of a member list -o jsonl | grep "\"name\":\"$1\"" | grep -o '"network":"[^"]*"'; }

# --- A node tries its rules
stand_in nft "[ \$1 = -f ] || exec $(command -v nft) \"\$@\"; echo 'Error: syntax error, unexpected novelty' >&2; exit 1"
PATH=$work/bin:$PATH start a
until_true "the node is ready" capacity_is_known a 1
job_file once 'job once { retries = 0 network = "shop" exec = ["true"] }'
has "a node whose rules do not load offers no networks" "$(of a job run once.flow 2>&1)" \
	"on a, the rules do not load: nft: Error: syntax error, unexpected novelty"
has "its log says why" "$(cat "$work/a.log")" "unexpected novelty"
has "and so does the doctor" "$(of a doctor | grep ' networks  ')" "no: the rules do not load: nft: Error: syntax error, unexpected novelty"
rm "$work/bin/nft"
patience=70 until_true "the node tries again by itself" eval '[ "$(network_of a)" = "\"network\":\"\"" ]'
of a job run once.flow --wait >/dev/null 2>&1 || fail "the job does not run then"

# --- Programs and features
same "versions are those that the programs print" "$(report a '"v" + programs["nft"]["version"] + " " + programs["restic"]["version"]')" \
	"$(nft --version | cut -d ' ' -f 2) $(restic version | cut -d ' ' -f 2)"
same "what this machine can do works" \
	"$(report a '[features[name]["reason"] for name in ("sandboxes", "networks", "networks_between_nodes", "backups")]')" \
	"[None, None, None, None]"
wireguard=$(ip link add probe type wireguard 2>/dev/null && echo True || echo False)
same "the kernel is tried" "$(report a '[kernel_features[name]["available"] for name in ("nftables", "veth", "wireguard")]')" \
	"[True, True, $wireguard]"
stand_in restic 'echo restic 0.9.6 compiled with go1.12'
stand_in caddy 'echo "cannot load a library" >&2; exit 127'
stand_in wg 'exec sleep 600'
same "a program that is too old, broken or hung is named" \
	"$(report a '"\n".join(features[name]["reason"] for name in ("backups", "ingress", "networks_between_nodes"))')" \
	"restic is older than 0.14
caddy: cannot load a library
wg did not finish within 5 s"
rm "$work"/bin/*
if [ "$(report a 'features["oci_runtime"]["works"]')" = True ]; then
	stand_in curl 'echo "cannot load a library" >&2; exit 127'
	cp "$work/bin/curl" "$work/bin/runc"
	stand_in skopeo "exec $(command -v skopeo) --policy $work/no-policy \"\$@\""
	reason=$(report a 'features["images"]["reason"]')
	has "images need the optional programs that are installed" "$reason" "curl: cannot load a library; runc: cannot load a library"
	has "and a policy that skopeo can load" "$reason" "no-policy: no such file"
	rm "$work"/bin/*
fi

# --- It starts a program as a task is started
inside a sh -c 'echo 0 >/proc/sys/net/ipv4/ip_forward'
until_true "the job's router has gone" eval '! has_leftovers a'
before=$(traces a && value_of a "SELECT count(*) FROM job")
same "a program in a network calls its node" "$(report a 'features["networks"]["reason"]')" None
same "that leaves nothing, not even a job" "$(traces a && value_of a "SELECT count(*) FROM job" && find "$work/a" -name "doctor*")" "$before"
same "and does not turn forwarding on" "$(inside a cat /proc/sys/net/ipv4/ip_forward)" 0
inside a nft 'add table ip firewall; add chain ip firewall input { type filter hook input priority 0; iifname "cdn*" drop; }'
same "a firewall is found" "$(report a 'features["sandboxes"]["works"], features["networks"]["reason"]')" \
	"(True, 'a program in a network cannot connect to its node at $(address_of a): Connection timed out; a firewall needs a rule such as \`ufw allow in on cdn+\`')"
inside a nft delete table ip firewall
service beside 'network = "shop" exec = ["sleep", "1000"]'
until_true "a task runs in a network" has_tasks beside 1
same "the trial works beside it" "$(report a 'features["networks"]["reason"]')" None
has "and the task still reaches its node" "$(within "$(tasks_of beside)" "bash -c ': </dev/tcp/$(address_in a)/9189' && echo reached")" reached
stop_all
stand_in bwrap "for word; do shift; [ \"\$word\" != --cap-add ] || word=--cap-drop; set -- \"\$@\" \"\$word\"; done; exec $(command -v bwrap) \"\$@\""
has "a sandbox that cannot switch users is found" "$(report a 'features["sandboxes"]["reason"]')" \
	"a program in a sandbox could not be isolated: cannot drop privileges"
rm "$work"/bin/*

# --- A node without a leader, at an address that another machine translates, as in a cloud
echo 1 >/proc/sys/net/ipv4/ip_forward
[ ! -d /proc/sys/net/bridge ] || echo 0 >/proc/sys/net/bridge/bridge-nf-call-iptables # it would not return to the same port
nft "add table ip cloud; add chain ip cloud in { type nat hook prerouting priority 0; ip daddr 10.77.0.1 tcp dport 9189 dnat to $(address_in d); };
	add chain ip cloud out { type nat hook postrouting priority 0; ct status dnat masquerade; }" || fail "no translation"
inside d sh -c 'echo 0 >/proc/sys/net/ipv4/ip_forward'
start d --expect 3 --advertise 10.77.0.1:9189
until_true "it answers" eval 'of d member list >/dev/null 2>&1'
has "its trial leaves the machine, and needs no leader" "$(timeout=$((60 * slowness))s of d doctor | tr -s ' ')" " networks works"
kill_member d

# --- A node that lacks programs: in its mount namespace they cannot be executed.
touch "$work/absent"
launch() {
	exec nsenter --net="$networks/$1" unshare --mount sh -c 'for program in conntrack restic; do
		for path in $(PATH=$PATH:/usr/sbin which -a $program); do mount --bind "$0" "$path"; done; done; exec "$@"' "$work/absent" "${@:2}"
}
start b --role agent --join "$(address_of a)"
until_true "another node is ready" capacity_is_known a 2
same "a feature lists the packages that it lacks" "$(report b 'features["networks"]')" \
	"{'name': 'networks', 'works': False, 'reason': 'conntrack is not installed', 'packages': ['conntrack']}"
text=$(of b doctor) || fail "an agent cannot ask all nodes: $text"
same "every node is listed" "$(grep -o '^[a-z]*:' <<<"$text" | xargs)" "a: b:"
has "the last line is the command that installs them" "$(tail -n 1 <<<"$text" | grep -owE 'apt-get install|conntrack|restic' | xargs)" \
	"apt-get install conntrack restic"
until_true "that node offers no networks" eval '[ "$(network_of b)" = "\"network\":\"unavailable\"" ]'
nsenter -t "${pid_of[b]}" -m sh -c 'for path in $(which -a conntrack; grep -o "/[^ ]*/conntrack" /proc/mounts); do umount "$path"; done' 2>/dev/null
same "the doctor sees a program that has been installed" "$(report b 'features["networks"]["works"]')" True
until_true "and the node uses it" eval '[ "$(network_of b)" = "\"network\":\"\"" ]'

# --- Nodes without a report
start c --role agent --join "$(address_of a)"
until_true "a third node is ready" capacity_is_known a 3
has "an unknown node is refused" "$(of a doctor nobody 2>&1)" 'there is no member "nobody"'
kill_member b
text=$(timeout=$((60 * slowness))s of a doctor 2>&1)
same "a node that is down makes the command fail" "$?" 1
has "it is named" "$text" "b: no report: "
has "and the others are still reported" "$text" "  Features"
patience=60 until_true "that node has failed" has_failed b
of a member remove b >/dev/null || fail "it cannot be removed"
until_true "the agent knows that it has failed" eval 'of c doctor b 2>&1 | grep -q "declared failed"'
for name in a c; do
	text=$(timeout=$((60 * slowness))s of $name doctor 2>&1)
	same "a removed node does not make it fail, on $name" "$? $(grep -o '^[a-z]*:' <<<"$text" | xargs)" "0 a: c:"
done
finish

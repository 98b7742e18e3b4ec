#!/bin/bash
# `clusterctl doctor`, and the trial of its rules that a node makes before it offers networks.
#   doctor.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/networks_lib.sh"
need_tunnels
command -v restic >/dev/null || skip "restic is not installed"
hosts a b
mkdir "$work/bin"
stand_in() { printf '#!/bin/sh\n%s\n' "$2" >"$work/bin/$1" && chmod +x "$work/bin/$1"; } # PROGRAM CODE
# report NODE EXPRESSION: of its `node`, or of `programs`, `kernel_features` or `features` by name.
report() {
	timeout=60s of a doctor "$1" -o json | /usr/bin/python3 -SE -c 'import json, sys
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
has "an unknown node is refused" "$(of a doctor nobody 2>&1)" 'there is no member "nobody"'
kill_member b
text=$(timeout=60s of a doctor 2>&1)
same "a node that is down makes the command fail" "$?" 1
has "it is named" "$text" "b: no report: "
has "and the others are still reported" "$text" "  Features"
finish

#!/bin/bash
# Damage to the files that lost_files.sh leaves out: those of tasks, stored files, and the node's own secret.
# The node starts, a service runs exactly once afterwards, and no damaged content is used.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1

damage() { # KIND FILE...
	local kind=$1 file
	shift
	for file; do
		[ "$kind" = deleted ] || [ -f "$file" ] || continue
		case $kind in
		deleted) rm -rf "$file" ;;
		empty) chmod u+w "$file" && : >"$file" ;;
		truncated) chmod u+w "$file" && truncate -s $(($(stat -c %s "$file") / 2)) "$file" ;;
		flipped) chmod u+w "$file" && printf '#' | dd of="$file" bs=1 seek=9 conv=notrunc status=none ;;
		esac
	done
}
kinds='deleted empty truncated flipped'

cat >service.flow <<END
job service {
  type = service
  exec = ["sh", "-c", "echo \$\$ \$CLUSTERD_ALLOCATION >>$work/started; exec sleep 300"]
  stop_grace = 1s
}
END
living() { while read -r pid allocation; do ! kill -0 "$pid" 2>/dev/null || echo "$allocation"; done <started; }
runs_once() {
	local running
	running=$(sql "SELECT id FROM allocation WHERE state = 'running'")
	[ -n "$running" ] && [ "$(living)" = "$running" ]
}
has_ended() { [ -z "$(living)" ]; }
: >started
echo "pay 1000 to the account" >invoice
hash=$(sha256sum <invoice | cut -c 1-64)

start_node
for row in 'allocations deleted' 'allocations/[0-9]* deleted' "allocations/[0-9]*/* $kinds"; do
	read -r files row_kinds <<<"$row"
	for kind in $row_kinds; do
		ctl job run service.flow >/dev/null || fail "the service is refused"
		until_true "the service runs" runs_once >/dev/null
		stop_node
		# shellcheck disable=SC2086 # a pattern
		damage "$kind" "$data"/$files
		start_node
		patience=40 until_true "$files $kind: the service runs once" runs_once
		ctl job stop service >/dev/null
		until_true "$files $kind: and can be stopped" has_ended
		ctl job wait service >/dev/null 2>&1
	done
done

for kind in $kinds; do
	ctl file put invoice >/dev/null || fail "cannot upload"
	stop_node
	damage "$kind" "$data/programs/$hash"
	start_node
	said=$(ctl file get "$hash" 2>/dev/null) && fail "programs $kind: a download succeeds: $said"
	ctl file put invoice >/dev/null || fail "cannot upload again"
	same "programs $kind: an upload repairs it" "$(ctl file get "$hash")" "$(cat invoice)"
done

# Without a home directory the node keeps its secret in the data directory. Nothing can restore a lost one.
stop_node
unset HOME XDG_CONFIG_HOME
data=$work/homeless
start_node
ctl kv put invoice "pay 1000" >/dev/null
printf hidden | ctl secret put password >/dev/null || fail "cannot store a secret"
stop_node
cp -p "$data/secret" original
for kind in $kinds; do
	damage "$kind" "$data/secret"
	if [ "$kind" = empty ]; then
		said=$(timeout $((20 * slowness)) "$CLUSTERD" --data-dir "$data" --listen 127.0.0.1:0 2>&1)
		has "secret $kind: the node refuses to start" "$? $said" "$data/secret"
	else
		start_node
		same "secret $kind: the data is intact" "$(ctl kv get invoice)" "pay 1000"
		has "secret $kind: the stored secret is reported" "$(ctl secret list -o json)" '"readable":false'
		stop_node
	fi
	cp -p original "$data/secret"
done
start_node
has "the original file makes it readable again" "$(ctl secret list -o json)" '"readable":true'
finish

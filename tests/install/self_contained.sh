#!/bin/bash
# What differs in the self-contained programs. It needs root, and a network namespace of its own.
#   self_contained.sh CLUSTERD CLUSTERCTL
[ -n "${OWN_MOUNTS:-}" ] || OWN_MOUNTS=yes exec unshare --mount bash "$0" "$@"
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../cluster/lib/node.sh"

same "the programs need no library and no loader" "$(readelf -dl "$CLUSTERD" "$CLUSTERCTL" | grep -E 'NEEDED|INTERP')" ""

# Settings of a machine that only its own libraries can follow.
printf '%s: systemd sss\n' passwd group initgroups hosts >"$work/nsswitch.conf"
echo '127.0.0.1 named.test' >"$work/hosts"
echo 'nameserver 127.0.0.1' >"$work/resolv.conf"
for file in nsswitch.conf hosts resolv.conf; do
	mount --bind "$work/$file" "/etc/$file" || fail "cannot replace /etc/$file"
done
printf 'openssl_conf = a\n[a]\nalg_section = b\n[b]\ndefault_properties = fips=yes\n' >"$work/openssl.cnf"
export OPENSSL_CONF=$work/openssl.cnf

start_node
port=$(sed -n '1s/.*://p' "$data/endpoint")
"$CLUSTERCTL" --address "named.test:$port" status >/dev/null || fail "a name in /etc/hosts is not found, or TLS fails"
ok "names are found and TLS works"
has "an unknown host names the limit" "$("$CLUSTERCTL" --timeout 1s --address other.test:1 status 2>&1)" "not NSS"

cat >"$work/users.flow" <<'END'
process Known() -> Text { exec = ["id", "-u"]  stdout = text  user = "nobody" }
process Unknown() -> Text { exec = ["true"]  user = "from-ldap"  retries = 0 }
workflow A() -> Text { Known() }
workflow B() -> Text { Unknown() }
END
ctl process register "$work/users.flow" >/dev/null || fail "cannot register"
same "a user in /etc/passwd is found" "$(ctl workflow start A --wait 2>/dev/null)" '"65534"'
has "an unknown user names the limit" "$(ctl workflow start B --wait 2>&1)" "for NSS"

{ ctl extension load store && ctl store put sensors door open; } || fail "the store is not linked in"
{ ctl extension unload store && ctl extension load store; } || fail "the store cannot be loaded again"
stop_node
start_node
same "the store keeps its data over a restart" "$(ctl store get sensors door)" open
has "another extension is refused" "$(ctl extension load kafka 2>&1)" "self-contained build"
stop_node
finish

#!/bin/bash
# The same Compose project runs in two namespaces, each with its own volume, secret and network. Within one namespace, two
# projects share a volume only on purpose.
#   compose_namespaces.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/compose_lib.sh"
# shellcheck source=/dev/null
. "$compose_here/project_lib.sh"
begin_cluster a
prepare_project
write() { # NAME, AND MORE MEMBERS OF THE VOLUME
	cat >"$1.json" <<END
{"name": "$1", "volumes": {"data": {"name": "orders"${2:-}}}, "secrets": {"pw": {"file": "$PWD/password"}}, "services": {
 "db": {"image": "box", "restart": "always", "secrets": [{"source": "pw"}], "deploy": {"update_config": {"monitor": "100ms"}},
  "volumes": [{"type": "volume", "source": "data", "target": "/data"}],
  "command": ["sh", "-c", "cat /run/secrets/pw >>/data/rows; exec httpd -f -h /data"]${route:-}},
 "web": {"image": "box", "restart": "always", "command": ["sleep", "1000"], "depends_on": {"db": {"condition": "service_started"}}}}}
END
}
compose() { "$CLUSTERCTL" --timeout $((90 * slowness))s --namespace "$1" compose --json "$2.json" "${@:3}" 2>&1 </dev/null; }
reads() { [ "$(compose "$1" shop exec -T web wget -qO- http://db/rows)" = "$2" ]; }
write shop
for name in default staging; do
	echo "password of $name" >password
	compose $name shop up --wait >out || fail "the project does not start in $name: $(cat out)"
done
until_true "db is the database of default there" reads default "password of default"
until_true "and that of staging there" reads staging "password of staging"
same "neither shows a prefix" "$(compose staging shop ps | grep -c '~')" 0
has "without a namespace, the stored name selects the project" "$("$CLUSTERCTL" compose -p staging~shop ps 2>&1)" staging~shop_web
has "the same file changes nothing" "$(compose staging shop up --wait)" unchanged

# The port of a route is closed while the ingress is active, although its job is in another namespace.
route=', "x-clusterd": {"route": {"host": "staging.test", "port": 80}}' write shop
compose staging shop up --wait >out || fail "the route is refused: $(cat out)"
has "ps lists the port of a route without an ingress" "$(compose staging shop ps)" "->80"
echo 'job clusterd_ingress { type = system  exec = ["sleep", "1000"]  on = "absent" }' >ingress.flow
of a job run ingress.flow >out 2>&1 || fail "the ingress is refused: $(cat out)"
same "but not with one" "$(compose staging shop ps | grep -c -- '->80')" 0
of a token create staging --role admin --namespace staging >confined.token
confined() { "$CLUSTERCTL" --address "$(address_of a)" --token-file confined.token "$@" 2>&1; }
same "nor to a confined token" "$(confined compose -p shop ps | grep '^db ' | grep -vc -- '->80')" 1
of a job stop clusterd_ingress >/dev/null
write shop

tasks() { value_of a "SELECT a.id FROM allocation AS a JOIN job AS j ON j.id = a.job WHERE a.finished_ms IS NULL AND name NOT GLOB '*~*'"; }
before=$(tasks)
has "staging is removed with its volume" "$(compose staging shop down --volumes)" "volume all-jobs orders: deleted"
same "production keeps its tasks" "$(tasks)" "$before"
until_true "and its data" reads default "password of default"
has "staging keeps the key of its project" "$(of a --namespace staging kv list)" clusterd/compose-mode/shop
has "that key does not prevent its deletion" "$(of a namespace delete staging 2>&1)" "still has secrets"
of a --namespace staging kv put own 1 >/dev/null
has "any other key does" "$(of a namespace delete staging 2>&1)" "still has keys"

write copy
has "another project cannot declare its volume" "$(compose default copy up)" "the volume orders belongs to the project shop"
write copy ', "external": true'
compose default copy up --wait >out || fail "an external volume is refused: $(cat out)"
compose default copy stop >/dev/null
has "its owner does not delete it then" "$(compose default shop down --volumes)" "kept, because it is mounted by the project copy"
finish

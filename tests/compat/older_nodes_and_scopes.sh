#!/bin/bash
# Nodes of release 0.3 neither accept nor create a token with a scope, since they would ignore the scope.
# tools/checks/upgrade.sh runs this.
#   older_nodes_and_scopes.sh BUILD RELEASED_BUILD
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$1/tools/clusterctl/clusterctl
released=$2/src/daemon/clusterd
for library in node nodes; do
	# shellcheck source=/dev/null
	. "$(dirname "$0")/../cluster/lib/$library.sh"
done

status_with() { # NODE TOKEN
	curl -s -o /dev/null -w '%{http_code}' -H "Authorization: Bearer $2" "$(head -n 1 "$work/$1/http-endpoint")/openapi.json"
}
has_scopes() { [ "$(status_field new machine_version)" -ge 5 ]; }

start new
of new status --wait >/dev/null
CLUSTERD=$released start old --role agent --join "$(address_of new)"
of old status --wait >/dev/null
until_true "the cluster supports scopes" has_scopes
app=$(of old token create shop --role app --workflows Checkout --keys shop/)
scoped=$(of old token create crew --role work --workflows Checkout)
plain=$(of old token create plain --role work)
same "a scope survives the way through the old agent" \
	"$(of new -o json sql "SELECT workflows FROM token WHERE name = 'crew'")" '[{"workflows":"Checkout"}]'
same "the new node accepts all tokens" "$(status_with new "$app") $(status_with new "$scoped") $(status_with new "$plain")" "200 200 200"
same "the old agent accepts only the one without a scope" \
	"$(status_with old "$app") $(status_with old "$scoped") $(status_with old "$plain")" "401 401 200"

CLUSTERD=$released start alone
of alone status --wait >/dev/null
of alone token create crew --role work --workflows Checkout >/dev/null 2>&1
same "an old server creates no token in place of a scoped one" "$? $(of alone -o json token list)" "1 []"
finish

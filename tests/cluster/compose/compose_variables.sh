#!/bin/bash
# Each text of a variable that contains a secret is kept for as long as a revision names it.
#   compose_variables.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/compose_lib.sh"
# shellcheck source=/dev/null
. "$compose_here/project_lib.sh"
begin_cluster a
prepare_project
variables() { value_of a "SELECT name FROM secret WHERE name GLOB '*.URL.*' ORDER BY created_ms" | xargs; }
for number in $(seq 12); do
	cat >"shop$number.json" <<END
{"name": "shop", "secrets": {"pw": {"file": "$PWD/password"}}, "services": {"web": {"image": "box", "command": ["sleep", "1000"],
 "secrets": [{"source": "pw"}], "environment": {"URL": "first password@db$number"}, "deploy": {"update_config": {"monitor": "100ms"}}}}}
END
	must_up "$number"
	[ "$number" != 10 ] || read -ra first_ten < <(variables)
done
read -ra kept < <(variables)
same "those of the two forgotten revisions are deleted" "${#kept[@]} ${kept[*]:0:8}" "10 ${first_ten[*]:2}"
printf 'second password' | of a secret put shop.pw >/dev/null
has "a revert warns of a variable that is older than its secret" "$(shop revert)" "is older than the secret shop.pw"
shop down >/dev/null
finish

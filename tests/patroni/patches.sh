#!/bin/bash
# Checks that a part of replicas.sh fails without each patch of examples/postgres/patches.py, and how.
#   patches.sh CLUSTERD CLUSTERCTL IMAGES [PATCH...]
here=$(dirname "$0")
declare -A tests=(
	[start_health_checks]="full_disk another primary commits"
	[hold_election]="abandoned_timeline which is not the former one"
	[prepare_promotion]="reused_timeline on a timeline of their own"
	[choose_standbys]="only_members_acknowledge pg_receivewal has acknowledged"
	[choose_primary]="same_timeline (every replica answers|all replicas are healthy)"
	[lead_without_keys]="without_keys the primary has kept its role"
	[start_on_reached_timeline]="unreached_timeline all replicas are healthy"
	[discard_by_rename]="reinit the copy is made beside"
	[add_to_status]="switchover (the new database starts|patronictl switches)" # Without votes, the first election fails.
	[answer_health_check]="standby_health a standby says why"
)
patches=("${@:4}") status=0
[ $# -gt 3 ] || mapfile -t patches < <(sed -n 's/^    (.*", \([a-z_]*\)),$/\1/p' "$here/../../examples/postgres/patches.py")
[ ${#patches[@]} -gt 0 ] || { echo "FAILED: patches.py lists no patch" && exit 1; }
for patch in "${patches[@]}"; do
	read -r part expected <<<"${tests[$patch]:?has no test}"
	failure=$(WITHOUT=$patch bash "$here/replicas.sh" "${@:1:3}" "$part" 2>&1 | grep '^FAILED: ')
	if [[ $failure =~ ^FAILED:\ $expected ]]; then
		echo "ok: without $patch, $part fails: ${failure#FAILED: }"
	else
		echo "FAILED: without $patch, $part should fail with \"$expected\", but: ${failure:-it passes}"
		status=1
	fi
done
exit $status

#!/bin/bash
# `recover` asks which branch of a release's repository is meant, and the commands that it prints restore each of them.
#   stored_branches.sh RELEASE CLUSTERD CLUSTERCTL
# shellcheck disable=SC2154,SC2016 # variables of the sourced file, and of the command that starts the node
# shellcheck source=/dev/null
. "$(dirname "$0")/cluster_lib.sh"
hash restic 2>/dev/null || skip "restic is not installed"
tar -x --no-same-owner -f "$released/branches.tar.xz" || fail "cannot unpack the repository"
tar -x --no-same-owner -f "$released/cluster.tar.xz" cluster-secret || fail "cannot unpack the secret"

of a recover "${repository[@]}" -- touch "it's restored" 2>asked.log && fail "recover has chosen a branch"
same "there is a command for each branch" "$(grep -c '^  .* recover ' asked.log)" 2
has "the newest is marked" "$(grep 'newest backup:' asked.log)" "For the restored cluster"
for branch in original restored; do
	sh -c "$(sed -n "/^For the $branch cluster/{n;p}" asked.log)" >recover.log 2>&1 &
	recovery=$!
	until_true "the command for the $branch cluster runs" test -e "it's restored"
	start a --name original
	wait $recovery || fail "recover has failed"
	same "and restores its newest backup" "$(of a kv get saved)" $branch
	stop_member a
	rm -r a "it's restored"
done
fails "a password is not repeated" "'rest:https://me:***@host/'" of a recover "${repository[@]}" -- true rest:https://me:word@host/
CLUSTERD_TYPED_COMMAND='clusterctl machine recover host' fails "machine recover gets its own command" \
	"  clusterctl machine recover host 2" of a recover "${repository[@]}"
finish

#!/bin/bash
# The files at a path of a step, or of a job that has not started, are their node's data. All nodes of this test see one disk,
# so tags and `nodes` decide which of them are asked. A recovery does not wait for a path that was forgotten.
# Usage: declared_paths.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic && can_sandbox || exit 77
must() { "$@" >said 2>&1 || fail "$*: $(tail -n 20 said)"; }
paths_of() { of a copies | grep "^$1 " | grep -o "host path [^,]*" | sed "s|host path $work/||" | sort | xargs; }
chmod 755 "$work"
mkdir -m 777 invoices books empty cache
echo precious | tee books/ledger >cache/thumbnail
export RESTIC_REPOSITORY=$work/repository RESTIC_PASSWORD_FILE=$work/password.txt

start a
must of a status --wait
agent=(--role agent --join "$(address_of a)" --tag billing=1)
start b "${agent[@]}"
must of b status --wait
cat >bill.flow <<END
process Write() -> () { exec = ["touch", "$work/invoices/first"] writable = "$work/invoices" on = ["nowhere"] }
workflow Bill() -> () { Write() with {on = ["billing"]} }
END
must of a run bill.flow
stop_member b
same "a silent node may have what a step has written" "$(paths_of b)" invoices
restart b "${agent[@]}"
must of b status --wait
until_true "b is back" is a 2 "SELECT count(*) AS n FROM node WHERE state = 'alive'"

job_file monthly "job monthly { type = periodic schedule = \"@yearly\" nodes = \"b\" exec = [\"true\"]
	writable = [\"$work/books\", \"$work/empty\", \"$work/cache\", \"$work/b\"] backup = {\"$work/cache\": skip} }"
must of a job run jobs/monthly.flow
must of a secret put pw <password.txt
succeeds "the first backup finds both paths" "with 2 volumes" backup configure --repository "$work/repository" --password-secret pw --node a
for file in invoices/first books/ledger; do
	has "it has $file" "$(restic dump --tag "path=b:$work/${file%/*}" latest /volume.tar | tar -t)" "${file#*/}"
done
same "empty, skipped and private paths do not count, and neither do other nodes" "$(paths_of b), $(paths_of a)" "books invoices, "
fails "the node is not retired" "cannot move: host path $work/books" of a node retire b
fails "and does not leave" "host path $work/invoices" of a member leave b

mv invoices unmounted && mkdir -m 777 invoices
fails "a bare mount point displaces no backup" "invoices on b: it is not what" backup run
mv -T unmounted invoices
must of a host-path forget "$work/invoices" --node b
same "a forgotten path is not found again" "$(paths_of b)" books
must of a host-path adopt "$work/invoices" --node b
same "until it is adopted" "$(paths_of b)" "books invoices"
must of a extension load store
must of a store put sensors door open
for path in books invoices; do must of a host-path forget "$work/$path" --node b; done
succeeds "a backup omits forgotten paths" "with 0 volumes" backup run
succeeds "and the node can be retired" "b has left the cluster" of a node retire b

must backup run
stop_member a
direct=(--repository "$work/repository" --password-file password.txt)
of r recover "${direct[@]}" >recover.log 2>&1 &
recovery=$!
until_true "recover waits for the node" grep -qs "^Waiting for" recover.log
start r --name a
wait $recovery || fail "recover fails: $(cat recover.log)"
has "a recovery names a forgotten path" "$(cat recover.log)" "former host path $work/books on b"
is r 0 "SELECT count(*) AS n FROM setting WHERE name = 'paused' AND value = 'true'" || fail "the cluster waits for it"
start c --role agent --join "$(address_of r)"
must of c status --wait
succeeds "every node lists the store that is not loaded" "the store: load that extension on a" of c recover "${direct[@]}"
finish

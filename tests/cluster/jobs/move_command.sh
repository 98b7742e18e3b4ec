#!/bin/bash
# `volume move` checks first, and loses no write if it is interrupted or its copy is wrong.
#   move_command.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2016 # variables shared with the sourced files, and those of tasks
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"
patience=90 timeout=$((90 * slowness))s

# After an import, b's tar runs the script "hook" in the directory that it has filled.
mkdir "$work/bin"
cat >"$work/bin/tar" <<SCRIPT
#!/bin/bash
[ "\$1" != --create ] || find "$work/b-volumes/db" -maxdepth 1 -type f ! -exec flock -w 1 {} true ';' -print >>"$work/locked"
$(command -v tar) "\$@" || exit
[ "\$1" != --extract ] || [ ! -e "$work/hook" ] || { cd "\${*: -1}" && sh "$work/hook"; }
SCRIPT
chmod +x "$work/bin/tar"
start a --tag disk=yes
job_file db 'job db { type = service  on = "disk"  volumes = {data: "data", log: "log"}  update = {min_healthy: 100ms}
  exec = ["sh", "-c", "trap \"sleep 0.2; printf . >>data/rows; exit\" TERM; printf $CLUSTERD_NODE >>data/rows; sleep 1000 & wait"] }'
of a status --wait >/dev/null
job=$(run_job a db)
rows_are() { [ "$(cat "$work/$1-volumes/db/data.0/rows" 2>/dev/null)" = "$2" ] && running_are a "$job" 1; }
move() { of a volume move db data "$@" 2>&1; echo "exit $?"; }
until_true "the task writes" rows_are a a
PATH=$work/bin:$PATH start b --role agent --tag disk=yes --join "$(address_of a)"
start c --role agent --join "$(address_of a)"
until_true "the nodes are known" capacity_is_known a 3
old=$work/a-volumes/db/data.0 new=$work/b-volumes/db/data.0
truncate -s 20G "$old/sparse" && echo end >>"$old/sparse" && ln -s rows "$old/link" && mkfifo "$old/fifo"
printf 'a\0record' >"$old.import"

refused_by_c() { [[ $(move --node c) == *"c does not match the settings of job db"* ]]; }
until_true "the target must suit the job" refused_by_c
has "and exist" "$(move --node d)" "no live node named d"
mkdir -p "$new"
has "an unknown copy is not replaced" "$(move --node b)" "may have data of its own"
rmdir "$new"
of a setting set paused true
has "a paused cluster would not start the task again" "$(move --node b)" "the cluster is paused"
of a setting set paused false
rows_are a a || fail "a refused move has stopped the task"

echo '[ ! -e rows ] || printf x. >rows' >"$work/hook"
has "a wrong copy is noticed" "$(move --node b)" "differs from the volume"
until_true "and the task goes on where it was" rows_are a a.a

interrupt() { # when the first volume is verified, and the second is being copied
	echo "[ -e rows ] || { touch $work/reached; while [ -e $work/hook ]; do sleep 0.05; done; }" >"$work/hook"
	"$CLUSTERCTL" --data-dir "$work/a" volume move db data --node b 2>/dev/null &
	until_true "a move is half done" test -e "$work/reached"
	kill -9 $!
	wait $! 2>/dev/null
	rm "$work/hook" "$work/reached"
}
interrupt
has "the job says why it waits" "$(of a job status db)" "is being moved"
has "the target holds what it receives" "$(of a node holdings b)" "db/data.0 (incoming), db/log.0 (incoming)"
has "the move can be cancelled" "$(move --cancel)" "exit 0"
until_true "which starts the task again" rows_are a a.a.a

interrupt
kill_member a
restart a --tag disk=yes
repeated() { said=$(move --node b) && [[ $said == *"exit 0" ]]; }
until_true "a move is repeated after a crash of the server" repeated
[[ $said != *"copying db/data"* ]] || fail "it does not continue: $said"
until_true "the task has every write" rows_are b a.a.a.b
same "its other volume has come along" "$(value_of a "SELECT group_concat(node) AS n FROM volume WHERE move_id IS NULL")" b,b
cmp "$old.import" "$new.import" || fail "the record of imports is lost"
same "another repetition does nothing" "$(move --node b)" $'The volume data is on b.\nexit 0'

has "a drain names the command" "$(of a node drain b 2>&1)" "clusterctl volume move db data --task 0"
has "the volume moves back" "$(move --node a)" "exit 0"
same "its export takes no lock, which would outlast a cancellation" "$(cat "$work/locked" 2>&1)" ""
until_true "with the newest data" rows_are a a.a.a.b.a
same "the old copy is set aside" "$(cat "$work"/a-volumes/db/data-old-*.0/rows)" a.a.a.
has "a drained node is no target" "$(move --node b)" "b is drained"
b_holds() { of a node holdings b | grep -qF "$1"; }
until_true "a node holds its old copies" b_holds "db/data.0 (outdated)"
has "which a leave names" "$(of a member leave b 2>&1)" "db/data.0 (outdated)"
finish

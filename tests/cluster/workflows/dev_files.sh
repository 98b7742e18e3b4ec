#!/bin/bash
# Which changes make `clusterctl dev` restart its worker. dev_files.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016 # the workers expand their own variables
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=dev_lib.sh
. "$(dirname "$0")/dev_lib.sh"

restarts() { # WHAT FILE COMMAND...
	local before old
	before=$(starts) old=$(worker_pid)
	"${@:3}"
	until_true "$1" has_started $((before + 1))
	same "  for that file" "$(grep ' changed$' "$log" | tail -n 1)" "dev: $2 changed"
	are_gone "$old" || fail "the old worker is still running"
}
append() { echo "# $RANDOM" >>"$1"; }
save_by_renaming() { cp "$1" .saving && append .saving && mv .saving "$1"; }
create() { mkdir -p "$(dirname "$1")" && append "$1"; }
# Changes are reported in the order of a scan, so this one is found last.
nothing_else_restarts() { # WHAT
	sleep 0.6
	restarts "$1" ../last.txt append ../last.txt
	same "  and nothing else" "$(grep -c ' changed$' "$log")" "$2"
}

write_worker 'echo "$CLUSTERD_DECLARE_AS" >>../programs'
touch ../last.txt
mkdir templates
start_dev --watch templates --watch ../last.txt --ignore 'gen_*' --ignore out/ -- sh worker.sh
until_true "the worker starts" has_started 1
restarts "a change in place" worker.sh append worker.sh
same "each run replaces the subscriptions of the previous one" "$(sort -u ../programs | grep -c '^dev@.')" 2
restarts "a file in new directories" a/b/new.py create a/b/new.py
restarts "saving by renaming" a/b/new.py save_by_renaming a/b/new.py
restarts "saving by renaming again" a/b/new.py save_by_renaming a/b/new.py
restarts "another change of the script" worker.sh save_by_renaming worker.sh
restarts "a deleted file" a/b/new.py rm -r a
restarts "touching the script" worker.sh touch worker.sh
restarts "any file below --watch" templates/mail.html create templates/mail.html
restarts "the script once more" worker.sh append worker.sh

mkdir env && touch env/pyvenv.cfg
ln -s . circle
for file in node_modules/x/index.js .venv/x.py .git/hooks/x.sh __pycache__/x.py env/lib/x.py clusterd-data/work/x.py \
	clusterd-data-volumes/x.py shop.log state.json .#shop.py templates/mail.html~ src/gen_a.py out/x.js; do
	create "$file"
done
nothing_else_restarts "dependencies, data and ignored files do not count" 10
stop_dev

write_worker 'echo "same" >built.js; echo $$ >>output.txt'
start_dev --watch ../last.txt -- sh worker.sh output.txt
until_true "a worker that builds a source file restarts once" has_started 2
nothing_else_restarts "the same contents do not count" 2
stop_dev

write_worker 'echo $$ >stamp.py'
start_dev -- sh worker.sh
until_true "a worker that writes new source at each start is noticed" said "not restarting for stamp.py"
same "after four restarts" "$(starts)" 5
restarts "an edit still restarts it" worker.sh append worker.sh
sleep 1
same "and the loop does not resume" "$(starts)" 6
stop_dev

write_worker '. ./value.sh; echo "running $value"'
echo value=0 >value.sh
start_dev -- sh worker.sh
for i in 1 2 3 4 5 6; do
	until_true "save $((i - 1)) in a quick series takes effect" said "running $((i - 1))"
	[ "$i" = 6 ] || echo "value=$i" >value.sh
done
stop_dev

write_worker 'cp input.ts output.js'
echo 1 | tee input.ts >output.js
start_dev -- sh worker.sh
until_true "a worker with a build starts" has_started 1
append input.ts
until_true "its output is pointed out" said "builds output.js, exclude its output with --ignore"
stop_dev

save_in_one_second() { echo "value = $1" >.saving && touch -d @1700000000 .saving && mv .saving cached.py; }
write_worker 'env -u PYTHONDONTWRITEBYTECODE python3 -c "import cached; print(\"imported\", cached.value)"'
for prefix in "" "$work/bytecode"; do
	save_in_one_second 1
	PYTHONPYCACHEPREFIX=$prefix start_dev -- sh worker.sh
	until_true "a Python worker starts" has_started 1
	restarts "a save of the same size and time" cached.py save_in_one_second 2
	has "  is not hidden by bytecode" "$(cat "$log")" "imported 2"
	stop_dev
done

# Once the worker has started without writing a file, no number of quick edits is taken for its own.
write_worker
create module.py
start_dev -- sh worker.sh
until_true "the worker starts" has_started 1
sleep 5.5
for i in 1 2 3 4 5 6; do
	restarts "quick edit $i" module.py append module.py
done
stop_dev
finish

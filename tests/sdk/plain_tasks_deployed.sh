#!/bin/bash
# Plain tasks in a worker job, started with clusterctl: waiting ones survive a crash, and run on the current build.
# shellcheck disable=SC2154 # variables of the sourced files
# shellcheck source=sdk_lib.sh
. "$(dirname "$0")/sdk_lib.sh"

deploy() { # BUILD
	cat >tasks.py <<END
import clusterd
worker = clusterd.Worker()
@worker.task(retries=0)
def greet(name: str${2:-}) -> str:
    assert name != "bug" or $1 > 1
    return f"$1 {name}"
worker.run()
END
	quietly of a deploy --name tasks --env "PYTHONPATH=$root/sdk/python" -- python3 -B tasks.py
}
refused() { of a "$@" 2>&1 && fail "clusterctl $* succeeds"; }

mkdir "$work/project" && cd "$work/project" || exit 1
start a
quietly of a status --wait
deploy 1
printf '{"name": "%s"}\n' ann bug >"$work/names"
same "--each prints the ids" "$(of a workflow start Greet --each "$work/names" --key names | xargs)" "1 2"
same "a task runs in the job" "$(of a workflow wait names-1)" '"1 ann"'
has "a task fails with its exception" "$(refused workflow wait names-2)" AssertionError
has "a bad line is named" "$(printf '{}\n[]\n' | refused workflow start Greet --each -)" "line 2 is not a JSON object"
has "so is a refused start" "$(echo '{"name": "x"}' | refused workflow start Greet --each - --key names)" "line 1: the key"
has "--each cannot wait" "$(refused workflow start Greet --each "$work/names" --wait)" "cannot be combined"

same "a debounced start waits" "$(of a workflow start Greet bob --key last --debounce 1h)" 3
same "the next one joins it" "$(of a workflow start Greet cy --key last --debounce 1h --debounce-max 2h)" 3
quietly of a setting set paused true
same "a task waits for its call" "$(of a workflow start Greet dan)" 4
quietly of a workflow start Greet fay
kill_member a
restart a
quietly of a status --wait
has "the last arguments have survived" "$(of a workflow show 3)" cy
quietly of a workflow pause 4
quietly of a workflow pause 5
quietly of a setting set paused false

deploy 2
quietly of a workflow resume 4
same "a waiting task runs on the new build" "$(of a workflow wait 4)" '"2 dan"'
quietly of a workflow retry names-2
same "so does a retry" "$(of a workflow wait names-2)" '"2 bug"'

counts() { of a sql "SELECT build, instances FROM worker_build WHERE instances > 0 ORDER BY build" | tail -n +2 | xargs; }
same "waiting tasks count for the build that will run them" "$(counts)" "2 2"
quietly of a workflow start Greet gus --key moved --delay 1h
quietly of a setting set paused true
quietly of a workflow start Greet hal --key ready
quietly of a workflow pause ready
quietly of a setting set paused false
deploy 3 ', polite: bool = True'
same "which may be an old one" "$(counts)" "2 4"
quietly of a workflow move ready
same "a task can be moved" "$(counts)" "2 3 3 1"
quietly of a workflow resume ready
same "and then runs the new code" "$(of a workflow wait ready)" '"3 hal"'
quietly of a workflow move --all --key-prefix moved --yes
same "also with --all" "$(counts)" "2 2 3 1"
quietly of a workflow resume 5
same "a task stays on the last build with its signature" "$(of a workflow wait 5)" '"2 fay"'
same "a debounce gives its instance the new signature" \
	"$(of a workflow start Greet eve false --key last --debounce 1ms --wait) $(of a workflow count)" '"3 eve" 7'

sed -i 's/polite: bool = True/polite: bool = True, *, size: int/' tasks.py
has "a check covers tasks" "$(of a deploy --check --name tasks --env "PYTHONPATH=$root/sdk/python" -- python3 -B tasks.py 2>&1)" \
	"1, such as instance 6: signature"
deploy 4 ', size: int'
has "a task does not move to code that refuses it" "$(refused workflow move moved)" "do not take its arguments"

sed -i 's/retries=0/rate="1\/h", limit_by="name"/; s/greet/rare/' tasks.py
quietly of a deploy --name rare --count 0..1 --idle 1s --env "PYTHONPATH=$root/sdk/python" -- python3 -B tasks.py
quietly of a workflow start Rare ann 1 --wait
quietly of a workflow start Rare ann 2
has_no_worker() { ! of a worker list | grep -q Rare; }
until_true "a job scales to zero while its calls wait for a rate" has_no_worker
same "and the rate remains their reason" "$(of a workflow count --waiting rate)" 1
quietly of a job stop rare
same "unless the job is stopped" "$(of a workflow count --waiting rate)" 0

cat >tasks.py <<END
import clusterd, os, time
worker = clusterd.Worker(processes=1)
@worker.task
def meet() -> None:
    open(f"$work/met/{os.getpid()}", "w").close()
    while len(os.listdir("$work/met")) < 2:
        time.sleep(0.05)
@worker.workflow
async def idle(ctx) -> None: ...
worker.run()
END
mkdir -m 777 "$work/met"
quietly of a deploy --name kinds --count 1..2 --env "PYTHONPATH=$root/sdk/python" -- python3 -B tasks.py
quietly of a workflow start Meet
quietly of a workflow start Meet
have_met() { [ "$(find "$work/met" -type f | wc -l)" = 2 ]; }
until_true "a job grows for its child processes, although the slots of its workflows are idle" have_met
quietly of a job stop kinds
finish

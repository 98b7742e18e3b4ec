#!/bin/bash
# Tasks get the ids that their node declares. counted_resources.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2016 # variables of the sourced files, and of tasks
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"

has "a wrong declaration is refused" "$("$CLUSTERD" --data-dir "$work/x" --resource gpu=0,0 2>&1)" "has the id 0 twice"
start a --resource gpu=0,1 --resource license=x
until_true "the node declares its resources" is a 1 "SELECT count(resources) AS n FROM node"

job_file hold 'job hold { count = 3 gpus = 1
  exec = ["sh", "-c", "echo $CUDA_VISIBLE_DEVICES $CLUSTERD_RESOURCE_GPU; exec sleep 100"] }'
id=$(run_job a hold)
until_true "two of three tasks run" running_are a "$id" 2
has "the third says why it waits" "$(of a job status hold)" "gpu: 1 requested, at most 0 free"
has "node status counts them" "$(of a node status)" "gpu 2/2, license 0/1"
prints_ids() { [ "$(of a job logs hold --task 0; of a job logs hold --task 1)" = $'0 0\n1 1' ]; }
until_true "each task has its own GPU" prints_ids

job_file other 'job other { resources = {license: 1}
  exec = ["sh", "-c", "test $CLUSTERD_RESOURCE_LICENSE${CUDA_VISIBLE_DEVICES-unset} = x"] }'
of a job wait "$(run_job a other)" >/dev/null || fail "a task without GPUs has the wrong variables"
cat >"$work/steps.flow" <<'END'
process Plain() -> Text { stdout = text exec = ["sh", "-c", "echo x$(printenv CUDA_VISIBLE_DEVICES || echo unset)"] }
process Own() -> Text { stdout = text exec = ["sh", "-c", "echo $CUDA_VISIBLE_DEVICES"] env = {CUDA_VISIBLE_DEVICES: "1"} }
workflow Gpus() -> [Text] { [Plain(), Own()] }
END
same "a step sees no GPU, unless it sets the variable" "$(of a run "$work/steps.flow" 2>"$work/run.log" | tr -d ' \n')" '["x","1"]'

job_file boxed 'job boxed { gpus = 1 sandbox = true exec = ["true"] }'
has "a sandbox needs all GPUs" "$(of a job check "$work/jobs/boxed.flow" 2>&1)" "for every other GPU of the node"

stop_member a
start a --resource gpu=0,1,5 --sandbox true
until_true "a task whose node forces a sandbox on it is refused" state_is a "$id" failed
has "with the reason" "$(value_of a "SELECT error FROM job WHERE id = $id")" "needs the GPU's devices"
stop_member a
start a
until_true "the node withdraws its resources" is a 0 "SELECT count(resources) AS n FROM node"
finish

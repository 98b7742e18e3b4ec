# A Snakemake profile that runs each job as a batch job of clusterd:
#
#   pip install snakemake snakemake-executor-plugin-cluster-generic
#   snakemake --profile PATH/TO/THIS/DIRECTORY
#
# The working directory and Snakemake's installation must have the same paths on every node, and the nodes' user must be
# able to write to that directory. Let CLUSTERD_ADDRESS list all servers, so that a run survives the loss of one.
executor: cluster-generic
cluster-generic-submit-cmd: submit.py
cluster-generic-status-cmd: status.sh
cluster-generic-cancel-cmd: cancel.sh
# Snakemake gives each call of that script two seconds.
cluster-generic-cancel-nargs: 10
# The memory is also a limit, and includes the copy of Snakemake that runs the rule.
default-resources:
  mem_mb: 1000
  gpu: 0
jobs: 100
latency-wait: 30

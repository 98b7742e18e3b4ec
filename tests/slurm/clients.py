"""Drives one program that talks to Slurm, without changing it: clients.py snakemake|dask|submitit|psij.

Each function creates the file `busy` once its jobs run, and its jobs wait for the file `killed`. The caller kills the
leader in between.
"""

import os
import pathlib
import subprocess
import sys
import time
from datetime import timedelta

HERE = pathlib.Path.cwd()
GATE = f"touch {HERE}/busy; until [ -e {HERE}/killed ]; do sleep 0.2; done"

SNAKEFILE = f"""
rule all:
    input: "sum.txt"
rule square:
    output: "square{{n}}.txt"
    threads: 2
    resources: mem_mb=1000, runtime=5
    shell: "{GATE}; echo $(({{wildcards.n}} * {{wildcards.n}})) >{{output}}"
rule flaky:
    output: "flaky.txt"
    retries: 1
    shell: "mkdir tried 2>/dev/null && exit 1; echo 100 >{{output}}"
rule total:
    input: expand("square{{n}}.txt", n=[1, 2, 3]), "flaky.txt"
    output: "sum.txt"
    shell: "cat {{input}} | paste -sd + | xargs -I X sh -c 'echo $((X))' >{{output}}"
"""


def snakemake():
    (HERE / "Snakefile").write_text(SNAKEFILE)
    options = ["--executor=slurm", "--jobs=4", "--slurm-init-seconds-before-status-checks=2", "--latency-wait=5"]
    subprocess.run(["snakemake", *options], check=True)
    assert (HERE / "sum.txt").read_text() == "114\n"


def gated_square(number):
    subprocess.run(GATE, shell=True, check=True)
    form = "{SLURM_ARRAY_JOB_ID}_{SLURM_ARRAY_TASK_ID}" if "SLURM_ARRAY_JOB_ID" in os.environ else "{SLURM_JOB_ID}"
    return number * number, form.format_map(os.environ)


def dask():
    from dask_jobqueue import SLURMCluster
    from distributed import Client

    def workers():
        return subprocess.check_output(["squeue", "-h", "-n", "dask-worker", "-o", "%i"]).split()

    scheduler = {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0"}
    worker = ["--host", "127.0.0.1", "--no-dashboard"]
    with SLURMCluster(cores=1, memory="1GB", scheduler_options=scheduler, worker_extra_args=worker) as cluster:
        cluster.adapt(minimum=0, maximum=3, interval="200ms", target_duration="100ms")
        with Client(cluster) as client:
            futures = client.map(gated_square, range(30))
            results = client.gather(futures)
            assert [square for square, _ in results] == [number * number for number in range(30)]
            assert len({job for _, job in results}) > 1, "the cluster has not grown"
            del futures
            while workers():  # The cluster shrinks by itself.
                time.sleep(0.5)


class Counter:
    """Works until the signal before its time limit, and completes after its requeue."""

    def __init__(self):
        self.starts = 0

    def __call__(self):
        self.starts += 1
        gated_square(0)
        time.sleep(1000 if self.starts == 1 else 0)
        return self.starts, os.environ.get("SLURM_RESTART_COUNT")

    def checkpoint(self):
        from submitit.helpers import DelayedSubmission

        return DelayedSubmission(self)


def submitit():
    from submitit import AutoExecutor

    executor = AutoExecutor(folder=HERE / "logs", cluster="slurm")
    executor.update_parameters(timeout_min=1, slurm_signal_delay_s=30, mem_gb=0.5)
    requeued = executor.submit(Counter())
    executor.update_parameters(timeout_min=10, slurm_array_parallelism=2)
    array = executor.map_array(gated_square, range(4))
    executor.update_parameters(tasks_per_node=2)
    ranks = executor.submit(os.getenv, "SLURM_PROCID")
    assert [job.result() for job in array] == [(number * number, job.job_id) for number, job in enumerate(array)]
    assert ranks.results() == ["0", "1"]
    assert requeued.result() == (2, "1")


def psij():
    from psij import Job, JobAttributes, JobExecutor, JobSpec, JobState, ResourceSpecV1
    from psij.executors.batch.slurm import SlurmExecutorConfig

    config = SlurmExecutorConfig(queue_polling_interval=1, initial_queue_polling_delay=1)
    executor = JobExecutor.get_instance("slurm", config=config)

    def submit(command, **more):
        job = Job(JobSpec("/bin/sh", ["-c", command], attributes=JobAttributes(duration=timedelta(minutes=10)), **more))
        executor.submit(job)
        return job

    two = ResourceSpecV1(process_count=2)
    ranks = submit(GATE + "; echo $SLURM_PROCID", launcher="srun", resources=two, stdout_path=HERE / "ranks")
    failed, cancelled = submit(GATE + "; exit 3"), submit("sleep 1000")
    assert ranks.wait().state == JobState.COMPLETED and sorted((HERE / "ranks").read_text().split()) == ["0", "1"]
    assert (failed.wait().state, failed.status.exit_code) == (JobState.FAILED, 3)
    cancelled.cancel()
    assert cancelled.wait().state == JobState.CANCELED


if __name__ == "__main__":
    {"snakemake": snakemake, "dask": dask, "submitit": submitit, "psij": psij}[sys.argv[1]]()

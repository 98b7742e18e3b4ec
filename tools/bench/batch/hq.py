"""Runs a load of comparisons/batch.sh in HyperQueue, and writes its time to the file `ms`.

    hq.py array|chains COUNT STEP
"""

import os
import sys
import time
from pathlib import Path

from hyperqueue import Job
from hyperqueue.cluster import LocalCluster, WorkerConfig


def main(load: str, count: int, step: str) -> None:
    job = Job()
    ends = []
    for n in range(count):
        if load == "array":
            ends.append(job.program(["/bin/true"], stdout=None, stderr=None))
            continue
        source, before = "first", []
        for stage in range(3):
            target = f"{n}.{stage}"
            command = ["sh", "-ec", step, source, target, str(n)]
            source, before = target, [job.program(command, deps=before, stdout=None, stderr=None)]
        ends += before
    # The client finds the end of a job by polling, which would count against HyperQueue.
    os.mkfifo("finished")
    job.program(["sh", "-c", "echo >finished"], deps=ends, stdout=None, stderr=None)
    with LocalCluster(os.getcwd(), WorkerConfig(cores=len(os.sched_getaffinity(0)))) as cluster:
        client = cluster.client()
        time.sleep(1)  # for the worker to connect
        began = time.monotonic()
        client.submit(job)
        Path("finished").read_text()
        Path("ms").write_text(str(round(1000 * (time.monotonic() - began))))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), sys.argv[3])

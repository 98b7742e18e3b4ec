"""The table of rows. Those that only read come first, so that they see the history as it was generated."""

from . import cluster, coordination, data, jobs, workflows

ROWS = [
    *workflows.READS, *jobs.READS, *coordination.READS, *cluster.READS, *data.READS,
    *workflows.WRITES, *jobs.WRITES, *coordination.WRITES, *cluster.WRITES, *data.WRITES,
]

"""The table of rows. Those that only read come first, so that they see the history as it was generated."""

from . import buttons, callers, cluster, coordination, data, jobs, workflows

READS = [*workflows.READS, *jobs.READS, *coordination.READS, *cluster.READS, *data.READS, *callers.READS]
WRITES = [
    *buttons.WRITES, *workflows.WRITES, *callers.WRITES, *jobs.WRITES, *coordination.WRITES, *cluster.WRITES,
    *data.WRITES,
]
ROWS = READS + WRITES

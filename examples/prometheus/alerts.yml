# Alerts for one clusterd cluster that Prometheus scrapes as the job "clusterd". Adjust the thresholds to your workload.
groups:
  - name: clusterd
    rules:
      # One alert for each line of `clusterctl problems` that is not acknowledged. It has the labels kind, subject and severity.
      # A failed service has a series for both service_failed and job_failed; the last two lines leave out the second.
      - alert: ClusterdProblem
        expr: >
          max by (job, kind, subject, severity) (clusterd_problem_start_time_seconds)
          unless max by (job, kind, subject, severity) (clusterd_problem_acknowledged_until_seconds) > time()
          unless on (job, kind, subject) (clusterd_problem_start_time_seconds{kind="job_failed"}
            and on (job, subject) clusterd_problem_start_time_seconds{kind="service_failed"})
        annotations:
          summary: "{{ $labels.kind }}: {{ $labels.subject }}. `clusterctl problems` has the cause and a remedy."

      - alert: ClusterdNodeDown
        expr: up{job="clusterd"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."

      - alert: ClusterdNoLeader
        expr: max by (job) (clusterd_raft_is_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node is the leader, so nothing can change. Check that a majority of the voters is running.

      - alert: ClusterdNodeProblem
        expr: clusterd_problem == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports a problem. Run `clusterctl status` there."

      - alert: ClusterdFrequentElections
        expr: max by (job) (changes(clusterd_raft_term[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: The leader keeps changing. Look for event loop stalls, slow disks and packet loss.

      - alert: ClusterdServerLagging
        expr: >
          (max by (job) (clusterd_raft_commit_index) - on (job) group_right () clusterd_raft_applied_index > 500000)
          and clusterd_server == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} log entries behind."

      - alert: ClusterdSlowDisk
        expr: histogram_quantile(0.99, rate(clusterd_raft_fsync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than 1% of the log writes on {{ $labels.instance }} take over 250 ms."

      - alert: ClusterdLoopStalls
        expr: >
          increase(clusterd_loop_stall_duration_seconds_count[10m])
          - ignoring (le) increase(clusterd_loop_stall_duration_seconds_bucket{le="0.25"}[10m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "The event loop of {{ $labels.instance }} stalls long enough to cause elections."

      - alert: ClusterdDiskAlmostFull
        expr: clusterd_disk_free_bytes < 1024 * 1024 * 1024
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has less than 1 GiB free, and will reject new work when the disk is full."

      - alert: ClusterdCallsWaiting
        expr: clusterd_calls_oldest_wait_seconds > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A call has waited for over 10 minutes. `clusterctl workflow show` tells why.

      - alert: ClusterdWorkflowsFailing
        expr: >
          sum by (job) (rate(clusterd_workflows_finished_total{outcome=~"failed|stuck"}[15m]))
          / sum by (job) (rate(clusterd_workflows_finished_total[15m])) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: More than 10% of the workflows fail.

      - alert: ClusterdJobFailed
        expr: clusterd_job_last_run_failed == 1
        labels: {severity: warning}
        annotations:
          summary: "The last run of {{ $labels.name }} failed. `clusterctl job logs {{ $labels.name }}` tells why."

      - alert: ClusterdServiceDegraded
        expr: max by (job, name) (clusterd_job_tasks_healthy) < max by (job, name) (clusterd_job_tasks_desired)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.name }} has {{ $value }} of
            {{ printf "clusterd_job_tasks_desired{job=%q,name=%q}" $labels.job $labels.name | query | first | value }}
            tasks healthy.

# Scrapes three clusterd nodes. Run `clusterctl token create prometheus --role view >token` next to this file, and
# replace the targets with the nodes' HTTP addresses. For nodes with --tls-cert, add `scheme: https`.
global:
  scrape_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: clusterd
    authorization:
      credentials_file: token
    static_configs:
      - targets: ["127.0.0.1:9181", "127.0.0.1:9182", "127.0.0.1:9183"]

  # The tasks of all jobs that have the setting `metrics`. Their label `job` is the name of their job.
  - job_name: tasks
    http_sd_configs:
      - url: http://127.0.0.1:9181/v1/discovery/prometheus
        refresh_interval: 10s
        authorization:
          type: Bearer # Prometheus 2.42 has no default here
          credentials_file: token

# PostgreSQL on three nodes. A project includes this file, and connects to `db`. README.md explains it.
services:
  db:
    build: .
    init: true
    restart: always
    stop_grace_period: 1m
    environment:
      DB_SETTINGS: ${DB_SETTINGS:-}
      PGHOST: db # for `compose exec db psql`
    secrets: [db_password]
    volumes: [data:/data]
    deploy: {replicas: 3, placement: {max_replicas_per_node: 1}}
    x-clusterd:
      per_replica: [data]
      keys: true
      # A standby is healthy once it counts for commits, so an update never leaves the primary without one.
      health: {http: 8008, path: /healthy, interval: 1s, restart: false}
      serves: {http: 8008, path: /primary, interval: 500ms, failures: 2}
      update: {drain: 0s, min_healthy: 3s, deadline: 1h}
      backup: {data: {exec: [python3, /opt/backup.py], any_replica: true}}

volumes:
  data:

secrets:
  db_password: {environment: DB_PASSWORD}

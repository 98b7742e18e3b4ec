  # This continues the services of compose.override.yaml.
  db:
    image: shop-db
    restart: always
    stop_signal: SIGINT
    entrypoint:
      - sh
      - -ec
      - |
        test -d /data/db || initdb --auth-host=scram-sha-256 --pwfile=/run/secrets/db_password /data/db
        echo host all all all scram-sha-256 >>/data/db/pg_hba.conf
        exec postgres -D /data/db -h 0.0.0.0 -k /tmp
    environment: {PGHOST: /tmp}
    secrets: [db_password]
    volumes: [single:/data]
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 2s, start_period: 5m}
    x-clusterd: {backup: {single: stop}}

volumes:
  single:

secrets:
  db_password: {environment: DB_PASSWORD}

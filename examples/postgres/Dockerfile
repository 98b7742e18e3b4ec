# patroni_module.py and election.py use private parts of Patroni, so its version is pinned. Another major version
# of PostgreSQL cannot read the volumes.
FROM debian:13-slim
RUN apt-get update && apt-get install -y --no-install-recommends 'patroni=4.0.*' postgresql-17 && rm -rf /var/lib/postgresql/17
# The volumes and backups have this user id, which must not depend on the order of the packages.
RUN groupmod -og 999 postgres && usermod -ou 999 postgres && install -d -o postgres -g postgres /data
COPY patroni_module.py /usr/lib/python3/dist-packages/patroni/dcs/clusterd.py
COPY start.py election.py backup.py /opt/
ENV PATH=/usr/lib/postgresql/17/bin:/usr/bin:/bin LANG=C.UTF-8 PGPASSFILE=/tmp/pgpass PATRONICTL_CONFIG_FILE=/tmp/patroni.yml
USER postgres
ENTRYPOINT ["python3", "/opt/start.py"]

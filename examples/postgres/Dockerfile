# Another major version of PostgreSQL cannot read the volumes. en_US.UTF-8 is the locale of the official image.
FROM debian:13-slim
RUN apt-get update && echo 'en_US.UTF-8 UTF-8' >/etc/locale.gen && apt-get install -y --no-install-recommends locales patroni postgresql-17 && rm -rf /var/lib/postgresql/17
# The volumes and backups have this user id, which must not depend on the order of the packages.
RUN groupmod -og 999 postgres && usermod -ou 999 postgres && install -d -o postgres -g postgres /data
COPY patroni_module.py /usr/lib/python3/dist-packages/patroni/dcs/clusterd.py
COPY *.py /opt/
ENV PATH=/usr/lib/postgresql/17/bin:/usr/bin:/bin LANG=C.UTF-8 PGPASSFILE=/tmp/pgpass PATRONICTL_CONFIG_FILE=/tmp/patroni.yml
USER postgres
ENTRYPOINT ["python3", "/opt/start.py"]

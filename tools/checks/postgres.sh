#!/bin/bash
# Transactional steps and the outbox of both SDKs with a real PostgreSQL, including TRANSFERS (2,000) transfers under kills.
. "$(dirname "$0")/../build_lib.sh"

tools/bootstrap --python --node
[ -d build/pg/node_modules/prisma ] ||
	quietly build/postgres.log npm install --prefix build/pg --no-audit --no-fund --ignore-scripts pg@8.23.1 @types/pg@8.23.1 \
		drizzle-orm@0.45.4 kysely@0.29.10 {prisma,@prisma/client,@prisma/adapter-pg}@7.10.1
# Generating a client does not use the schema engine, which Prisma would otherwise download.
cp tests/postgres/schema.prisma build/pg/
quietly build/postgres.log env -C build/pg CHECKPOINT_DISABLE=1 PRISMA_SCHEMA_ENGINE_BINARY=/bin/false node_modules/.bin/prisma generate

# Installing Debian's server would start a service, so it is used only if it is there.
programs=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
if [ ! -x "$programs/postgres" ]; then
	hash micromamba 2>/dev/null || skip_step "this step needs PostgreSQL, or micromamba to install it"
	server=$(mktemp -d) # not in the source tree, which the database's user may be unable to read
	trap 'rm -rf "$server"' EXIT
	chmod 755 "$server"
	quietly build/postgres.log micromamba create -y -p "$server/env" -c conda-forge postgresql
	programs=$server/env/bin
fi

build dev clusterd clusterctl
! once || export TRANSFERS=${TRANSFERS:-200}
tests/postgres/run.sh "$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" "$programs"
[ -d build/sqlalchemy-2.0 ] || quietly build/postgres.log python3 -m pip install --target build/sqlalchemy-2.0 'sqlalchemy~=2.0.0'
# The first run has the SQLAlchemy of tools/requirements.txt.
for libraries in '' "$PWD/build/sqlalchemy-2.0"; do
	CLUSTERD_PROGRAM=$PWD/build/dev/src/daemon/clusterd PATH=$programs:$PATH \
		PYTHONPATH=sdk/python:tests/sdk:$libraries python3 -B -m pytest -q -p no:cacheprovider tests/postgres/test_sqlalchemy.py
done
bash tests/compat/postgres.sh 0.5 "$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" "$programs"

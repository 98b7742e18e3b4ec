#!/bin/bash
# Usage: run.sh CLUSTERD CLUSTERCTL POSTGRES_BIN [PYTEST ARGUMENT...]
# Tests the PostgreSQL modules of both SDKs. tools/checks/postgres.sh installs what this needs.
# shellcheck source=../sdk/typescript_lib.sh disable=SC2154
. "$(dirname "$0")/../sdk/typescript_lib.sh"
mkdir node_modules/@types
ln -s "$root"/build/pg/node_modules/{pg,drizzle-orm,kysely,@prisma} node_modules/
ln -s "$root"/build/pg/node_modules/@types/pg node_modules/@types/
cp "$root"/tests/postgres/{program.js,orms.ts} .

guide=$root/docs/guides/postgres.md
extract_guide
compile bank.ts orms.ts
ok "tsc accepts the guide's program with the types of pg, and those of the ORMs"

PATH=$3:$PATH PYTHONPATH=$root/sdk/python:$tests PYTHONDONTWRITEBYTECODE=1 CLUSTERD_PROGRAM=$CLUSTERD \
	CLUSTERCTL=$CLUSTERCTL python3 -m pytest -q -p no:cacheprovider "$root/tests/postgres/test_postgres.py" "${@:4}" ||
	fail "pytest"
ok "steps commit once, and the outbox delivers once"
finish

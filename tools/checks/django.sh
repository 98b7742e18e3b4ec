#!/bin/bash
# clusterd.django with Django 5.2, 6.0 and 6.1, against Celery, and deployed with PostgreSQL under faults.
. "$(dirname "$0")/../build_lib.sh"

hash micromamba 2>/dev/null || skip_step "this step needs micromamba, to install Python and servers"
work=$(mktemp -d) # not in the source tree, which the database's user may be unable to read
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
quietly build/django.log micromamba create -y -p "$work/env" -c conda-forge "python=$(<.python-version)" pip postgresql redis-server
cp -r sdk/python "$work/sdk"
quietly build/django.log "$work/env/bin/pip" install "$work/sdk[encryption]" pytest-django 'psycopg[binary]' \
	'celery[redis]~=5.7.0' sentry-sdk pydantic

if [ -z "${CLUSTERD_PROGRAM:-}" ]; then
	build dev clusterd clusterctl
	export CLUSTERD_PROGRAM=$PWD/build/dev/src/daemon/clusterd CLUSTERCTL=$PWD/build/dev/tools/clusterctl/clusterctl
fi
export PATH=$work/env/bin:$PATH PYTHONPATH=$PWD/tests/sdk PYTHONDONTWRITEBYTECODE=1
run_pytest() { python3 -m pytest -q -p no:cacheprovider -p no:django "$@"; }

versions=(5.2 6.0 6.1)
! once || versions=("${versions[-1]}")
for version in "${versions[@]}"; do
	echo "Django $version"
	quietly build/django.log pip install "django~=$version.0"
	run_pytest tests/sdk/test_django.py
	run_pytest tests/django/test_project.py -k "not faults"
done
run_pytest tests/django/test_backend.py
run_pytest tests/django/test_immediate.py
run_pytest tests/django/test_celery.py
run_pytest tests/postgres/test_django_orm.py
run_pytest tests/django/test_project.py -k faults -s

# These versions of asgiref keep Django's per-thread objects in different ways.
for version in 3.14 3.11 3.8; do
	quietly build/django.log pip install "django~=5.2.0" "asgiref~=$version.0"
	run_pytest tests/sdk/test_attempt_context.py
	run_pytest tests/sdk/test_django_connections.py
	! once || break
done

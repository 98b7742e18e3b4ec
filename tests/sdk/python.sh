#!/bin/bash
# Tests the Python SDK as installed from a wheel, and runs its example as installed from a git URL.
# CLUSTERD_PYTHON names another interpreter than that of build/python.
# shellcheck source=sdk_lib.sh
. "$(dirname "$0")/sdk_lib.sh"
python=${CLUSTERD_PYTHON:-python3}
{ hash git && "$python" -c 'import setuptools, pip, pytest'; } 2>/dev/null || skip "run tools/bootstrap --python"
export PYTHONDONTWRITEBYTECODE=1 PIP_NO_INDEX=1 PIP_NO_CACHE_DIR=1 PIP_DISABLE_PIP_VERSION_CHECK=1
cd "${work:?}" || exit 1

quietly "$python" "$root/tests/docs/wheelhouse.py" index
export PIP_FIND_LINKS=$work/index
mkdir -p repository/sdk
cp -r "$root/sdk/python" repository/sdk/
quietly git -C repository init
quietly git -C repository add .
quietly git -C repository -c user.name=test -c user.email=test@localhost commit -m SDK
quietly "$python" -m pip wheel --no-build-isolation -w wheels repository/sdk/python
quietly "$python" -m pip install --target from-wheel wheels/clusterd-*.whl
quietly "$python" -m pip install --no-build-isolation --target from-git "git+file://$work/repository#subdirectory=sdk/python"
ls -d from-{wheel,git}/msgspec >/dev/null || fail "msgspec is not installed with the SDK"
ok "the package installs from a wheel and from a git URL"

for installed in from-wheel from-git; do
	RUN_DOCS_PYTHONPATH=$work/$installed quietly "$root/tests/own_network" bash "$root/tests/docs/run_docs.sh" \
		"$root/README.md" "$root" "$(dirname "$CLUSTERD")" "$(dirname "$CLUSTERCTL")"
done
ok "the README's example runs with both"

start_cluster
PYTHONPATH=$work/from-wheel "$python" -m pytest -q -p no:cacheprovider "$tests"/test_{sdk,safety}.py || fail "pytest"
PYTHONPATH=$work/from-git run_example "$python" py
finish

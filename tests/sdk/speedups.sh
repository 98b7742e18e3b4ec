#!/bin/bash
# Builds the extension of the Python SDK as pip does. Tests it under sanitizers, and compares the SDK with earlier releases while it
# uses the extension.
# shellcheck source=sdk_lib.sh
. "$(dirname "$0")/sdk_lib.sh"
{ /usr/bin/python3 -c 'import setuptools, pip, pytest, wheel' && ls /usr/include/python3*/Python.h; } &>/dev/null ||
	skip "run tools/bootstrap --python"
export PYTHONDONTWRITEBYTECODE=1 PIP_NO_INDEX=1 PIP_NO_CACHE_DIR=1 PIP_DISABLE_PIP_VERSION_CHECK=1 CLUSTERD_PROGRAM=$CLUSTERD
cd "${work:?}" || exit 1

install_extension() { # DIRECTORY
	cp -r "$root/sdk/python-speedups" "$1-source"
	quietly /usr/bin/python3 -m pip wheel --no-build-isolation -w "$1-wheels" "./$1-source"
	quietly /usr/bin/python3 -m pip install --target "$1" "$1"-wheels/clusterd_speedups-*-cp310-abi3-*.whl
}
pytest_with() { # DIRECTORY FILE...
	PYTHONPATH=$root/sdk/python:$work/$1 "${CLUSTERD_PYTHON:-/usr/bin/python3}" -m pytest -q -p no:cacheprovider "${@:2}" || fail "pytest"
}

CFLAGS="-fsanitize=address,undefined -fno-sanitize-recover=all" install_extension sanitized
# The interpreter never frees some of its own memory.
LD_PRELOAD=$(gcc -print-file-name=libasan.so) ASAN_OPTIONS=detect_leaks=0 PYTHONMALLOC=malloc \
	pytest_with sanitized --capture=no "$tests/test_speedups.py"
ok "the extension works under sanitizers"

install_extension usual
for directory in usual none; do
	pytest_with $directory "$tests"/test_{plain_values,plans}.py
done
ok "values fare as in earlier releases, with and without it"
finish

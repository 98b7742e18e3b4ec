#!/bin/bash
# Tests workflows as Python functions: in virtual time, with generated functions, on a real node, and the examples.
# shellcheck source=sdk_lib.sh
. "$(dirname "$0")/sdk_lib.sh"
python=${CLUSTERD_PYTHON:-python3}
"$python" -c 'import pytest' 2>/dev/null || skip "run tools/bootstrap --python"
export CLUSTERD_PROGRAM=$CLUSTERD PYTHONPATH=$root/sdk/python PYTHONDONTWRITEBYTECODE=1
"$python" -m pytest -q -p no:cacheprovider "$tests"/test_{simulation,property,types,code,bad_functions,examples}.py || fail "pytest"
ok "workflow functions work"
finish

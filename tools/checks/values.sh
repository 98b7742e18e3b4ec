#!/bin/bash
# The values of the Python SDK with the newest pydantic, SQLModel, SQLAlchemy, attrs, msgspec and NumPy.
. "$(dirname "$0")/../build_lib.sh"

if [ ! -x build/values/bin/pytest ]; then
	tools/bootstrap --python
	python3 -m venv build/values
fi
quietly build/values.log build/values/bin/pip install --upgrade pytest pydantic sqlmodel attrs msgspec numpy
build dev clusterd clusterctl
export CLUSTERD_PROGRAM=$PWD/build/dev/src/daemon/clusterd PYTHONPATH=$PWD/sdk/python:$PWD/tests/sdk PYTHONDONTWRITEBYTECODE=1
SEEDS=1-3000 build/values/bin/pytest -q -p no:cacheprovider tests/sdk/test_{annotations,declared_fields,values,plain_values,generated_models}.py
SEEDS=1-5 build/values/bin/pytest -q -p no:cacheprovider tests/sdk/test_check_predicts.py

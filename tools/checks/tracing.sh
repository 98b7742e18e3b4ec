#!/bin/bash
# Tracing in the Python SDK, with the OpenTelemetry SDK.
. "$(dirname "$0")/../build_lib.sh"

tools/bootstrap --python
build dev clusterd
CLUSTERD_PROGRAM=$PWD/build/dev/src/daemon/clusterd PYTHONPATH=$PWD/sdk/python \
	python3 -B -m pytest -q -p no:cacheprovider tests/sdk/check_tracing.py

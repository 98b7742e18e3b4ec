#!/bin/bash
# Tracing in the Python SDK, with the OpenTelemetry SDK. Debian does not have it, so it comes from conda-forge.
. "$(dirname "$0")/../build_lib.sh"

python=$PWD/build/opentelemetry/bin/python
if [ ! -x "$python" ]; then
	hash micromamba 2>/dev/null || skip_step "this step needs micromamba to install OpenTelemetry"
	quietly build/opentelemetry.log micromamba create -y -p "$PWD/build/opentelemetry" -c conda-forge opentelemetry-sdk pytest
fi
build dev clusterd
CLUSTERD_PROGRAM=$PWD/build/dev/src/daemon/clusterd PYTHONPATH=$PWD/sdk/python \
	"$python" -B -m pytest -q -p no:cacheprovider tests/sdk/check_tracing.py

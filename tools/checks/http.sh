#!/bin/bash
# Prometheus scrapes three nodes, promtool checks the metrics and alert rules, and a validator checks /openapi.json.
. "$(dirname "$0")/../build_lib.sh"

tools/bootstrap --metrics
PATH=$PWD/build/prometheus/usr/bin:$PATH
environment=build/openapi-validator
if ! "$environment/bin/python" -c 'import openapi_spec_validator' 2>/dev/null; then
	python3 -m venv "$environment"
	quietly build/openapi-validator.log "$environment/bin/pip" install openapi-spec-validator==0.7.2
fi
build dev clusterd clusterctl
CLUSTERD=$PWD/build/dev/src/daemon/clusterd CLUSTERCTL=$PWD/build/dev/tools/clusterctl/clusterctl \
	"$environment/bin/python" -B tests/http/standard_tools.py

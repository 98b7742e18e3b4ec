#!/bin/bash
# Prometheus scrapes three nodes, promtool checks the metrics and alert rules, and /openapi.json yields a working client.
. "$(dirname "$0")/../build_lib.sh"

tools/bootstrap --metrics --node
build dev clusterd clusterctl
export CLUSTERD=$PWD/build/dev/src/daemon/clusterd CLUSTERCTL=$PWD/build/dev/tools/clusterctl/clusterctl
. tests/unpacked_servers.sh
python3 -B tests/http/standard_tools.py

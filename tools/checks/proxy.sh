#!/bin/bash
# The HTTP and SDK tests through nginx, and HAProxy following a service by DNS for a minute.
. "$(dirname "$0")/../build_lib.sh"

tools/bootstrap --proxy --python --node
build dev clusterd clusterctl
export CLUSTERD=$PWD/build/dev/src/daemon/clusterd CLUSTERCTL=$PWD/build/dev/tools/clusterctl/clusterctl
. tests/unpacked_servers.sh
PATH=$PATH:/usr/sbin
tests/own_network python3 -B tests/http/behind_nginx.py
tests/own_network python3 -B tests/http/haproxy.py
once || CLUSTERD_TEST_NGINX=1 tools/test -R '^(http|sdk)/'

#!/bin/bash
# Runs test_balancers.py in a project that has the TypeScript SDK.
# shellcheck source=typescript_lib.sh
. "$(dirname "$0")/typescript_lib.sh"
# shellcheck source=/dev/null
. "$root/tests/unpacked_servers.sh"
PATH=$PATH:/usr/sbin
hash caddy ${LONG:+nginx} 2>/dev/null || skip "run tools/bootstrap --test --proxy"
run_pytest "$tests/test_balancers.py"
ok "workers keep their calls behind a load balancer"
finish

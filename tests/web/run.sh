#!/bin/bash
# Runs the browser tests of the web UI. They are skipped if Node.js or Chromium is missing, except in CI.
#   run.sh CLUSTERD CLUSTERCTL
set -eu
here=$(dirname "$0")
for tool in node npm chromium; do
	command -v $tool >/dev/null && continue
	echo "The browser tests need $tool. Install it with: tools/bootstrap --browser" >&2
	if [ -n "${CI:-}" ]; then exit 1; else exit 77; fi
done
"$here/../../tools/npm-install"
export CLUSTERD_ELECTION_TIMEOUT=2s # tests share the processors
CLUSTERD=$(realpath "$1") CLUSTERCTL=$(realpath "$2") exec node --test-reporter=spec "$here/ui.test.js"

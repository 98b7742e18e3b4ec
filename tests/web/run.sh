#!/bin/bash
# Runs the browser tests of the web UI. They are skipped if Node.js or Chromium is missing.
#   run.sh CLUSTERD CLUSTERCTL [ui | pages | many | projects | builds | operator | pipeline | deployed]
set -eu
here=$(dirname "$0")
for tool in node npm chromium-headless-shell python3; do
	command -v $tool >/dev/null && continue
	echo "skipped: the browser tests need $tool; install it with tools/bootstrap --browser"
	exit 77
done
"$here/../../tools/npm-install"
export CLUSTERD_ELECTION_TIMEOUT=2s # tests share the processors
CLUSTERD=$(realpath "$1") CLUSTERCTL=$(realpath "$2") exec node --test-reporter=spec "$here/${3:-ui}.test.js"

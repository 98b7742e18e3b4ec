#!/bin/bash
# The failure hooks of examples/sentry, with Sentry's own SDKs for Python and Node.js.
. "$(dirname "$0")/../build_lib.sh"

tools/bootstrap --node --python
[ -f build/sentry/node_modules/.package-lock.json ] ||
	npm install --prefix build/sentry --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel=error \
		@sentry/node@11.31.0
build dev clusterd clusterctl
bash tests/sentry/run.sh "$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl"

#!/bin/bash
# Runs the README's first .flow workflow in an empty directory, with the programs of an installation.
#   readme_workflow.sh BIN_DIRECTORY
set -euo pipefail
root=$(dirname "$0")/../..
page=$(mktemp)
trap 'rm -f "$page"' EXIT

[ -x "$1/clusterd" ] && [ -x "$1/clusterctl" ] || exit 1
cat >"$page" <<'END'
<!-- starts in an empty directory -->
```console
$ clusterd &
$ clusterctl status --wait >/dev/null
```
END
# The first two fenced blocks from the first .flow file on: that file, and the commands that run it.
awk '/^```.* file=.*\.flow$/ { found = 1 } found && /^```/ { if (++fences <= 4) print; next } fences == 1 || fences == 3' \
	"$root/README.md" >>"$page"
grep -q '^\$ clusterctl run ' "$page" || { echo "the README's first example runs no workflow" >&2 && exit 1; }
bash "$root/tests/docs/run_docs.sh" "$page" "$root" "$1"

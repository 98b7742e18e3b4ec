#!/bin/bash
# Builds the daemon of a release from the git history, and runs the short form of upgrade.sh with it.
#   upgrade_short.sh RELEASE CLUSTERD PROGRAM...    The other programs are named so that tools/test builds them.
set -eu
here=$(dirname "$0")
old=$(CLUSTERD_TEST_JOBS=1 "$here/../../tools/released-build" "$1" clusterd) # One compiler, because other tests run meanwhile.
exec bash "$here/upgrade.sh" "$1" "${2%/src/daemon/clusterd}" "$old" short

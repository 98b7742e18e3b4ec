#!/bin/bash
# Usage: one_file.sh CLUSTERD CLUSTERCTL FILE
# Runs one test_NAME.py or NAME.test.js of this directory, with the daemon in CLUSTERD_PROGRAM.
file=$3
if [[ $file = *.py ]]; then
	# shellcheck source=sdk_lib.sh
	. "$(dirname "$0")/sdk_lib.sh"
	CLUSTERCTL_PROGRAM=$CLUSTERCTL run_pytest "$tests/$file"
else
	# shellcheck source=typescript_lib.sh
	. "$(dirname "$0")/typescript_lib.sh"
	CLUSTERD_PROGRAM=$CLUSTERD CLUSTERCTL_PROGRAM=$CLUSTERCTL node --test "$file" || fail "node --test"
fi
ok "$file"
finish

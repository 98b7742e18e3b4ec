#!/bin/bash
# The step of the build that reads the table of requests must fail unless each request and field has a decision.
#   undecided_requests.sh CMAKE SOURCE_DIRECTORY
set -eu
cmake=$1 source=$2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

generate() { # SED_OF_PROTO SED_OF_TABLE
	cp "$source"/proto/*.proto "$work"
	sed -i "$1" "$work/wire.proto"
	sed "$2" "$source/src/wire/request_table.h" >"$work/table.h"
	(cd "$work" && "$cmake" -DINPUT=wire.proto -DTABLE=table.h -DOUTPUT=out.h -P "$source/proto/request_fields.cmake" 2>&1)
}

refuses() { # MESSAGE SED_OF_PROTO SED_OF_TABLE
	local output
	if output=$(generate "$2" "$3") || [[ $output != *"$1"* ]]; then
		echo "the build did not fail with \"$1\": $output"
		exit 1
	fi
}

generate '' ''
refuses 'a row for the request archive' 's/^    Cancel cancel = .*/&\n    Cancel archive = 9999;/' ''
refuses 'Cancel.successor holds' 's/^message Cancel {/&\n  string successor = 9999;/' ''
refuses 'Comparison.lease holds' 's/^message Comparison {/&\n  uint64 lease = 9999;/' ''
refuses 'Request.tenant holds' 's/^message Request {/&\n  string tenant = 9999;/' ''
refuses 'named patterns' '' 's/TEXT(pattern)/TEXT(patterns)/'
refuses 'named pattern' '' 's/TEXT(pattern)/TEXT(pattern) PLAIN(pattern)/'

#!/bin/bash
# Stored files travel in both directions between this build and a release, whichever of them leads.
#   mixed_files.sh RELEASE CLUSTERD CLUSTERCTL
release=$1 CLUSTERD=$2 CLUSTERCTL=$3
old=$("$(dirname "$0")/../../tools/released-build" "$release" clusterd)/src/daemon/clusterd || exit
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../cluster/lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$here/nodes.sh"

have() { # FILE NAME...
	local name hash
	hash=$(sha256sum <"$1" | cut -c 1-64)
	for name in "${@:2}"; do cmp -s "$1" "$work/$name/programs/$hash" || return 1; done
}
joins() { of "$1" status --wait >/dev/null || fail "$1 has not joined"; }

CLUSTERD=$old start a
joins a
head -c 2500K /dev/urandom >"$work/first"
of a kv put first "$(of a file put "$work/first")" >/dev/null || fail "cannot store a file"
start b --join "$(address_of a)"
joins b
have "$work/first" b || fail "a new server has not waited for the file of an old one"
CLUSTERD=$old start c --join "$(address_of a)"
CLUSTERD=$old start old-agent --role agent --join "$(address_of a)"
start new-agent --role agent --join "$(address_of a)"
for name in c old-agent new-agent; do joins $name; done
same "status --wait does not warn" "$({ joins b && joins old-agent; } 2>&1)" ""

for leader in a b; do
	[ "$(status_field a leader)" = $leader ] || of a leader transfer $leader >/dev/null || fail "$leader does not lead"
	for source in a b old-agent new-agent; do
		file=$work/$leader-$source
		head -c 2500K /dev/urandom >"$file"
		of $source kv put "$leader-$source" "$(of $source file put "$file")" >/dev/null || fail "cannot write at $source"
		have "$file" a b || have "$file" a c || have "$file" b c || fail "the file of $source is on no majority"
		patience=60 until_true "$leader has the file of $source copied to all servers" have "$file" a b c
	done
done
echo unreferenced >"$work/last"
of b file put "$work/last" >/dev/null || fail "cannot upload"
of b member leave b || fail "a new server cannot leave"
have "$work/last" a c || fail "a new server has not handed its upload to the old ones"
finish

#!/bin/bash
# Gives the same generated inputs to a release and to this build. Whatever the release accepts must have the same result here,
# unless corrections.py names the difference.
#   compare.sh RELEASE CLUSTERD CLUSTERCTL SEEDS [SUBJECT...]    SEEDS is N or FIRST-LAST, and compare.py lists the subjects
# NEW_RELEASE names a second release, whose programs and SDKs then stand in for those of this build.
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
release=$1 CLUSTERD=$(realpath "$2") CLUSTERCTL=$(realpath "$3") seeds=$4
directory=$(realpath "$(dirname "$0")")
for library in cluster/lib/node cluster/lib/nodes compat/compat_lib compat/functions_lib; do
	# shellcheck source=/dev/null
	. "$directory/../../$library.sh"
done

start_side() { # NAME CLUSTERD CLUSTERCTL
	CLUSTERD=$2 start "$1"
	CLUSTERCTL=$3 of "$1" status --wait >/dev/null || fail "the $1 node does not get ready"
	mkdir -p "$work/$1-side"
	ln -s "$3" "$work/$1-side/clusterctl"
	echo '{"type": "module"}' >"$work/$1-side/package.json"
	cp "$directory"/run_values.{py,js} "$work/$1-side"
}
start_release() { # NAME RELEASE
	local build sdks=$compat/released/$2/sdks.tar.xz
	build=$("$compat/../../tools/released-build" "$2" clusterd clusterctl) || exit
	start_side "$1" "$build/src/daemon/clusterd" "$build/tools/clusterctl/clusterctl"
	[ ! -f "$sdks" ] || tar -C "$work/$1-side" -x --no-same-owner -f "$sdks" || fail "cannot unpack the SDKs of $2"
}

start_release old "$release"
if [ -n "${NEW_RELEASE:-}" ]; then
	start_release new "$NEW_RELEASE"
else
	start_side new "$CLUSTERD" "$CLUSTERCTL"
	build_sdks "$compat/../.." "$work/new-side"
fi
"$python" -B "$directory/compare.py" "$work" "$release" "$seeds" "${@:5}" || exit
for name in old new; do stop_member $name || fail "the $name node did not stop cleanly"; done

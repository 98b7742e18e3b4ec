#!/bin/bash
# Shows that the rehearsal finds faults that were once in the product. It builds a copy of the tree with faults/NAME.patch,
# and expects the seed in faults/seeds to fail in the way that is stated there. Needs root.
#   prove.sh [--table FILE] [NAME[+NAME]...]...    default: each row of the table
# Faults that are joined by + share one run, with the seed of the first. IMAGES (build/servers) has debian.tar.
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tools/build_lib.sh"
table=tests/rehearsal/faults/seeds out=$PWD/build/rehearsal-faults images=${IMAGES:-build/servers}
[ "${1:-}" != --table ] || { table=$2 && shift 2; }
rows() { grep -v '^#' "$table"; }
row_of() { rows | grep "^$1 " || { echo "prove.sh: $table has no row $1" >&2 && exit 2; }; }

# One copy of the tree serves all proofs, so that each compiles only its own files.
build_patched() { # DIRECTORY NAME...
	local name tree=$out/tree wanted=$1/source
	rm -rf "$1" && mkdir -p "$wanted" "$tree"
	git ls-files -z --cached --others --exclude-standard | tar --null -T - -c | tar -x -C "$wanted"
	for name in "${@:2}"; do patch --quiet -p1 -d "$wanted" <"tests/rehearsal/faults/$name.patch"; done
	(
		flock 9
		python3 -c 'import filecmp, os, shutil, sys
def copy(source, target):
    if not os.path.exists(target) or not filecmp.cmp(source, target, shallow=False):
        shutil.copy(source, target)
shutil.copytree(*sys.argv[1:], copy_function=copy, dirs_exist_ok=True)' "$wanted" "$tree"
		cd "$tree" && mkdir -p build && build dev clusterd clusterctl
		cd build/dev && cp --parents src/daemon/clusterd tools/clusterctl/clusterctl "$1"
	) 9>"$out/lock"
}

prove() { # NAME[+NAME]...
	local name names seed episodes message row directory=$out/$1
	IFS=+ read -ra names <<<"$1"
	row=$(row_of "${names[0]}")
	read -r _ seed episodes _ <<<"$row"
	build_patched "$directory" "${names[@]}"
	REHEARSAL_SOURCE=$directory/source bash "$PWD/tests/rehearsal/rehearsal.sh" "$directory" "$images" --seed "$seed" \
		--episodes "$episodes" --keep "$directory/logs" >"$directory/output" 2>&1 || true
	rm -rf "${directory:?}"/{source,src,tools}
	for name in "${names[@]}"; do
		row=$(row_of "$name")
		read -r _ _ _ message <<<"$row"
		if [ -f "$directory/logs/verdict" ] && tr '\n' ' ' <"$directory/logs/verdict" | grep -qE "^FAILED: $message"; then
			echo "$name: seed $seed finds it: $(head -n 3 "$directory/logs/verdict")"
		else
			echo "$name: NOT FOUND by seed $seed; see $directory/output"
			status=1
		fi
	done
}

need_compose
quietly build/npm.log tools/npm-install
[ -n "${IMAGES:-}" ] || quietly build/debian.log tests/stack/build_debian.sh "$images"
CLUSTERD_BUILD_LAST=$(tools/released-build last)
export CLUSTERD_BUILD_LAST
status=0
# shellcheck disable=SC2046 # one word for each name
[ $# -gt 0 ] || set -- $(rows | cut -d ' ' -f 1)
for each in "$@"; do prove "$each"; done
exit $status

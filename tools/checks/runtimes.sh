#!/bin/bash
# The TypeScript worker on Node.js 18 and 24, Deno and Bun, which come from conda-forge.
. "$(dirname "$0")/../build_lib.sh"

export DENO_NO_UPDATE_CHECK=1 DO_NOT_TRACK=1 SEEDS=${SEEDS:-1-3}
runtimes=$PWD/build/runtimes

install() { # NAME PACKAGE
	[ ! -d "$runtimes/$1/bin" ] || return 0
	hash micromamba 2>/dev/null || { echo "this step needs micromamba to install $2" >&2 && exit 1; }
	quietly build/runtimes.log micromamba create -y -p "$runtimes/$1" -c conda-forge "$2"
}

run() { # TEST...
	for name in "$@"; do
		bash tests/sdk/one_file.sh "$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" \
			"$name.test.js"
	done
}

build dev clusterd clusterctl
for version in 18 24; do
	echo "Node.js $version"
	install "node$version" "nodejs=$version"
	PATH=$runtimes/node$version/bin:$PATH run runtimes generated_closures closures isolation
done
for command in "deno run -A" bun; do
	name=${command%% *}
	echo "$name"
	install "$name" "$name"
	WORKER_RUNTIME=$runtimes/$name/bin/$command run runtimes generated_closures
done

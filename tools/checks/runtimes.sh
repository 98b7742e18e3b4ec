#!/bin/bash
# The TypeScript SDK on Node.js 18 and 24 and Deno, which come from conda-forge, and on Bun from npm.
. "$(dirname "$0")/../build_lib.sh"

! once || SEEDS=${SEEDS:-${SEED:=1}-$SEED}
export DENO_NO_UPDATE_CHECK=1 DO_NOT_TRACK=1 SEEDS=${SEEDS:-${SEED:=1}-$((SEED + 2))}
runtimes=$PWD/build/runtimes

install() { # NAME PACKAGE
	[ ! -d "$runtimes/$1/bin" ] || return 0
	hash micromamba 2>/dev/null || skip_step "this step needs micromamba to install $2"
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
	PATH=$runtimes/node$version/bin:$PATH run runtimes connections generated_closures closures isolation bundle
done
echo Deno
install deno deno
WORKER_RUNTIME="$runtimes/deno/bin/deno run -A" run runtimes connections generated_closures

echo Bun
bun=$runtimes/bun/node_modules/.bin/bun
[ -x "$bun" ] || quietly build/runtimes.log npm install --prefix "$runtimes/bun" --no-audit --no-fund bun@1.5.0
WORKER_RUNTIME=$bun run runtimes connections generated_closures

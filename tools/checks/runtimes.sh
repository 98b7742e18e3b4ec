#!/bin/bash
# The TypeScript SDK on Deno, which comes from conda-forge, and on Bun from npm.
. "$(dirname "$0")/../build_lib.sh"

! once || SEEDS=${SEEDS:-${SEED:=1}-$SEED}
export DENO_NO_UPDATE_CHECK=1 DO_NOT_TRACK=1 SEEDS=${SEEDS:-${SEED:=1}-$((SEED + 2))}
runtimes=$PWD/build/runtimes

run() { # TEST...
	for name in "$@"; do
		bash tests/sdk/one_file.sh "$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" \
			"$name.test.js"
	done
}

build dev clusterd clusterctl
echo Deno
if [ ! -d "$runtimes/deno/bin" ]; then
	hash micromamba 2>/dev/null || skip_step "this step needs micromamba to install Deno"
	quietly build/runtimes.log micromamba create -y -p "$runtimes/deno" -c conda-forge deno
fi
WORKER_RUNTIME="$runtimes/deno/bin/deno run -A" run runtimes connections generated_closures

echo Bun
bun=$runtimes/bun/node_modules/.bin/bun
[ -x "$bun" ] || quietly build/runtimes.log npm install --prefix "$runtimes/bun" --no-audit --no-fund bun@1.5.0
WORKER_RUNTIME=$bun run runtimes connections generated_closures

#!/bin/bash
# Tests the TypeScript SDK as installed from its npm package, and runs its example.
# shellcheck source=sdk_lib.sh
. "$(dirname "$0")/sdk_lib.sh"
hash node npm 2>/dev/null || skip "run tools/bootstrap --node"
quietly "$root/tools/npm-install"
cd "${work:?}" || exit 1
export npm_config_cache=$work/npm npm_config_update_notifier=false npm_config_audit=false npm_config_offline=true

mkdir build app
cp -r "$root/sdk/typescript" build/
ln -s "$root/node_modules" build/
quietly npm pack ./build/typescript
cd app && echo '{"type": "module"}' >package.json || exit 1
quietly npm install ../clusterd-*.tgz
[ -f node_modules/clusterd/dist/index.d.ts ] || fail "the package has no type declarations"
ok "the package installs"

start_cluster
cp "$tests"/*.js "$tests"/*.flow .
node --test sdk.test.js || fail "node --test"

guide=$root/docs/guides/typescript.md
awk '/^```/ { file = sub(/.* file=/, "") ? $0 : ""; next } file != "" { print > file }' "$guide"
quietly "$root/node_modules/.bin/tsc" --strict --skipLibCheck --module nodenext --target es2022 --lib es2022 \
	--typeRoots "$root/node_modules/@types" --types node greeter.ts main.ts
quietly of a process register greet.flow
node greeter.js &
greeter=$!
has "the guide's programs print what it says" "$(cat "$guide")" "\`main.ts\` prints \`$(timeout 60 node main.js)\`"
kill $greeter && wait $greeter

run_example node mjs
finish

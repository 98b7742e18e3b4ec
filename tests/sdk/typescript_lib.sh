# shellcheck shell=bash
# Builds the TypeScript SDK's npm package, installs it outside the source tree, and changes to that project.
# shellcheck disable=SC2154 # variables of sdk_lib.sh
# shellcheck source=sdk_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/sdk_lib.sh"
hash node npm 2>/dev/null || skip "run tools/bootstrap --node"
quietly "$root/tools/npm-install"
cd "${work:?}" || exit 1
export npm_config_cache=$work/npm npm_config_update_notifier=false npm_config_audit=false npm_config_offline=true

mkdir build
cp -r "$root/sdk/typescript" build/
rm -rf build/typescript/dist
cp "$root/package-lock.json" build/
digest=$(find build -type f -print0 | sort -z | xargs -0 sha256sum | sha256sum)
ln -s "$root/node_modules" build/

# Compiling and installing take longer than most tests, so they share the result for as long as the sources are the same.
packed=$root/build/npm-package
mkdir -p "$packed"
{
	flock 9
	if [ "$(cat "$packed/digest" 2>/dev/null)" != "$digest" ] || [ ! -d "$packed/app" ]; then
		rm -rf "${packed:?}"/{digest,*.tgz,app}
		quietly npm pack --pack-destination "$packed" ./build/typescript
		mkdir "$packed/app" && echo '{"type": "module"}' >"$packed/app/package.json"
		quietly env -C "$packed/app" npm install ../"$(basename "$packed"/clusterd-*.tgz)"
		echo "$digest" >"$packed/digest"
	fi
	cp -a "$packed"/{clusterd-*.tgz,app} .
} 9>"$packed/lock"
cd app || exit 1
[ -f node_modules/clusterd/dist/index.d.ts ] || fail "the package has no type declarations"
ok "the package installs"
ln -s "$root"/node_modules/{@opentelemetry,esbuild,express,playwright-core,zod} node_modules/
cp "$tests"/*.js "$tests"/*.flow "$tests"/typescript_types.ts .

# Writes the blocks of the guide that name a file to the current directory.
guide=$root/docs/guides/typescript.md
extract_guide() { awk '/^```/ { file = sub(/.* file=/, "") ? $0 : ""; next } file != "" { print > file }' "$guide"; }

compile() {
	quietly node --no-opt "$root/node_modules/.bin/tsc" --strict --skipLibCheck --module nodenext --target es2022 --lib es2022 \
		--typeRoots "$root/node_modules/@types" --types node "$@"
}

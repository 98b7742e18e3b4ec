# shellcheck shell=bash
# Builds the TypeScript SDK's npm package, installs it outside the source tree, and changes to that project.
# shellcheck disable=SC2154 # variables of sdk_lib.sh
# shellcheck source=sdk_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/sdk_lib.sh"
hash node npm 2>/dev/null || skip "run tools/bootstrap --node"
cd "${work:?}" || exit 1
export npm_config_cache=$work/npm npm_config_update_notifier=false npm_config_audit=false npm_config_offline=true
quietly "$root/tests/sdk/npm_package" .
cd app || exit 1
[ -f node_modules/clusterd/dist/index.d.ts ] || fail "the package has no type declarations"
ok "the package installs"
ln -s "$root"/node_modules/{@opentelemetry,esbuild,express,playwright-core,zod} node_modules/
cp "$tests"/*.js "$tests"/*.flow "$tests"/typescript_types.ts .

# Writes the blocks of the guide that name a file to the current directory.
guide=$work/guide.md
cat "$root"/docs/guides/{code,testing,applications}.md "$root/docs/reference/workers.md" >"$guide"
extract_guide() { awk '/^```/ { file = sub(/.* file=/, "") ? $0 : ""; next } file != "" { print > file }' "$guide"; }

compile() { # OPTION... FILE...; the variable tsc may name another compiler
	quietly "$root/node_modules/.bin/${tsc:-tsc}" --strict --skipLibCheck --module nodenext --target es2025 --lib es2025 \
		--typeRoots "$root/node_modules/@types" --types node "$@"
}

#!/bin/bash
# Uploads the files of a release as release.yml does, but to registries of its own. Each installer then gets the packages from
# there, and runs the manual's first function outside the checkout. tools/checks/registries.sh runs this in new namespaces.
#   registries.sh DIST TOOLS
set -euo pipefail
dist=$1 tools=$2
root=$(cd "$(dirname "$0")/../.." && pwd)
version=$(sed -n 's/^project(clusterd VERSION \([0-9.]*\) .*/\1/p' "$root/CMakeLists.txt")
[ $$ = 1 ] || { echo "this must run in namespaces of its own" >&2 && exit 1; }
ip link set lo up
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# No setting of this machine applies.
PATH=$tools/bin:$tools/node_modules/.bin:$(dirname "$(command -v node)"):/usr/bin:/bin
for name in $(compgen -e); do [ "$name" = PATH ] || unset "$name"; done
export HOME=$work PIP_CONFIG_FILE=/dev/null PIP_DISABLE_PIP_VERSION_CHECK=1 UV_NO_CONFIG=1 UV_PYTHON_DOWNLOADS=never
export PIP_INDEX_URL=http://127.0.0.1:8080/simple UV_DEFAULT_INDEX=http://127.0.0.1:8080/simple
printf '%s\n' registry=http://127.0.0.1:4873/ //127.0.0.1:4873/:_authToken=none update-notifier=false audit=false >.npmrc

fail() { echo "FAILED: $*" >&2 && exit 1; }
quietly() { "$@" >"$work/log" 2>&1 || fail "$*: $(cat "$work/log")"; }
await() {
	local deadline=$((SECONDS + 120 * ${CLUSTERD_TEST_SLOWNESS:-1}))
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $deadline ] || fail "this never succeeds: $* $(cat ./*.log)"
		sleep 0.3
	done
}
has_workflow() { clusterctl process list | grep -qw Order; }

# Runs in a new directory, in which INSTALL... puts the programs into PROGRAMS.
first_function() ( # NAME PROGRAMS LANGUAGE INSTALL...
	mkdir "$1" && cd "$1"
	quietly "${@:4}"
	PATH=$PWD/$2:$PATH
	if [ "$3" = python ]; then
		page=README.md worker=(python3 shop.py) input=(tea 2)
	else
		page=docs/operations/install.md worker=(node shop.mjs) input=('{"item": "tea", "count": 2}')
	fi
	sed -n "/^\`\`\`.* file=${worker[1]}\$/,/^\`\`\`\$/p" "$root/$page" | sed '1d;$d' >"${worker[1]}"
	clusterctl dev -- "${worker[@]}" >dev.log 2>&1 &
	await has_workflow
	[ "$(clusterctl --timeout 60s workflow start Order "${input[@]}" --wait)" = '"shipped 2 tea"' ] || fail "$1: $(cat dev.log)"
	kill $! && wait $!
	echo "ok - the first function runs ($1)"
)

# --- PyPI
quietly twine check --strict "$dist"/*.whl
for wheel in "$dist"/clusterd_server-*.whl; do
	quietly auditwheel show "$wheel"
	tr '\n' ' ' <log | grep -E 'following platform +tag: +"manylinux_2_(5|12|17)_' >/dev/null || fail "$wheel: $(cat log)"
done
echo "ok - twine and auditwheel accept the wheels"
cp -r "$tools/index" index
pypi-server run --host 127.0.0.1 --port 8080 --disable-fallback --authenticate . --passwords . index >pypi.log 2>&1 &
await curl -sf "$PIP_INDEX_URL/"
quietly twine upload --repository-url http://127.0.0.1:8080 --username none --password none "$dist"/*.whl

with_pip() { python3 -m venv .venv && .venv/bin/pip install "$@"; }
with_uv() { uv venv --python python3 && uv pip install "$@"; }
first_function pip .venv/bin python with_pip 'clusterd[server]'
first_function uv .venv/bin python with_uv 'clusterd[server]'
git config --global safe.directory '*'
first_function pip-git .venv/bin python with_pip "git+file://$root" clusterd-server
first_function uv-git .venv/bin python with_uv "git+file://$root@$(git -C "$root" rev-parse HEAD)" clusterd-server

# --- npm
cat >verdaccio.yaml <<'END'
storage: storage
listen: 127.0.0.1:4873
max_body_size: 100mb
web: {enable: false}
packages: {"**": {access: $all, publish: $all}}
END
verdaccio --config verdaccio.yaml >npm.log 2>&1 &
await curl -sf http://127.0.0.1:4873/-/ping
quietly "$root/tools/publish-npm" "$dist" "$version"
quietly "$root/tools/publish-npm" "$dist" "$version"
[ "$(grep -c 'is already published' log)" = "$(find "$dist" -name "*-$version.tgz" | wc -l)" ] || fail "a package is missing: $(cat log)"
while read -r name _; do
	[[ $(npm view "$name" repository.url) == git+https://*.git ]] || fail "$name names no repository"
done <log
echo "ok - the npm packages are published once, and name their repository"

with_node() { echo '{}' >package.json && "$@"; }
first_function npm node_modules/.bin node with_node npm install clusterd clusterd-server
first_function pnpm node_modules/.bin node with_node pnpm add clusterd clusterd-server

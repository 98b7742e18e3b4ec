#!/bin/bash
# Runs the checks of rebuilds_lib.sh with podman.
#   compose_rebuild.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that they call
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/compose_lib.sh"
# shellcheck source=/dev/null
. "$compose_here/rebuilds_lib.sh"
command -v docker-compose >/dev/null || skip "docker-compose is not installed"
begin_cluster a
confine_podman
trap 'release_podman; cleanup_namespaces' EXIT
make_busybox_layer
base=localhost/box

new_base() {
	echo "$RANDOM" >>"$work/jobs/base/etc/release"
	make_image "$work/box.tar" '{"Env": ["PATH=/bin"]}' "$work/jobs/base"
	skopeo --tmpdir "$work" copy --quiet "oci-archive:$work/box.tar" containers-storage:$base || fail "cannot load the base"
}
forget_builds() {
	podman rmi --all --force >/dev/null
	skopeo --tmpdir "$work" copy --quiet "oci-archive:$work/box.tar" containers-storage:$base || fail "cannot load the base"
}
compose() { clusterctl --timeout $((2 * slowness))m compose "$@" >"$work/said" 2>&1 </dev/null || fail "$* has failed: $(cat "$work/said")"; }
up() { compose up --wait --builder podman "$@"; }
stamp() { clusterctl compose exec web cat /stamp </dev/null; }

# The build fails unless the secret has the value that only .env gives it.
check_build_secret() (
	mkdir "$work/keyed" && cd "$work/keyed" || exit 1
	echo BUILD_KEY=sesame >.env
	printf 'FROM %s\nRUN --mount=type=secret,id=key grep -x sesame /run/secrets/key\n' $base >Dockerfile
	echo '{services: {web: {build: {context: ., secrets: [key]}}}, secrets: {key: {environment: BUILD_KEY}}}' >compose.yaml
	compose build --builder podman
)

new_base
check_build_secret || exit 1
ok "a build secret is read from .env"
check_rebuilds
stored() { clusterctl sql "SELECT key, version FROM kv UNION ALL SELECT hash, 0 FROM file_upload"; }
before=$(stored)
has "a dry run names a new image" "$(clusterctl compose up --dry-run --builder podman 2>/dev/null)" "web: its build gives a new image"
same "and neither uploads nor records it" "$(comm -13 <(sort <<<"$before") <(stored | sort))" ""
finish

#!/bin/bash
# Runs the README's section on Compose, on one node, with the nginx of build_images.sh. Pebble stands for Let's Encrypt.
#   readme.sh CLUSTERD CLUSTERCTL IMAGES
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2 images=$(realpath "$3")
source=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=/dev/null
. "$source/tests/cluster/compose/compose_lib.sh"
# shellcheck source=/dev/null
. "$source/tests/cluster/ingress/ingress_lib.sh"
begin_cluster a
start_pebble 600
push "$images/nginx.tar" library/nginx:latest

cat >"$work/page.md" <<END
<!-- starts in an empty directory -->
<!-- run: export CLUSTERD_DATA_DIR=$work/a -->
END
# The section's blocks, in the notation of run_docs.sh.
awk -v authority="${acme[*]:2}" '
	/^## / { wanted = $0 == "## Deploy a Compose application" }
	!wanted { next }
	/^```yaml/ { kind = "file"; print "```yaml file=compose.yaml"; next }
	/^```sh/ { kind = "commands"; print "```console"; next }
	/^```/ { kind = ""; print; next }
	kind == "file" { print }
	kind == "commands" { print "$ " $0 (/ingress enable/ ? " " authority : "") }' "$source/README.md" >>"$work/page.md"
bash "$source/tests/docs/run_docs.sh" "$work/page.md" "$source" "$(dirname "$CLUSTERCTL")" || fail "the commands do not work"

until_true "the site is served over HTTPS" get -fo /dev/null https://shop.example.com/
same "by three replicas" "$(value_of a "SELECT count(DISTINCT allocation) AS n FROM endpoint WHERE job GLOB '*_web'")" 3
finish

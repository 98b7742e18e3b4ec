#!/bin/bash
# Unpacks the container image and starts it as an engine would, with the options that the manual gives for macOS and Windows. The
# README's worker runs outside. It needs root, and a network namespace of its own.
#   image.sh IMAGE
. "$(dirname "$0")/../cluster/lib/node.sh"
root=$(dirname "$0")/../..

skopeo --insecure-policy copy -q "docker-archive:$1" "dir:$work/as-docker" || fail "it is not a Docker archive"
skopeo --insecure-policy copy -q "oci-archive:$1" "oci:$work/layout:image" || fail "it is not an OCI archive"
umoci unpack --image "$work/layout:image" "$work/bundle" || fail "it cannot be unpacked"
options=$(sed -n 's/^docker run .* clusterd \(--.*\)/\1/p' "$root/docs/operations/install.md")
# shellcheck disable=SC2086 # a list of options
python3 - "$work/bundle/config.json" $options <<'END'
import json, sys
config = json.load(open(sys.argv[1]))
config["process"]["args"] += sys.argv[2:]
config["process"]["terminal"] = False
config["linux"]["namespaces"] = [one for one in config["linux"]["namespaces"] if one["type"] != "network"]
for mount in config["mounts"]:
    if mount["destination"] == "/var/lib/clusterd":  # an engine gives a volume the owner that the image has
        mount["options"] += ["uid=9189", "gid=9189", "mode=700"]
json.dump(config, open(sys.argv[1], "w"))
END
container() { runc --root "$work/runc" "$@"; }
name=clusterd-test-$$
trap 'container delete --force "$name"; cleanup' EXIT
container run --bundle "$work/bundle" "$name" >"$work/node.log" 2>&1 </dev/null &
ctl() { container exec "$name" clusterctl --timeout 60s "$@" </dev/null; }
ready() { ctl status --wait >/dev/null 2>&1; }
until_true "the node starts as the image's user" ready

awk '/^```/ { inside = /file=shop.py/; next } inside' "$root/README.md" >"$work/shop.py"
CLUSTERD_URL=http://127.0.0.1:9180 CLUSTERD_TOKEN=$(ctl token create laptop --role write) PYTHONPATH=$root/sdk/python \
	python3 -B "$work/shop.py" >"$work/worker.log" 2>&1 &
registered() { ctl process list | grep -qw Order; }
until_true "a worker outside the container connects" registered
same "it runs the workflow" "$(ctl workflow start Order tea 2 --wait 2>/dev/null)" '"shipped 2 tea"'
awk '/^```/ { inside = /file=hello.flow/; next } inside' "$root/README.md" >"$work/bundle/rootfs/tmp/hello.flow"
same "a step runs in the container" "$(ctl run /tmp/hello.flow '["Ada"]' 2>/dev/null)" '["hello, Ada"]'
has "volumes have GNU tar" "$(container exec "$name" tar --version </dev/null)" "GNU tar"
[ -s "$work/bundle/rootfs/usr/share/zoneinfo/Europe/Berlin" ] || fail "cron schedules have no time zones"
finish

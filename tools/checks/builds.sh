#!/bin/bash
# Builds what several steps share: this tree, its Debian package, every earlier release, and the images. Needs root.
. "$(dirname "$0")/../build_lib.sh"

[ "$(id -u)" = 0 ] || skip_step "this step needs root, for debootstrap"
tools/bootstrap --test --browser --python --node --proxy --metrics --deb
need_compose
# The images mostly wait for downloads.
quietly build/debian.log tests/stack/build_debian.sh build/servers &&
	quietly build/servers.log tests/servers/build_images.sh build/servers &
images=$!
trap wait EXIT

build dev clusterd clusterctl libclusterd extension_store extension_kafka kafka_mock kafka_lag
for directory in tests/compat/released/0.*; do tools/released-build "${directory##*/}"; done
quietly build/packages.log tools/release deb
wait $images

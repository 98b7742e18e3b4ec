#!/bin/bash
# An unprivileged installation into a prefix, and the package on a minimal Debian 12. Needs root and the network.
# CLUSTERD_MINIMAL_ROOT names an existing result of `debootstrap --variant=minbase bookworm`, which is copied, not changed.
. "$(dirname "$0")/../build_lib.sh"

[ "$(id -u)" -eq 0 ] || { echo "this step needs root, for debootstrap and chroot" >&2 && exit 1; }
work=$(mktemp -d /var/tmp/clusterd-install.XXXXXX)
trap 'rm -rf --one-file-system "$work"' EXIT
chmod 755 "$work"
home=$work/home
mkdir -p "$home/source"
tar -c --exclude=./build --exclude='./build-*' --exclude=./.git . | tar -x -C "$home/source"
chown -R nobody: "$home"
unprivileged() {
	setpriv --reuid nobody --regid nogroup --clear-groups env -i -C "$home/source" HOME="$home" PATH=/usr/bin:/bin "$@"
}

echo "Building and installing as the user nobody"
quietly build/install.log unprivileged cmake --preset release -DCLUSTERD_TESTS=OFF
quietly build/install.log unprivileged cmake --build --preset release -j "$jobs" --target package
quietly build/install.log unprivileged cmake --install build/release --prefix "$home/.local"
mv "$home"/source/build/release/clusterd_*.deb "$work/clusterd.deb"
rm -r "$home/source/build"
unprivileged bash tests/install/readme_workflow.sh "$home/.local/bin"

echo "Installing the package on a minimal Debian 12"
system=$work/system
if [ -n "${CLUSTERD_MINIMAL_ROOT:-}" ]; then
	cp -a "$CLUSTERD_MINIMAL_ROOT/." "$system"
else
	quietly build/install.log debootstrap --variant=minbase bookworm "$system"
fi
mkdir "$system/disposable"
cp -r --parents README.md tests/{install,docs,cluster/lib/node.sh} "$system/disposable"
cp "$work/clusterd.deb" "$system/disposable"
cp /etc/hosts /etc/resolv.conf "$system/etc"
# The mount of /proc and all processes end with these namespaces.
unshare --mount --pid --fork --root "$system" --mount-proc env -i PATH=/usr/sbin:/usr/bin \
	bash /disposable/tests/install/minimal_system.sh /disposable/clusterd.deb

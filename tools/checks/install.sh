#!/bin/bash
# From source on a bare Debian 12: tools/demo, an installation without privileges, the devcontainer. Needs root and the network.
. "$(dirname "$0")/../build_lib.sh"
. tests/install/roots_lib.sh

[ "$(id -u)" -eq 0 ] || skip_step "this step needs root, for debootstrap and chroot"
work=$(mktemp -d /var/tmp/clusterd-install.XXXXXX)
trap 'rm -rf --one-file-system "$work"' EXIT
system=$work/system
quietly build/install.log prepare_root bookworm
copy_root bookworm "$system"
mkdir -p "$system/home/user/source"
git ls-files -z | tar -c --null -T - | tar -x -C "$system/home/user/source"
chown -R 1000:1000 "$system/home/user"

as_root() { in_root "$system" env -C /home/user/source CC=clang-22 "$@"; }
as_user() { as_root setpriv --reuid 1000 --regid 1000 --clear-groups env HOME=/home/user CLUSTERD_HTTP=off "$@"; }
services() { find "$system"/etc/{init.d,systemd/system} ! -type d | sort; }

echo "Installing the compiler, Python and CMake"
quietly build/install.log install_python "$system"
sed -n 's|/debian \([a-z]*\) main|/debian-security \1-security main|p' "$system/etc/apt/sources.list" \
	>"$system/etc/apt/sources.list.d/security.list" # Debian 12 has Clang 22 only there.
quietly build/install.log as_root sh -ec 'apt-get update && apt-get install -y --no-install-recommends clang-22'
micromamba create -qy --always-copy -p "$system/usr/local/lib/cmake" --relocate-prefix /usr/local/lib/cmake -c conda-forge cmake=4.4
ln -s /usr/local/lib/cmake/bin/{cmake,cpack,ctest} "$system/usr/local/bin"

echo "Installing the build's packages"
before=$(services)
quietly build/install.log as_root tools/bootstrap --demo
diff <(echo "$before") <(services) || { echo "tools/bootstrap has set up a service" >&2 && exit 1; }

echo "Running tools/demo and the manual's installation as an ordinary user"
quietly build/install.log as_user tools/demo
lines=$(sed -n '/^## From source/,/^## As a/p' docs/operations/install.md | awk '/^```/ { inside = !inside; next } inside')
quietly build/install.log as_user sh -ec "$lines"
as_user bash tests/install/readme_workflow.sh /home/user/.local/bin

echo "Setting up the devcontainer"
command=$(python3 -c 'import json; print(json.load(open(".devcontainer/devcontainer.json"))["postCreateCommand"])')
quietly build/install.log as_root sh -ec "$command"
as_user bash tests/install/readme_workflow.sh /opt/clusterd/bin
as_user /opt/clusterd/bin/python3 -c 'import clusterd'

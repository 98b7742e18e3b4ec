#!/bin/bash
# Makes a Debian package from the programs of an existing build, and the service files and maintainer scripts of its source.
# It lacks the library, the extensions and the manual, which the tests of the service do not need.
#   make_package.sh BUILD_DIRECTORY FILE
set -euo pipefail
build=$1
packaging=$(sed -n 's/^CMAKE_HOME_DIRECTORY:INTERNAL=//p' "$build/CMakeCache.txt")/packaging
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
umask 022
chmod 755 "$tree"
install -Ds -t "$tree/usr/bin" "$build/src/daemon/clusterd" "$build/tools/clusterctl/clusterctl"
install -Dm 644 -t "$tree/usr/lib/systemd/system" "$packaging/clusterd.service"
install -Dm 644 -t "$tree/usr/share/clusterd" "$packaging/root.conf"
install -Dm 644 -t "$tree/etc/clusterd" "$packaging/clusterd.conf"
install -Dm 644 "$packaging/clusterd.sysusers" "$tree/usr/lib/sysusers.d/clusterd.conf"
install -D -t "$tree/DEBIAN" "$packaging"/{postinst,prerm,postrm}
install -m 644 -t "$tree/DEBIAN" "$packaging/conffiles"
mkdir "$tree/debian" && touch "$tree/debian/control"
libraries=$(cd "$tree" && dpkg-shlibdeps -O usr/bin/* 2>/dev/null)
rm -r "$tree/debian"
cat >"$tree/DEBIAN/control" <<END
Package: clusterd
Version: $("$tree/usr/bin/clusterd" --version | cut -d' ' -f2)
Architecture: $(dpkg --print-architecture)
Maintainer: clusterd <clusterd@localhost>
Depends: passwd, ${libraries#*=}
Description: cluster runtime, packaged for a test
END
dpkg-deb --root-owner-group -Znone --build "$tree" "$2" >/dev/null

#!/bin/bash
# Builds DIRECTORY/debian.tar, which stands for debian:13-slim and python:3.15-slim where there is no registry and no network.
# It has already run the apt-get and pip lines of the Dockerfiles in examples/, so that they have nothing left to do in a test.
# It needs root and micromamba, and does nothing unless those lines have changed.
#   build_debian.sh DIRECTORY
set -euo pipefail
source=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=/dev/null
. "$source/tests/install/roots_lib.sh"
mkdir -p "$1"
out=$(realpath "$1")
lines=$(sed -n 's/^RUN \(apt-get .*\)/(\1)/p' "$source/examples/postgres/Dockerfile")
pip_line=$(sed -n 's/^RUN \(pip .*\)/\1/p' "$source/examples/stack/app/Dockerfile")
[ ! -f "$out/debian.tar" ] || [ "$(cat "$out/debian.lines")" != "$lines$pip_line" ] || exit 0

root=$out/debian.root
rm -rf --one-file-system "$root"
trap 'rm -rf --one-file-system "$root"' EXIT
prepare_root trixie
copy_root trixie "$root"
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"
echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/unsafe-io"
in_root "$root" sh -ec "$lines"
install_python "$root"
sh -ec "\"\$0\" -m $pip_line" "$root/usr/local/lib/conda/bin/python3" # outside the root, with this machine's settings of pip

# Each node unpacks the image, so it loses what is large and unused, such as the compiler for queries.
: >"$root/etc/apt/sources.list"
rm -rf "${root:?}"/{dev/*,var/cache/apt/*,var/lib/apt/lists/*,var/log/*,usr/share/{doc,i18n,info,locale,man,perl}} \
	"$root"/usr/lib/*/{libLLVM*,libz3*,libperl*,perl,gconv} "$root"/usr/lib/postgresql/*/lib/{bitcode,llvmjit*}
python3 "$source/tests/cluster/images/make_image.py" "$out/debian.tar" '{"Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin"]}' "owned:$root"
echo "$lines$pip_line" >"$out/debian.lines"

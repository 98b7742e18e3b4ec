#!/bin/bash
# What tools/bootstrap asks of apt on a machine that has nothing. A stand-in records the requests, so nothing is installed.
. "$(dirname "$0")/../cluster/lib/node.sh"

mkdir "$work"/{bin,tools}
cp "$(dirname "$0")/../../tools/bootstrap" "$work/tools"
program() { printf '#!/bin/sh\n%s\n' "$2" | install /dev/stdin "$work/$1"; }
for name in bin/dpkg-query bin/dpkg-deb bin/apt-cache tools/{npm,python}-install; do program "$name" :; done
program bin/sudo 'exec "$@"'
program bin/apt-get "echo \"\$*\" >>'$work/requests'; echo progress; [ \"\$2\" != download ] || touch \"\$3_1.deb\""
installed_by() { # OPTION...
	: >"$work/requests"
	PATH=$work/bin:$PATH "$work/tools/bootstrap" "$@" >"$work/bootstrap.log" 2>&1 || echo "bootstrap failed"
	sed -n 's/.* install -y //p' "$work/requests" | tr ' ' '\n'
}

same "a build gets its libraries, and no package of the tests" \
	"$(installed_by | grep -xE 'libevent-dev|libcmocka-dev|vim|skopeo|python3')" libevent-dev
has "apt's progress is shown" "$(cat "$work/bootstrap.log")" progress
has "--test adds them" "$(installed_by --test)" libcmocka-dev
mapfile -t options < <("$work/tools/bootstrap" --help | grep -oE ' --[a-z-]+' | tr -d ' ')
all=$(installed_by "${options[@]}")
has "all options work together" "$all" debootstrap
same "and install no server" "$(grep -xE 'docker-registry|haproxy|nginx|prometheus' <<<"$all")" ""
has "a server is unpacked instead" "$(cat "$work/requests")" "download prometheus"
finish

#!/bin/bash
# CMake refuses a library that is too old, and names the version that is needed.
#   old_libraries.sh CMAKE
. "$(dirname "$0")/../cluster/lib/node.sh"

for old in sqlite3:3.37.2 libxxhash:0.7.3 libcrypto:1.1.1; do
	name=${old%:*}
	mkdir "$work/$name"
	printf 'Name: %s\nDescription: old\nVersion: %s\n' "$name" "${old#*:}" >"$work/$name/$name.pc"
	said=$(PKG_CONFIG_PATH=$work/$name "$1" -S "$(dirname "$0")/../.." -B "$work/$name/build" -G Ninja -DCLUSTERD_TESTS=OFF 2>&1) &&
		fail "$old is accepted"
	has "$old is refused" "$said" "$name >= "
done
finish

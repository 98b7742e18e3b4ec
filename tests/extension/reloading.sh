#!/bin/bash
# An extension whose file was replaced runs its new code, or its load asks for a restart.
# shellcheck disable=SC2154 # variables of the sourced files
. "$(dirname "$0")/probe_lib.sh"

export CLUSTERD_EXTENSION_DIR=$work/lib
put() { install -D "$libraries/$2.so" "$work/lib/$1.so"; } # NAME LIBRARY
run_once() { ctl extension load "$1" 2>&1 && ctl extension unload "$1"; }
start_node

for name in removable resident; do
	put $name ${name}_1
	has "the $name library loads" "$(run_once $name)" "release 1 runs"
	has "and loads again" "$(run_once $name)" "release 1 runs"
	put $name ${name}_2
done
has "a removable library runs its new code" "$(run_once removable)" "release 2 runs"
refused "a resident one asks for a restart" 1 "restart the node" run_once resident
put resident resident_1
has "a new copy of its old file loads" "$(run_once resident)" "release 1 runs"

put failed resident_1
refused "a start fails" 1 "asked to fail" ctl extension load failed fail=yes
put failed resident_2
refused "which also leaves the code in memory" 1 "restart the node" run_once failed

put resident resident_2
stop_node
start_node
has "after a restart, the new code runs" "$(run_once resident)" "release 2 runs"
for release in 2 1; do
	cp "$libraries/resident_$release.so" "$work/lib/resident.so"
	refused "a file that was overwritten in place with release $release is not run" 1 "restart the node" run_once resident
done
finish

# Source this to find the servers that tools/bootstrap unpacks into build/ instead of installing them.
# shellcheck shell=bash
for unpacked in "$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"/build/{caddy,docker-registry,haproxy,nginx,pebble,prometheus}/usr/{bin,sbin}; do
	[ ! -d "$unpacked" ] || PATH=$PATH:$unpacked
done

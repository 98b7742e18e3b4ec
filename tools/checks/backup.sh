#!/bin/bash
# Backs up PostgreSQL on three nodes to rclone's S3 server, both from conda-forge, injects faults, and restores. Then it runs
# the manual's recipes for databases, with this machine's restic and with that of conda-forge. Needs root.
. "$(dirname "$0")/../build_lib.sh"

build dev clusterd clusterctl
hash micromamba 2>/dev/null || skip_step "this step needs micromamba, to install rclone and PostgreSQL"
servers=$(mktemp -d) # not in the source tree, which the database's user may be unable to read
trap 'rm -rf "$servers"' EXIT
chmod 755 "$servers"
quietly build/backup.log micromamba create -y -p "$servers/env" -c conda-forge rclone postgresql
once || quietly build/backup.log micromamba create -y -p "$servers/restic" -c conda-forge restic
tools/sysroot "$servers/mariadb" "$(dpkg --print-architecture)" mariadb-server mariadb-backup mariadb-client
unshare --mount tests/own_network bash "$PWD/tests/servers/backup.sh" "$PWD/build/dev/src/daemon/clusterd" \
	"$PWD/build/dev/tools/clusterctl/clusterctl" "$servers/env/bin"
for path in "$PATH" "$servers/restic/bin:$PATH"; do
	PATH=$path tests/own_network bash "$PWD/tests/servers/backup_recipes.sh" "$PWD/build/dev/src/daemon/clusterd" \
		"$PWD/build/dev/tools/clusterctl/clusterctl" "$servers/env/bin" "$servers/mariadb"
	! once || break
done

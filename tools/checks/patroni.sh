#!/bin/bash
# Tests examples/postgres with Patroni 4.0 and 4.1 and without each patch, and imports and upgrades databases. Needs root.
. "$(dirname "$0")/../build_lib.sh"

build dev clusterd clusterctl
need_compose
quietly build/debian.log tests/stack/build_debian.sh build/servers
quietly build/debian.log tests/stack/build_variant.sh build/servers/pgvector 's/ postgresql-17 /&postgresql-17-pgvector /'
[ -d build/servers/18 ] || # Debian 13 has only version 17.
	quietly build/patroni.log micromamba create -y -p "$PWD/build/servers/18" --relocate-prefix /opt/18 -c conda-forge postgresql=18
[ -d build/patroni-4.1 ] || quietly build/patroni.log python3 -m pip install --no-deps --target build/patroni-4.1 patroni==4.1.6

arguments=("$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" "$PWD/build/servers")
bash tests/patroni/replicas.sh "${arguments[@]}"
once || PATRONI=$PWD/build/patroni-4.1 bash tests/patroni/replicas.sh "${arguments[@]}"
once || bash tests/patroni/patches.sh "${arguments[@]}"
bash "$PWD/tests/stack/database_changes.sh" "${arguments[@]}"

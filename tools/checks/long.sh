#!/bin/bash
# The tests in tests/long.txt, which repeat those of CI with more seeds, faults or nodes.
. "$(dirname "$0")/../build_lib.sh"

tools/bootstrap --test --browser --python --proxy --mpi # without these, the tests of the SDKs, the web UI and MPI skip
! hash micromamba 2>/dev/null || need_compose # for cluster/compose_rebuild
selection=(-L long)
if once; then # the tests of stored data and of other programs, and 20 seeds of the simulator
	data='store/.*|unit/catalog_faults|chaos/three|problems/damage|cluster/(crash|lost_files.*|forked_servers.*|(frozen|hung)_disk)'
	programs='cluster/(compose_rebuild|container_settings_.*|image_(logins|faults)|ingress_nodes)|sdk/balancers_long'
	selection+=(-R "^($data|$programs|sim/cluster_1?[0-9])\$")
fi
build_selected dev "${selection[@]}"
ctest --preset dev "${selection[@]}" -j "$jobs"

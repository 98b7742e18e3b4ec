#!/bin/bash
# Every wrapper of the simulator is called. The linker redirects only calls between object files, so a wrapper loses its effect when
# the last call moves into the file of the wrapped function. The simulator is linked with --gc-sections, which then drops the wrapper.
#   test_wrappers.sh CLUSTERD_SIM SOURCE...
set -euo pipefail
written=$(grep -ohE '\b__wrap_\w+' "${@:2}" | sort -u)
linked=$(nm --defined-only "$1" | grep -oE '\b__wrap_\w+' | sort -u)
unused=$(comm -23 <(echo "$written") <(echo "$linked"))
for name in $unused; do
	echo "FAILED: $name is never called: no other file calls ${name#__wrap_}, or CMakeLists.txt does not wrap it"
done
[ -z "$unused" ] && echo "$(wc -l <<<"$written") wrappers are called"

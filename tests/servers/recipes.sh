#!/bin/bash
# Runs the recipes for `prepare` from the manual. It needs uv, micromamba and their registries; see tools/check environments.
#   recipes.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # The backticks are literal, and the sourced file shares these variables.
CLUSTERD=$1 CLUSTERCTL=$2
guide=$(realpath "$(dirname "$0")/../../docs/reference/process-settings.md")
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/lib/node.sh"

start_node
cd "$work" || exit 1
sed -n '/^```text file=recipes.flow$/,/^```$/{/^```/!p}' "$guide" >recipes.flow
echo humanize >requirements.txt
printf '%s\n' 'channels: [conda-forge, nodefaults]' 'dependencies: [python, humanize]' >environment.yml
cat >step.py <<'END'
import json, os, humanize
print(json.dumps(humanize.__file__.startswith(os.environ["CLUSTERD_PREPARED"]) and humanize.intcomma(1000)))
END
# A step inherits none of the settings by which this machine reaches the registries.
settings=$(python3 -c 'import json, os, re
print(json.dumps({k: v for k, v in os.environ.items() if re.match("(?i)pip_|uv_|ssl_cert|(https?|no)_proxy", k)}))')
for recipe in Venv Uv Conda; do
	echo "workflow With$recipe(script: File) -> [Json] { each _ in [1, 2, 3] { $recipe(script) with { env = $settings } } }"
done >>recipes.flow
ctl process register recipes.flow >/dev/null || fail "the recipes are refused"
for recipe in Venv Uv Conda; do
	same "$recipe installs the package" "$(ctl --timeout 10m workflow start --wait "With$recipe" step.py 2>&1)" \
		'["1,000","1,000","1,000"]'
done
finish

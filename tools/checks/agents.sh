#!/bin/bash
# The adapters for the OpenAI Agents SDK and the Vercel AI SDK, against a mock model on loopback and under kills.
# AGENTS_PYTHON names a Python that has openai-agents and pytest. Without it, they come from conda-forge.
. "$(dirname "$0")/../build_lib.sh"

tools/bootstrap --node
python=${AGENTS_PYTHON:-$PWD/build/openai-agents/bin/python}
if [ -z "${AGENTS_PYTHON:-}" ] && [ ! -x "$python" ]; then
	hash micromamba 2>/dev/null || { echo "this step needs AGENTS_PYTHON, or micromamba to install openai-agents" >&2 && exit 1; }
	quietly build/agents.log micromamba create -y -p "$PWD/build/openai-agents" -c conda-forge openai-agents pytest
fi
tests/agents/install.sh
build dev clusterd clusterctl
tests/agents/run.sh "$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" "$python" \
	"$PWD/build/ai/node_modules"

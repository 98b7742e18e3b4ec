#!/bin/bash
# The adapters for the OpenAI Agents SDK and the Vercel AI SDK, against a mock model on loopback and under kills, with the
# oldest and the newest supported version of each. AGENTS_PYTHON names a Python that has openai-agents and pytest, to use
# instead of those from PyPI.
. "$(dirname "$0")/../build_lib.sh"

tools/bootstrap --python --node
build dev clusterd clusterctl

# check OPENAI_AGENTS_VERSION AI_DIRECTORY [REQUIREMENT]
check() {
	local python=${AGENTS_PYTHON:-$PWD/build/openai-agents-$1/bin/python}
	if [ -z "${AGENTS_PYTHON:-}" ] && [ ! -x "build/openai-agents-$1/bin/pytest" ]; then
		quietly build/agents.log python3 -m venv "build/openai-agents-$1"
		quietly build/agents.log "$python" -m pip install "openai-agents==$1" msgspec pytest "${@:3}"
	fi
	tests/agents/run.sh "$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" "$python" \
		"$PWD/$2/node_modules"
}

if ! once; then
	tests/agents/install.sh oldest
	check 0.10.5 build/ai-oldest openai==2.24.0 # It fails with the newest client, even without the adapter.
fi
tests/agents/install.sh
check 0.30.0 build/ai

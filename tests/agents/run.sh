#!/bin/bash
# Usage: run.sh CLUSTERD CLUSTERCTL PYTHON NODE_MODULES [PYTEST_ARGUMENT...]
# Tests the adapters for agents. PYTHON has openai-agents and pytest, and NODE_MODULES has the Vercel AI SDK.
# shellcheck source=../sdk/typescript_lib.sh
. "$(dirname "$0")/../sdk/typescript_lib.sh"
ln -s "$4"/{ai,@ai-sdk} node_modules/
ln -sfn "$4/zod" node_modules/zod
cp "$root"/tests/agents/{worker.mjs,types.mts} .
compile --noEmit types.mts
ok "durable() keeps the types of generateText"
OPENAI_AGENTS_DISABLE_TRACING=1 CLUSTERD_PYTHON=$3 run_pytest "$root/tests/agents/test_agents.py" "${@:5}"
ok "the adapters repeat no finished call"
finish

#!/bin/bash
# Usage: run.sh CLUSTERD CLUSTERCTL PYTHON NODE_MODULES [PYTEST_ARGUMENT...]
# Tests the adapters for agents. PYTHON has openai-agents and pytest, and NODE_MODULES has the Vercel AI SDK.
# shellcheck source=../sdk/typescript_lib.sh
. "$(dirname "$0")/../sdk/typescript_lib.sh"
ln -s "$4"/{ai,ai6,@ai-sdk,compatible6} node_modules/
ln -sfn "$4/zod" node_modules/zod
cp "$root"/tests/agents/{worker.mjs,results.test.mjs,types.mts} .
compile --noEmit types.mts
ok "durable() keeps the types of generateText"
node --test results.test.mjs || fail "node --test"
ok "the model is not told that a successful tool has failed"

# The same workers with the SDKs of release 0.5 write the journals that today's must replay.
export RELEASED_SDK=$work/released
mkdir -p "$RELEASED_SDK/node_modules"
git -C "$root" archive 2bb845ac6e018dc3bb505ad940a03cd8576782cc sdk | tar -x -C "$RELEASED_SDK"
ln -s "$root/node_modules" "$RELEASED_SDK/sdk/"
quietly npm pack --pack-destination "$RELEASED_SDK" "$RELEASED_SDK/sdk/typescript"
ln -s "$4"/{ai,ai6,@ai-sdk,compatible6,zod} ../sdk/typescript "$RELEASED_SDK/node_modules/"
mv "$RELEASED_SDK"/node_modules/{typescript,clusterd}
cp worker.mjs "$RELEASED_SDK"

OPENAI_AGENTS_DISABLE_TRACING=1 CLUSTERD_PYTHON=$3 run_pytest "$root/tests/agents/test_agents.py" "${@:5}"
ok "the adapters give the results of their frameworks, and repeat no finished call"
finish

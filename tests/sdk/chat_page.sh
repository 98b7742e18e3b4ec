#!/bin/bash
# Runs the page of examples/chat in Chromium, against the agents of both languages.
# shellcheck source=typescript_lib.sh
. "$(dirname "$0")/typescript_lib.sh"
hash chromium-headless-shell python3 2>/dev/null || skip "run tools/bootstrap --browser"
(unset npm_config_offline && "$root/tests/agents/install.sh") || fail "the Vercel AI SDK cannot be installed"
ln -s "$root/build/ai/node_modules/ai" node_modules/
ln -sfn "$root/build/ai/node_modules/zod" node_modules/zod
cp -r "$root/examples/chat" .
cp "$root/tests/web/support.js" browser.js
CLUSTERD_PROGRAM=$CLUSTERD PYTHONPATH=$root/sdk/python PYTHONDONTWRITEBYTECODE=1 node --test chat.test.js || fail "node --test"
ok "the page streams, resumes, approves and stops"
finish

#!/bin/sh
# Usage: install.sh [oldest]
# Installs the newest supported Vercel AI SDK into build/ai, or the oldest into build/ai-oldest, and version 6 beside it
# as ai6. They are not in package.json, because only long tests use them.
set -eu
cd "$(dirname "$0")/../.."
if [ "${1:-}" = oldest ]; then
	set -- build/ai-oldest ai@7.0.0 @ai-sdk/openai-compatible@3.0.0
else
	set -- build/ai ai@7.1.27 @ai-sdk/openai-compatible@3.0.112
fi
[ -d "$1/node_modules/ai6" ] ||
	npm install --prefix "$@" --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel=error \
		zod@4.7.4 ai6@npm:ai@6.0.347 compatible6@npm:@ai-sdk/openai-compatible@2.0.92 >&2

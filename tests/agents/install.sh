#!/bin/sh
# Installs the Vercel AI SDK into build/ai, unless it is there. It is not in package.json, because only long tests use it.
set -eu
cd "$(dirname "$0")/../.."
[ -f build/ai/node_modules/.package-lock.json ] ||
	npm install --prefix build/ai --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel=error \
		ai@7.1.5 @ai-sdk/openai-compatible@3.0.103 zod@4.6.7 >&2

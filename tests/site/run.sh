#!/bin/bash
# Builds the site, and checks either its HTML, or its search and diagrams in a browser.
#   run.sh links | browser
set -eu
cd "$(dirname "$0")/../.."
tools=(mkdocs)
[ "$1" = links ] || tools+=(node npm chromium-headless-shell)
for tool in "${tools[@]}"; do
	command -v "$tool" >/dev/null && continue
	echo "skipped: the test of the site needs $tool; install it with tools/bootstrap --test --browser"
	exit 77
done
[ "$1" = links ] || tools/npm-install

site=$(mktemp -d "${TMPDIR:-/tmp}/clusterd-site.XXXXXX")
trap 'rm -rf "$site"' EXIT
PYTHONDONTWRITEBYTECODE=1 mkdocs build --site-dir "$site"
if [ "$1" = links ]; then
	python3 tests/site/check_links.py "$site"
	# llms.txt lists every page of the manual, and the site has each as Markdown, without the comments for the tests.
	while IFS= read -r page; do
		grep -qF "]($page)" "$site/llms.txt" || { echo "llms.txt does not list $page" && exit 1; }
		grep -q '^# ' "$site/$page" && ! grep '^<!-- run: ' "$site/$page" || exit 1
	done < <(find docs -name '*.md' ! -path docs/index.md -printf '%P\n')
else
	SITE=$site node --test-reporter=spec tests/site/browser.test.js
fi

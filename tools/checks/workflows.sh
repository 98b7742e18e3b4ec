#!/bin/bash
# The GitHub workflows, with actionlint. Debian does not have it, so it comes from conda-forge unless it is installed.
. "$(dirname "$0")/../build_lib.sh"

PATH=$PATH:$PWD/build/actionlint/bin
if ! hash actionlint 2>/dev/null; then
	hash micromamba 2>/dev/null || skip_step "this step needs actionlint, or micromamba to install it"
	quietly build/actionlint.log micromamba create -y -p "$PWD/build/actionlint" -c conda-forge actionlint
fi
actionlint -verbose .github/workflows/*.yml

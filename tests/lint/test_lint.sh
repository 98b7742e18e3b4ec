#!/bin/bash
# Runs tools/lint on a small project of its own, first without git and then with a history. Each linter must reject a bad new
# file, exempt files must be skipped, and the list of exempt files must not grow or go stale.
. "$(dirname "$0")/../cluster/lib/node.sh"
hash clang-format-22 clang-tidy-22 shellcheck git || { echo "skipped: the linters are missing; install them with tools/bootstrap --lint" && exit 77; }

mkdir -p "$work"/tree/{tools,src,build/lint}
cd "$work/tree" || exit 1
cp "$here"/../../../{.clang-format,.clang-tidy,.gitignore} .
cp "$here/../../../tools/lint" "$work/lint"
ln -s "$work/lint" tools/lint
printf '[{"directory": "%s", "file": "src/old.c", "command": "cc -c src/old.c"}]\n' "$PWD" >build/lint/compile_commands.json
echo 'int  old( void ){return 0;}' >src/old.c
printf 'release none\nsrc/old.c\ntools/lint\n' >tools/lint-exempt

accepts() { # WHAT [ARGUMENT...]
	local output
	output=$(tools/lint "${@:2}" 2>&1) || fail "$1: $output"
	ok "$1"
}
rejects() { # WHAT FINDING [ARGUMENT...]
	local output
	output=$(tools/lint "${@:3}" 2>&1) && fail "$1: lint passed"
	has "$1" "$output" "$2"
}

printf 'int one(void)\n{\n\treturn 1;\n}\n' >src/new.c
accepts "a clean new file passes, and an exempt file is skipped"
echo 'int  one( void ){return 1;}' >src/new.c
rejects "a badly formatted new file fails" clang-format-violations
rejects "it fails when it is named, too" clang-format-violations src/new.c
accepts "other files are not checked when one is named" src/old.c
printf 'int zero(int n)\n{\n\treturn n - n;\n}\n' >src/new.c
rejects "a finding of clang-tidy fails" misc-redundant-expression
mv src/new.c src/new.h
rejects "it fails in a header, too" misc-redundant-expression
rm src/new.h
printf 'int pick(const int *p, int n)\n{\n\tif (n > 0)\n\t\tp = &(int){n};\n\treturn *p;\n}\n' >src/new.c
rejects "a compound literal that outlives its block fails" dangling-compound-literal
rm src/new.c
printf '#!/bin/sh\nls %s\n' "\$1" >"tools/new script"
rejects "a finding of shellcheck fails" SC2086
rm "tools/new script"

export GIT_CONFIG_GLOBAL=/dev/null
git init -q && git add . && git -c user.name=test -c user.email=test@localhost commit -qm release
sed -i "s/^release .*/release $(git rev-parse HEAD)/" tools/lint-exempt
git mv src/old.c src/moved.c
rejects "a stale entry fails" "names src/old.c, which does not exist"
accepts "the list is pruned" --prune
accepts "a moved file stays exempt"
cp src/moved.c src/copy.c
echo src/copy.c >>tools/lint-exempt
rejects "a new entry fails" "names src/copy.c, which is not a file of the release"
sed -i 's|^src/copy.c|& src/old.c|' tools/lint-exempt
rejects "a second entry for one released file fails" "names src/copy.c, which is not a file of the release"
finish

#!/bin/bash
# Writes the files in released/RELEASE from a build of the latest release: the lists of its interfaces, its SDKs, and its data
# with work in progress. Never run it with a newer build. Of the release before, keep only columns.txt, log.txt and the
# archives of data and SDKs.
#   generate.sh RELEASE RELEASED_SOURCE RELEASED_BUILD
release=$1 source_dir=$(realpath "$2") build=$(realpath "$3")
CLUSTERD=$build/src/daemon/clusterd CLUSTERCTL=$build/tools/clusterctl/clusterctl
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/compat_lib.sh"
. "$(dirname "$0")/functions_lib.sh"
set -eo pipefail
trap 'set +e; cleanup' EXIT
cd "$compat"
mkdir -p "$released"
touch "$released/removed.txt"

all_help() { "$CLUSTERCTL" help --all; }
# Prints the options of a help text, with "=" after those that take a value.
options() { sed -nE 's/^  (-[a-z], )?(--[a-z-]+)( [^ ])?.*/\1\2\3/p' | sed -E 's/^(-.), (--[a-z-]+)(.*)/\1\3\n\2\3/' | sed 's/ .$/=/'; }
{
	all_help | options | sed 's/^/status /'
	all_help | sed -nE '/^Options:/,$d; s/^  ([a-z][a-z-]*( [a-z][a-z-]*)?)( .*)?$/\1/p' | while read -ra words; do
		echo "${words[*]}"
		"$CLUSTERCTL" "${words[@]}" --help | options | sed "s/^/${words[*]} /"
	done
} >"$released/clusterctl.txt"
"$CLUSTERD" --help | options | grep '=$' >"$released/clusterd.txt"
list_symbols "$build/src/client/libclusterd.so" >"$released/symbols.txt"
headers=(clusterd_streams.h clusterd_extension.h) includes=(-I"$source_dir/src/client" -I"$source_dir/src/extension")
printf '#include <%s>\n' "${headers[@]}" | cc -E -P "${includes[@]}" - | perl list_declarations.pl "${headers[@]}" >"$work/declarations.c"
cc "${includes[@]}" '-DMEMBER_SIZE(type, member)=sizeof(((type *)0)->member)' "$work/declarations.c" -o "$work/declarations"
"$work/declarations" >"$released/declarations.inc"
start_node
list_columns >"$released/columns.txt"
list_status_keys >"$released/status_keys.txt"
list_member_keys >"$released/member_keys.txt"
list_http >"$released/http.txt"
list_metrics >"$released/metrics.txt"
list_python "$source_dir" >"$released/python.txt"
list_typescript "$source_dir" >"$released/typescript.txt"
list_extension_symbols "$CLUSTERD" >"$released/extension_symbols.txt"
pack "$released/headers.tar.xz" -C "$source_dir/src/client" clusterd.h clusterd_elections.h clusterd_store.h -C ../extension clusterd_extension.h
package=$work/sdks/node_modules/clusterd
mkdir -p "$package"
copy_python_sdk "$source_dir" "$work/sdks"
cp "$source_dir/sdk/typescript/package.json" "$package"
../../tools/npm-install
node ../../node_modules/.bin/tsc --project "$source_dir/sdk/typescript" --outDir "$package/dist" --noCheck --declaration false \
	--typeRoots ../../node_modules/@types
pack "$released/sdks.tar.xz" -C "$work/sdks" .
(cd "$source_dir" && grep -rlE '^```console|<!-- run: ' --include='*.md' README.md docs | xargs grep -L '^<!-- run by: ' | sort) >"$released/pages.txt"
bash list_log.sh "$source_dir" >"$released/log.txt"
list_compose_jobs >"$released/compose.flow"
cc -D_GNU_SOURCE -I"$source_dir/src" list_statements.c "$build"/src/{queries/libclusterd_queries,records/libclusterd_records,base/libclusterd_base}.a \
	-lm -o "$work/statements"
"$work/statements" | sed 's/%llu/7/g' >"$released/statements.txt"
stop_node

for fixture in stored servers; do ../own_network bash generate_stored.sh "$release" "$source_dir" "$build" $fixture; done
for subject in cluster pipelines outputs namespaces; do bash generate_$subject.sh "$release" "$CLUSTERD" "$CLUSTERCTL"; done
../own_network bash tables.sh "$release" "$CLUSTERD" "$CLUSTERCTL" record

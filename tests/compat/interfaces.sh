#!/bin/bash
# Every interface of the first release still exists: library symbols, declarations and struct layouts, commands and options,
# status keys, tables, views and columns. Additions are allowed.
#   interfaces.sh CLUSTERD CLUSTERCTL LIBCLUSTERD CC
CLUSTERD=$1 CLUSTERCTL=$2 library=$3 cc=$4
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/compat_lib.sh"

all_remain() { # WHAT LIST COMMAND...
	[ -s "$released/$2" ] || fail "$2 is empty"
	"${@:3}" >"$work/present" || fail "cannot list the $1"
	same "no $1 are missing" "$(grep -vxFf "$work/present" "$released/$2")" ""
}

all_remain symbols symbols.txt list_symbols "$library"
"$cc" -std=c11 -fsyntax-only -I"$compat/../../src/client" -I"$released" -x c - <<'END' || fail "the public headers have changed incompatibly"
#include <clusterd_streams.h>
#include <stddef.h>
#define VALUE(condition) _Static_assert(condition, #condition)
#define LAYOUT(condition) _Static_assert(sizeof(void *) != 8 || (condition), #condition)
#define MEMBER_SIZE(type, member) sizeof(((type *)0)->member)
#include "declarations.inc"
END
ok "function types, enum values and struct layouts are unchanged"

# Valid values of the options that do not accept "1".
declare -A value_of=([--config]=/dev/null [--listen]=127.0.0.1:1 [--advertise]=127.0.0.1:1 [--join]=127.0.0.1:1 [--role]=server
	[--tag]=a=b [--task-ports]=20000-20001 [--drain-timeout]=1s [--kill-grace]=1s [--program-kept]=1s [--log-level]=info
	[--connections]=100 [--log-tail]=1000 [--program-max]=1048576
	[-o]=json [--output]=json [--timeout]=1s [--consistency]=local [--token-file]=$work/token)
echo token >"$work/token"

# Both programs parse their arguments before they act on --help, so nothing is run, and the layout of the help does not matter.
"$CLUSTERCTL" kv put --unknown --help >/dev/null 2>&1 && fail "--help hides an unknown option of clusterctl"
"$CLUSTERCTL" kv unknown --help >/dev/null 2>&1 && fail "--help hides an unknown command"
while read -r line; do
	option=${line##* }
	read -ra words <<<"${line/%=/ ${value_of[${option%=}]:-1}}"
	"$CLUSTERCTL" "${words[@]}" --help >/dev/null </dev/null || fail "clusterctl does not accept: $line"
done <"$released/clusterctl.txt"
ok "clusterctl accepts all commands and options"

"$CLUSTERD" --unknown 1 --help >/dev/null 2>&1 && fail "--help hides an unknown option of clusterd"
while IFS='=' read -r option _; do
	"$CLUSTERD" "$option" "${value_of[$option]:-1}" --help >/dev/null || fail "clusterd does not accept $option"
done <"$released/clusterd.txt"
for option in --version --man; do
	"$CLUSTERD" $option >/dev/null || fail "clusterd does not accept $option"
done
ok "clusterd accepts all options"

start_node
all_remain "status keys" status_keys.txt list_status_keys
all_remain columns columns.txt list_columns
stop_node
finish

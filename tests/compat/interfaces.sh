#!/bin/bash
# Every interface of the last release still exists: library symbols, declarations and struct layouts, commands and options, status
# keys, tables, views and columns, HTTP routes, metrics, the Python SDK and extensions. The exceptions are in its removed.txt.
#   interfaces.sh RELEASE CLUSTERD CLUSTERCTL LIBCLUSTERD CC
release=$1 CLUSTERD=$2 CLUSTERCTL=$3 library=$4 cc=$5
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/compat_lib.sh"

all_remain symbols symbols.txt list_symbols "$library"
"$cc" -std=c11 -fsyntax-only -I"$compat/../../src/client" -I"$compat/../../src/extension" -I"$released" -x c - <<'END' ||
#include <clusterd_extension.h>
#include <clusterd_streams.h>
#include <stddef.h>
#define VALUE(condition) _Static_assert(condition, #condition)
#define LAYOUT(condition) _Static_assert(sizeof(void *) != 8 || (condition), #condition)
#define MEMBER_SIZE(type, member) sizeof(((type *)0)->member)
#include "declarations.inc"
END
	fail "the public headers have changed incompatibly"
ok "function types, enum values and struct layouts are unchanged"

# Valid values of the options that do not accept "1".
declare -A value_of=([--config]=/dev/null [--listen]=127.0.0.1:1 [--advertise]=127.0.0.1:1 [--join]=127.0.0.1:1 [--role]=server
	[--tag]=a=b [--task-ports]=20000-20001 [--drain-timeout]=1s [--kill-grace]=1s [--program-kept]=1s [--log-level]=info
	[--connections]=100 [--log-tail]=1000 [--program-max]=1048576
	[--dns]=127.0.0.1:1 [--http]=off [--http-insecure]=false [--sandbox]=false [--sandbox-strict]=false [--log-format]=text
	[--sandbox-read-only]=/ [--sandbox-writable]=/ [--sandbox-user]=nobody [--extension-option]=1.a=b
	[--election-timeout]=1s [--image-kept]=1s [--image-timeout]=1s [--sandbox-image-root]=false
	[--http-origins]=https://example.com [--http-link-url]=https://example.com [--log-kept]=1s [--log-kept-size]=1GiB
	[--log-syslog]=/dev/log [--image-runtime]=off [--backup-every]=1h [--backup-max]=1GiB [--network-mtu]=1280
	[--cluster]=0123456789abcdef0123456789abcdef [--fill-disk]=false [--resource]=gpu=0 [--outbound-only]=false
	[--offer-memory]=1GiB [--only-selected]=false [--protect-disk]=false [--trust-all]=false [--failed-kept-size]=1GiB
	[-o]=json [--output]=json [--timeout]=1s [--consistency]=local [--token-file]=$work/token)
echo token >"$work/token"

# Both programs parse their arguments before they act on --help, so nothing is run, and the layout of the help does not matter.
"$CLUSTERCTL" kv put --unknown --help >/dev/null 2>&1 && fail "--help hides an unknown option of clusterctl"
"$CLUSTERCTL" kv unknown --help >/dev/null 2>&1 && fail "--help hides an unknown command"
while read -r line; do
	option=${line##* }
	read -ra words <<<"${line/%=/ ${value_of[${option%=}]:-1}}"
	[[ $line != 'compose config '* ]] || words=(compose "${words[@]:2}" config) # it passes on what follows it
	"$CLUSTERCTL" "${words[@]}" --help >/dev/null </dev/null || fail "clusterctl does not accept: $line"
done < <(promised clusterctl.txt)
ok "clusterctl accepts all commands and options"

"$CLUSTERD" --unknown 1 --help >/dev/null 2>&1 && fail "--help hides an unknown option of clusterd"
# Some options are valid only together with others.
while IFS='=' read -r option _; do
	"$CLUSTERD" --tls-cert 1 --tls-key 1 --sandbox-strict true --extension 1 "$option" "${value_of[$option]:-1}" --help >/dev/null || fail "clusterd does not accept $option"
done < <(promised clusterd.txt)
for option in --version --man; do
	"$CLUSTERD" $option >/dev/null || fail "clusterd does not accept $option"
done
ok "clusterd accepts all options"

tar -C "$work" -x --no-same-owner -f "$released/headers.tar.xz" || fail "cannot unpack the headers"
"$cc" -shared -fPIC -I"$work" "$compat/older_extension.c" -o "$work/bin/older.so" || fail "cannot compile the extension"

start_node --extension-dir "$work/bin"
all_remain "status keys" status_keys.txt list_status_keys
all_remain columns columns.txt list_columns
all_remain "keys of a member" member_keys.txt list_member_keys
all_remain "HTTP routes, parameters or members" http.txt list_http
all_remain metrics metrics.txt list_metrics
all_remain "names of the Python SDK" python.txt list_python "$compat/../.."
all_remain "symbols for extensions" extension_symbols.txt list_extension_symbols "$CLUSTERD"
ctl extension load older || fail "an extension built against the released headers does not load"
same "an extension built against the released headers works" "$(ctl rpc call older greet hello)" "greet hello from test, 1 of 1"
same "a Compose project becomes the same jobs, so that none restarts" "$(list_compose_jobs)" "$(cat "$released/compose.flow")"
stop_node
finish

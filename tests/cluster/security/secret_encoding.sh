#!/bin/bash
# Copies of a secret file that differ only in a byte order mark work together. secret_encoding.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"

plain=$secret marked=$work/marked
text=0123456789abcdef0123456789abcdef
echo "$text" >"$plain"
(umask 077 && printf '\xef\xbb\xbf%s\r\n' "$text" >"$marked")
secret=$marked start a --expect 2
secret=$plain start b --expect 2 --join "$(address_of a)"
until_true "the nodes form a cluster" agree a b
has "the mark is reported" "$(cat "$work/a.log")" "starts with a byte order mark"

# Nodes and clients of release 0.1 count the mark as part of the key.
same "the token of the marked file has not changed" "$(cat "$work/a/token")" \
	25b2dd30bbde6f814afe86857de060a46f77ef38ff07c25a3cb576cc0745db5f
for pair in "a b" "b a"; do
	"$CLUSTERCTL" --address "$(address_of "${pair% *}")" --token-file "$work/${pair#* }/token" status >/dev/null ||
		fail "${pair% *} refuses the token of ${pair#* }"
done
ok "each node accepts the other's token"
printf '\xef\xbb\xbf%s \r\n' "$(cat "$work/b/token")" >"$work/token"
"$CLUSTERCTL" --address "$(address_of b)" --token-file "$work/token" status >/dev/null || fail "a token file with a mark is refused"
has "another token is refused" "$(CLUSTERD_TOKEN=$text "$CLUSTERCTL" --address "$(address_of b)" status 2>&1)" "wrong token"
finish

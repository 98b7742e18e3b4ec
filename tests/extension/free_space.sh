#!/bin/bash
# examples/free-space on three machines, of which a selected one loses power.
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
. "$(dirname "$0")/../cluster/lib/namespaces_lib.sh"
. "$(dirname "$0")/probe_lib.sh"
patience=60
namespaces_begin
hosts a b c

boot() { start "$1" --datacenter "$2" --expect 3 --join "$(address_in a):9189"; }
ask() { of a rpc call space ask "$1"; }
replies() { [[ $(ask "$1" 2>&1 | tee "$work/reply.log" | sort | paste -sd ,) =~ ^$2$ ]]; } # LEVEL PATTERN
free='[1-9][0-9]* MiB free'

boot a east
boot b east
boot c west
for name in a b c; do of $name status --wait >/dev/null || fail "$name does not get ready"; done
for name in a b; do of $name extension load space || fail "cannot load the example"; done
until_true "a node without the extension is named" replies all "b: $free,c: unknown .*not available.*"
of c extension load space || fail "cannot load the example"
until_true "all others answer" replies all "b: $free,c: $free"
until_true "one node is taken from the other data centre" replies one "c: $free"
until_true "and a local quorum from this one" replies local_quorum "b: $free"
same "no node gives an empty reply" "$(ask none && echo replied)" replied
refused "an unknown level" 1 most ask most

power_off c
# On a busy machine, gossip may notice the failure before the request arrives.
replies all "b: $free(,c: unknown .*)?" || fail "a node without power spoils the reply"
ok "a node without power costs only its own answer: $(grep ^c "$work/reply.log")"
until_true "it is then no longer selected" replies all "b: $free"
until_true "so another one is" replies one "b: $free"
refused "a level that needs it" 1 two ask two

power_on c
boot c west
until_true "it answers when it is back" replies two "b: $free,c: $free"
finish

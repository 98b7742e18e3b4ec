#!/bin/bash
# A client opens the store again when its leave times out, so the node must then stay.
#   store_failed_leave.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/store_lib.sh"
patience=90

start a
must of a status --wait
for name in b c; do start $name --join "$(address_of a)"; done
until_true "three servers vote" voters_are 3 c
for name in a c; do must of $name extension load store sync_interval=1d; done
until_true "two of them have the store" counts c a c
writes() { of c store put s "$@" 2>/dev/null; }

# The leader takes no vote while another voter is silent.
kill -STOP "${pid_of[b]}"
timeout=1s of c member leave && fail "c has left although its vote is needed"
until_true "the store is open after a failed leave" writes late word
kill -CONT "${pid_of[b]}"
sleep 4 # A leave that went on would end in this time.
all_see 0 left a || fail "c has left after all; of the write, a says: $(of a store get s late 2>&1)"
until_true "c has a vote" voters_are 3 c
until_true "all are alive" all_see 3 alive a c
must of c member leave
must holds a late word
finish

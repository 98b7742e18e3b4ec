#!/bin/sh
# Stands in for a mail provider: send.sh ADDRESS OUTBOX
set -eu
case $1 in
?*@?*) ;;
*)
	echo "invalid address: $1" >&2
	exit 65
	;;
esac
# The key is the same in every attempt, so a repeated step does not send a second message.
mkdir -p "$2"
echo "To: $1" >"$2/$CLUSTERD_IDEMPOTENCY_KEY"

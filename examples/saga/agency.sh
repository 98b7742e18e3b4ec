#!/bin/sh
# Stands in for a travel agency: agency.sh LEDGER book SERVICE CITY, or agency.sh LEDGER cancel BOOKING
set -eu
ledger=$1

# A step can run more than once, so a line is added only if it is missing.
record() { grep -qsxF "$1" "$ledger" || echo "$1" >>"$ledger"; }

if [ "$2" = cancel ]; then
	record "cancelled $3"
elif [ "$3 $4" = "flight Atlantis" ]; then
	echo "no flights to $4" >&2
	exit 65
else
	booking=$3-$CLUSTERD_INSTANCE
	record "booked $booking"
	echo "$booking"
fi

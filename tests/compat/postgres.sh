#!/bin/bash
# Today's SDKs take over the tables clusterd_step and clusterd_outbox that the SDKs of a release have filled: a committed
# transaction does not run again, and each row is delivered once. tools/checks/postgres.sh runs this.
#   postgres.sh RELEASE CLUSTERD CLUSTERCTL POSTGRES_BIN
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
release=$1 CLUSTERD=$2 CLUSTERCTL=$3 PATH=$4:$PATH
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/compat_lib.sh"
. "$(dirname "$0")/functions_lib.sh"
patience=60
for sdks in released current; do
	install_sdks $sdks
	cp "$compat"/bank.{py,js} "$work/workers/$sdks"
	ln -s "$compat/../../build/pg/node_modules/pg" "$work/workers/$sdks/node_modules/"
done

PGHOST=$(mktemp -d -p /tmp) # the server's user cannot enter $work
export PGHOST PGUSER=app PGDATABASE=postgres CLUSTERD_DATA_DIR=$data
as_owner=(env -C "$PGHOST")
[ "$(id -u)" != 0 ] || { chown nobody "$PGHOST" && as_owner+=(setpriv --reuid nobody); }
trap '"${as_owner[@]}" pg_ctl -s -D data -m immediate stop; rm -rf "$PGHOST"; cleanup' EXIT
"${as_owner[@]}" initdb -N -U app -A trust -E UTF8 data >"$work/initdb.log" || fail "cannot create a database"
"${as_owner[@]}" pg_ctl -s -D data -l log -o "-h '' -k $PGHOST -c fsync=off" start || fail "cannot start PostgreSQL"
start_node

rows_are() { [ "$(psql -Atc "$2" | xargs)" = "$1" ]; } # EXPECTED QUERY
bank() { # released|current ROLE [NAME]
	local interpreter=node
	[ "$language" = Js ] || interpreter=$python
	exec "$interpreter" "$work/workers/$1/bank.${language,,}" "${@:2}" 2>>"$work/bank.log"
}
start_bank() { # released|current first|second
	bank "$1" "$2" &
	workers=($!)
	bank "$1" relay &
	workers+=($!)
}
order() { (bank released order "$language-$1") || fail "cannot write to the outbox"; }

for language in "${languages[@]}"; do
	psql -qc 'DROP TABLE IF EXISTS clusterd_step, clusterd_outbox, payment; CREATE TABLE payment (name text)' 2>/dev/null
	order 1
	start_bank released first
	until_true "the released SDK delivers a row" rows_are delivered "SELECT state FROM clusterd_outbox"
	until_true "and commits a transaction" rows_are "$language-1" "TABLE payment"
	kill_workers
	order 2

	start_bank current second
	same "today's SDK returns the recorded result" "$(outcome_of "$language-1")" '"first"'
	order 3
	until_true "and delivers what the released one writes" rows_are "delivered delivered delivered" "SELECT state FROM clusterd_outbox"
	same "those tasks finish" "$(outcome_of "$language-2")$(outcome_of "$language-3")" '"second""second"'
	same "each has committed once" "$(psql -Atc 'TABLE payment ORDER BY 1' | xargs)" "$language-1 $language-2 $language-3"
	kill_workers
done
stop_node
finish

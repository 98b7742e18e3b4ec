# shellcheck shell=bash
# Nodes that are reached only through relay.py. Source it after nodes.sh.
: "${work:?}" "${here:?}"

relay() { python3 -B "$here/relay.py" "$@"; }
start_relays() { # NAME...
	python3 -B "$here/relay.py" serve "$work" "$@" &
	until_true "the relay listens" test -s "$work/${*: -1}.relay"
}
relay_of() { cat "$work/$1.relay"; }
start_relayed() { start "$1" --advertise "$(relay_of "$1")" "${@:2}"; }                       # NAME OPTION...
via() { "$CLUSTERCTL" --address "$(relay_of "$1")" --token-file "$work/a/token" "${@:2}"; } # NAME COMMAND...
set_mode() { echo "$2" >"$work/$1.mode"; }                                                    # NAME MODE
# What the newest connection to a node has sent.
last_recording() { find "$work/traffic" -name "$1.*.in" | sort | tail -n 1; }
field_is() { [ "$(status_field "$1" "$2")" = "$3" ]; }        # NAME FIELD VALUE
field_exceeds() { [ "$(status_field "$1" "$2")" -gt "$3" ]; } # NAME FIELD NUMBER

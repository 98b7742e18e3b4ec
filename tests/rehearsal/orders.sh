# Orders that the operator places and finishes by hand, so that they stay open across other actions. A held order waits
# for a signal in its Quote, and a declined one fails.
# shellcheck shell=bash disable=SC2034,SC2154 # variables that are shared with the other files
declare -A decision_of=() # by open order: none, approve, cancel, retry or retry_same
declare -A is_placed=()   # by order: the cluster has acknowledged it

start_order() { # ITEM
	echo "{\"item\": \"$1\"}" >"$work/arguments"
	operate workflow start Order --key "order-$1" --args "$work/arguments" && is_placed[$1]=1
}
# Sets `state`, which is "held" while it waits for the signal, and `quote`. Returns 1 if the cluster does not answer.
look_at_order() { # ITEM
	local row
	use_working_node
	row=$(timeout=5s values "SELECT coalesce((SELECT iif(q.id NOTNULL AND o.phase ISNULL, 'held ' || q.id, o.state) FROM pi_instance o
		LEFT JOIN pi_instance q ON q.process = 'Quote' AND q.state = 'running' AND q.args ->> 'item' = '$1'
			AND EXISTS (SELECT 1 FROM pi_call WHERE instance = q.id AND kind = 'signal' AND returned_ms ISNULL)
		WHERE o.key = 'order-$1'), 'unknown') AS value" 2>/dev/null)
	read -r state quote <<<"$row"
	[ -n "$state" ]
}
has_stopped() { look_at_order "$1" && [ "$state" != running ]; }
place_order() { # held|declined
	local item=$1-$((++serial))
	note placed "$item"
	decision_of[$item]=none
	start_order "$item"
	[ -z "$is_calm" ] || wait_until "recovery: the order $item is $1" has_stopped "$item"
}

# Takes the next step of the decision, and returns 0 once the order has finished.
advance_order() { # ITEM
	look_at_order "$1" || return
	case $state/${decision_of[$1]} in
	unknown/*)
		[ -z "${is_placed[$1]:-}" ] || fail "orders: the cluster has acknowledged $1, and no longer has it"
		start_order "$1"
		;;
	running/*) ;;
	held/approve) operate workflow signal "$quote" approve true --idempotency-key "$1" ;;
	held/cancel) operate workflow cancel "order-$1" ;;
	failed/retry) note moved "$1" && operate workflow retry "order-$1" ;;
	failed/retry_same) operate workflow retry "order-$1" --same-versions ;;
	cancelled/cancel) note finished "$1" cancelled && unset "decision_of[$1]" && return ;;
	completed/approve | completed/retry*)
		operate workflow wait "order-$1" && note finished "$1" "$(tr -d '"' <"$work/output")" && unset "decision_of[$1]" && return
		;;
	*) fail "orders: the decision about $1 is ${decision_of[$1]}, but its state is $state" ;;
	esac
	return 1
}
decide() { # held|declined DECISION: about the oldest such order
	local item
	for item in $(printf '%s\n' "${!decision_of[@]}" | sort -t - -k 2n); do
		[[ $item == $1-* && ${decision_of[$item]} == none ]] || continue
		decision_of[$item]=$2
		if [ -n "$is_calm" ]; then finish_decided_orders; else advance_order "$item"; fi
		return
	done
}
finish_decided_orders() {
	local item
	for item in "${!decision_of[@]}"; do
		[ "${decision_of[$item]}" = none ] ||
			wait_until "recovery: the order $item finishes after ${decision_of[$item]}" advance_order "$item"
	done
}
close_all_orders() {
	local item
	for item in "${!decision_of[@]}"; do
		if [[ $item == held-* ]]; then decision_of[$item]=approve; else decision_of[$item]=retry_same; fi
	done
	finish_decided_orders
}

close_address() { for name in "$@"; do note closed "$(address_in "$name")"; done; }
open_address() { for name in "$@"; do note open "$(address_in "$name")"; done; }

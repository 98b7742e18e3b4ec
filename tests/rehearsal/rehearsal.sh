#!/bin/bash
# Operates examples/stack on three machines while things go wrong, and checks the result. `tools/check rehearsal` runs it.
#   rehearsal.sh BUILD IMAGES [--seed N | --replay FILE] [--minutes N] [--episodes N] [--steady] [--plan] [--keep DIRECTORY]
# BUILD is the build directory, and IMAGES has the result of tests/stack/build_debian.sh. A plan that begins on the last release
# needs CLUSTERD_BUILD_LAST. --plan only prints the plan. --keep gets the logs, and the script of what has run.
# --steady upgrades from the last release, and then looks for growth with a retention of two minutes. It goes on after a fault.
#
# A plan is a script with one function of actions.sh, failures.sh or copies.sh on each line. plan.py makes it from the seed.
# The checks, whose names begin the message of a failure:
#   orders     each acknowledged order is charged once, by the right builds (check_orders.py)
#   problems   `problems` names a cause while the shop is broken, and none while all is well (check_problems.py)
#   recovery   a command succeeds while nothing is wrong, and the shop recovers by itself or by a printed remedy (recovery.sh)
#   neighbours a pipeline, an array, a topic and a dashboard work while all is well, and are never wrong (neighbours.py)
#   growth     with --steady, each node uses as much in the last third as in the second (check_growth.py)
#   leftovers  after cleaning up, the machines and the catalog are as they were (leftovers.sh)
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
rehearsal=$(cd "$(dirname "$0")" && pwd)
usage() { sed -n '2,6s/^# \{0,1\}//p' "$0" >&2 && exit 2; }
options=("${@:3}") seed=${SEED:-$SRANDOM} replay='' minutes=20 episodes=100 keep='' only_plan='' steady=''
[ $# -ge 2 ] || usage
for ((i = 0; i < ${#options[@]}; i++)); do
	case ${options[i]} in
	--plan) only_plan=1 ;;
	--steady) steady=1 ;;
	--seed | --minutes | --episodes) [[ ${options[i + 1]:-} =~ ^[0-9]+$ ]] || usage ;;&
	--seed | --minutes | --episodes | --replay | --keep) declare "${options[i]#--}=${options[i + 1]:?needs a value}" && i=$((i + 1)) ;;
	*) usage ;;
	esac
done
print_plan() { if [ -n "$replay" ]; then cat "$replay"; else python3 -B "$rehearsal/plan.py" "$seed" --episodes "$episodes" ${steady:+--steady}; fi; }
[ -z "$only_plan" ] || { print_plan; exit; }
[ -z "${CLUSTERD_NAMESPACES:-}" ] || mapfile -t plan < <(print_plan)
build=$(realpath -e "$1") && images=$(realpath -e "$2") || exit 2
[ -z "$keep" ] || keep=$(realpath -m "$keep")
CLUSTERD=$build/src/daemon/clusterd CLUSTERCTL=$build/tools/clusterctl/clusterctl
# shellcheck source=/dev/null
. "$rehearsal/../stack/shop_lib.sh"
for file in operator ../stack/disks_lib setup project orders actions failures copies recovery leftovers sharing; do
	# shellcheck source=/dev/null
	. "$rehearsal/$file.sh"
done

[[ ${plan[*]} == *begin\ * ]] || fail "the plan lacks the line \`begin current\` or \`begin last\`"
for line in "${plan[@]}"; do
	read -ra words <<<"${line%%#*}"
	[ ${#words[@]} = 0 ] || declare -F "${words[0]}" >/dev/null || fail "the plan has an unknown action: $line"
done
last_checks=(check_growth recover close_all_orders neighbours_succeed stop_neighbours stop_orders check_history clean_up check_leftovers)

# Runs what is left of the plan and of the last checks, and exits. In a steady run, `fail` calls it to go on.
run_the_rest() {
	local line
	while [ ${#plan[@]} -gt 0 ]; do
		line=${plan[0]} plan=("${plan[@]:1}")
		# An empty line ends an episode. The time begins when the shop is open.
		[ -n "$line" ] || [ -n "$replay" ] || [ $((SECONDS - ${opened:-$SECONDS})) -lt $((minutes * 60)) ] || plan=()
		[ -n "$line" ] || keep_logs
		echo "$line" >>"$work/script"
		[ -n "${line%%#*}" ] || continue
		say "$line"
		eval "$line"
	done
	while [ ${#last_checks[@]} -gt 0 ]; do
		line=${last_checks[0]} last_checks=("${last_checks[@]:1}")
		say "at the end: $line"
		$line
	done
	[ "$fault_count" = 0 ] || { say "not passed: $fault_count checks have failed" && exit 1; }
	say "passed: $(grep -c '^[a-z]' "$work/script") actions, $(grep -c ' ok ' "$work/orders") orders"
	exit 0
}
run_the_rest

#!/bin/bash
# Operates examples/stack on three machines while things go wrong, and checks the result. `tools/check rehearsal` runs it.
#   rehearsal.sh BUILD IMAGES [--seed N | --replay FILE] [--minutes N] [--episodes N] [--plan] [--keep DIRECTORY]
# BUILD is the build directory, and IMAGES has the result of tests/stack/build_debian.sh. CLUSTERD_BUILD_0_4 is needed by
# a plan that begins on release 0.4. --plan only prints the plan. --keep gets the logs, and the script of what has run.
#
# A plan is a script with one function of actions.sh, failures.sh or copies.sh on each line. plan.py makes it from the seed.
# The checks, whose names begin the message of a failure:
#   orders     each acknowledged order is charged once, by the right builds (check_orders.py)
#   problems   `problems` names a cause while the shop is broken, and none while all is well (check_problems.py)
#   recovery   a command succeeds while nothing is wrong, and the shop recovers by itself or by a printed remedy (recovery.sh)
#   leftovers  after cleaning up, the machines and the catalog are as they were (leftovers.sh)
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
rehearsal=$(cd "$(dirname "$0")" && pwd)
usage() { sed -n '2,5s/^# \{0,1\}//p' "$0" >&2 && exit 2; }
options=("${@:3}") seed=${SEED:-$SRANDOM} replay='' minutes=20 episodes=100 keep='' only_plan=''
[ $# -ge 2 ] || usage
for ((i = 0; i < ${#options[@]}; i++)); do
	case ${options[i]} in
	--plan) only_plan=1 ;;
	--seed | --minutes | --episodes) [[ ${options[i + 1]:-} =~ ^[0-9]+$ ]] || usage ;;&
	--seed | --minutes | --episodes | --replay | --keep) declare "${options[i]#--}=${options[i + 1]:?needs a value}" && i=$((i + 1)) ;;
	*) usage ;;
	esac
done
print_plan() { if [ -n "$replay" ]; then cat "$replay"; else python3 -B "$rehearsal/plan.py" "$seed" --episodes "$episodes"; fi; }
[ -z "$only_plan" ] || { print_plan; exit; }
[ -z "${CLUSTERD_NAMESPACES:-}" ] || mapfile -t plan < <(print_plan)
build=$(realpath -e "$1") && images=$(realpath -e "$2") || exit 2
[ -z "$keep" ] || keep=$(realpath -m "$keep")
CLUSTERD=$build/src/daemon/clusterd CLUSTERCTL=$build/tools/clusterctl/clusterctl
# shellcheck source=/dev/null
. "$rehearsal/../stack/shop_lib.sh"
for file in operator ../stack/disks_lib setup project orders actions failures copies recovery leftovers; do
	# shellcheck source=/dev/null
	. "$rehearsal/$file.sh"
done

[[ ${plan[*]} == *begin\ * ]] || fail "the plan lacks the line \`begin current\` or \`begin 0.4\`"
for line in "${plan[@]}"; do
	read -ra words <<<"${line%%#*}"
	[ ${#words[@]} = 0 ] || declare -F "${words[0]}" >/dev/null || fail "the plan has an unknown action: $line"
done
for line in "${plan[@]}"; do
	# An empty line ends an episode. The time begins when the shop is open.
	[ -n "$line" ] || [ -n "$replay$single_database" ] || [ $((SECONDS - ${opened:-$SECONDS})) -lt $((minutes * 60)) ] || break
	echo "$line" >>"$work/script"
	[ -n "${line%%#*}" ] || continue
	say "$line"
	eval "$line"
done

say "the last checks"
recover
close_all_orders
stop_orders
check_history
clean_up
check_leftovers
say "passed: $(grep -c '^[a-z]' "$work/script") actions, $(grep -c ' ok ' "$work/orders") orders"

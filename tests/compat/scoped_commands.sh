#!/bin/bash
# With a scoped token, each command that a release's clusterctl can run on a node of that release also works with today's
# clusterctl. The commands come from the release's help, so none can be forgotten.
#   scoped_commands.sh CLUSTERCTL RELEASE
# shellcheck disable=SC2034 # variables shared with the sourced files
current=$1
released=$("$(dirname "$0")/../../tools/released-build" "$2" clusterd clusterctl) || exit
CLUSTERD=$released/src/daemon/clusterd CLUSTERCTL=$released/tools/clusterctl/clusterctl
for library in node nodes; do
	# shellcheck source=/dev/null
	. "$(dirname "$0")/../cluster/lib/$library.sh"
done
cd "${work:?}" || exit 1

cat >shop.flow <<'END'
import File
process Copy(text: File) -> File { exec = ["sh", "-c", "cat $0 >copy && echo copy", text]  stdout = text }
process Fail(n: Number) -> Number { exec = ["false"]  retries = 0 }
workflow ShopCopies(text: File) -> File { Copy(text) }
workflow ShopFails() -> [Number] { each n in [1, 2] { Fail(n) } }
workflow ShopWaits() -> Number { 1 after sleep(1h) }
END
start old
of old status --wait >/dev/null
of old process register shop.flow >/dev/null || fail "cannot register the workflows"
(umask 077 && of old token create shop --role app --workflows 'Shop*' --keys shop/ >shop.token)
scoped() { "$1" --address "$(address_of old)" --token-file shop.token "${@:2}" 2>&1 </dev/null; } # CLUSTERCTL WORD...

compared=0
compare() { # WORD...
	local said
	said=$(scoped "$current" "$@") && compared=$((compared + 1))
	[[ $said == *"permission denied"* || $said == *"upgrade the"* ]] || return 0
	[[ $(scoped "$CLUSTERCTL" "$@") =~ "permission denied"|"unknown " ]] || fail "$*: $said"
}

compare workflow start ShopCopies shop.flow --wait
compare workflow wait 1 --output-dir out
cmp shop.flow out/copy || fail "the result is not downloaded"
compare workflow start ShopFails --wait
compare workflow start ShopWaits --key first --label a=1
compare workflow start ShopWaits
for form in table json; do
	for id in 1 2 3; do
		scoped "$current" -o $form workflow show $id --all >said || fail "workflow show $id: $(cat said)"
	done
	for filter in --state=failed --label=a=1 --key-prefix=f --key-contains=f --waiting=no_worker --process=ShopWaits; do
		compare -o $form workflow list $filter
	done
done
compare workflow signal 3 go 1
compare workflow signal --all go 1
compare kv put shop/a 1
compare lock shop/lock -- true
compare file get "$(sha256sum <shop.flow | cut -c-64)" got

# A command refuses the arguments that do not suit it. The one that deletes the instances comes last. No scoped token
# may move an instance.
commands=$(for group in workflow kv file lease link; do "$CLUSTERCTL" $group --help | grep -oE "^ +$group [a-z-]+"; done)
has "the help lists the commands" "$commands" "workflow history"
while read -ra command; do
	arguments=(shop/a shop.flow)
	[ "${command[0]}" != workflow ] || arguments=(2 --all)
	for argument in "" "${arguments[@]}"; do
		for form in table json; do compare -o $form "${command[@]}" ${argument:+"$argument"}; done
	done
done < <(grep -vE 'watch|keep-alive|workflow (move|delete)' <<<"$commands" && echo workflow delete)
[ $compared -ge 40 ] || fail "only $compared commands have succeeded"
has "other SQL is still denied" "$(scoped "$current" sql 'SELECT 1')" "permission denied"
stop_member old
finish

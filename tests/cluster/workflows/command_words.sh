#!/bin/bash
# Members, indexes and f-strings as words of `exec` and values of `env`, in processes and in jobs.
#   command_words.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1

cat >words.flow <<'END'
process Direct(r: {a: Text}, xs: [Text]) -> Text {
  exec = ["sh", "-c", "echo \"$#|$0|$1|$A\"", f"<{r.a}>", xs[1]]  env = {"A": r.a}  stdout = text  retries = 0
}
process ByJob(r: {a: Text}, xs: [Text]) -> Text { job = say  stdout = text }
job say {
  parameters = {r: {a: Text}, xs: [Text]}
  exec = ["sh", "-c", "echo \"$#|$0|$1|$A\"", f"<{r.a}>", xs[1]]  env = {"A": r.a}  retries = 0
}
workflow Both(a: Text, xs: [Text]) -> [Text] {
  [try Direct({a: a}, xs) else f -> f.message, try ByJob({a: a}, xs) else f -> f.process]
}
END
start_node
ctl process register words.flow >/dev/null || fail "the definitions are refused"
same "each word is one argument, and no shell reads it" "$(ctl workflow start --wait Both 'a; b *' '["p", "q r"]')" \
	'["1|<a; b *>|q r|a; b *","1|<a; b *>|q r|a; b *"]'
result=$(ctl workflow start --wait Both a '[]')
has "a word that fails fails the call" "$result" "index 1 is out of range"
has "and the task of a job" "$result" '"ByJob"]'
stop_node
finish

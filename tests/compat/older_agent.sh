#!/bin/bash
# An agent of release 0.1 gets the steps that it can compile, and no others. tools/checks/upgrade.sh runs this.
#   older_agent.sh BUILD RELEASED_BUILD
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$1/tools/clusterctl/clusterctl
released=$2/src/daemon/clusterd
for library in node nodes; do
	# shellcheck source=/dev/null
	. "$(dirname "$0")/../cluster/lib/$library.sh"
done

start new
of new status --wait >/dev/null
CLUSTERD=$released start old --role agent --join "$(address_of new)"
until_true "a new cluster refuses the old agent" grep -q "accepts only nodes that use TLS" "$work/old.log"
of new setting set allow_plaintext_peers true
# shellcheck disable=SC2016 # the step's shell expands it
where='exec = ["sh", "-c", "echo $CLUSTERD_NODE"]  stdout = text'
run() { # SOURCE
	echo "$1" >"$work/test.flow"
	of new run "$work/test.flow"
}
uses_agent() { [[ $(run "$1") == *'"old"'* ]]; }
early="process Early(n: Number) -> Text { $where }
workflow A() -> [Text] { each n in [1, 2, 3, 4] { Early(n) } }"
later="process Later(n: Number) -> Text { $where }
workflow C() -> [Text] { each n in [1, 2, 3, 4] { Later(n) } }"
only_new='["new","new","new","new"]'

until_true "the old agent runs steps" uses_agent "$early"
same "but none with overridden settings" \
	"$(run 'workflow B() -> [Text] { each n in range(4) { Early(n) with {timeout = 1m} } }')" "$only_new"
same "and none that was registered after new syntax" "$(run "$later")" "$only_new"
until_true "it still runs the earlier ones" uses_agent "$early"
echo value | of new secret put db
same "it gets no step or task that has secrets" "$(run "job j { exec = [\"sh\", \"-c\", \"echo \$CLUSTERD_NODE\"]
  secrets = {DB: \"db\"}  placement = random }
process AsJob() -> Text { job = j  stdout = text }
process Secret() -> Text { $where  secrets = {DB: \"db\"} }
workflow D() -> [Text] { [AsJob(), AsJob(), AsJob(), Secret()] }")" "$only_new"

of new setting set allow_plaintext_peers false
same "plain text stays allowed while the old agent is a member" "$(status_field new plaintext_peers_allowed)" true
until_true "and the agent keeps working" uses_agent "$early"

stop_member old
restart old --role agent --join "$(address_of new)"
until_true "after its upgrade it runs all of them" uses_agent "$later"
refuses_plain() { [ "$(status_field new plaintext_peers_allowed) $(status_field old plaintext_peers_allowed)" = "false false" ]; }
until_true "and both nodes refuse plain text" refuses_plain
finish

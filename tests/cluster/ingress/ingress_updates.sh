#!/bin/bash
# A route leads to the tasks whose own version declares it, so an update that fails changes no answer.
#   ingress_updates.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # texts for eval, and variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../networks/networks_lib.sh"
# shellcheck source=/dev/null
. "$networks_here/../ingress/ingress_lib.sh"
hosts a
inside a ip route add default via 10.77.0.1
start a
until_true "the node is ready" capacity_is_known a 1
site() { # JOB TEXT PORT ROUTES [SETTINGS]; with the text "broken", its tasks fail
	service "$1" "network = \"sites\"  ports = {$3: {to: 80, route_only: true}}  health = {tcp: \"$3\", interval: 200ms}
		exec = [\"sh\", \"-c\", \"[ $2 != broken ] || exit 1; mkdir v1 v2; echo $2 | tee v1/a v2/a; exec busybox httpd -f -p 80\"]
		route = [$4]  ${5:-update = {min_healthy: 0s, drain: 0s\}}"
}
route() { echo "{host: \"$1.test\", path: \"$2\", port: \"$3\"}"; } # NAME PATH PORT
rollout_is() { is a 1 "SELECT count(*) AS n FROM rollout AS r JOIN job AS j ON j.id = r.job WHERE name = 'shop' AND r.state = '$1'"; }
code_of() { get -o /dev/null -w '%{http_code}' "$@"; }
site shop one http "$(route shop /v1 http), $(route all / http)"
site blog blog http "$(route blog / http)"
settle shop
timeout=$((2 * slowness))m of a ingress enable --local --http-port 8080 --https-port 8443 >/dev/null 2>&1 || fail "the ingress does not start"
root=$work/root.pem
of a ingress status --root-certificate >"$root"
until_true "both jobs are served" eval 'serves https://shop.test:8443/v1/a one && serves https://blog.test:8443/v1/a blog'
same "HTTP leads to the port for HTTPS" "$(get -w '%{redirect_url}' http://shop.test:8080/v1)" https://shop.test:8443/v1
same "unless the ports are forwarded" "$(get -w '%{redirect_url}' -H 'Host: shop.test' http://shop.test:8080/v1)" https://shop.test/v1

routes="$(route shop /v2 web), $(route all / web), $(route all /v2 web), $(route blog / web)"
of a job stop blog --wait >/dev/null # An update cannot take the route of an active job.
site shop broken web "$routes, {host: \"marker.test\", redirect: \"https://shop.test\"}"
until_true "an update fails" rollout_is failed
of a job start blog >/dev/null && settle blog
until_true "the younger job is back" serves https://blog.test:8443/v1/a blog
until_true "the ingress knows of it" get -f https://marker.test:8443/
same "a route that it has dropped is still served" "$(get https://shop.test:8443/v1/a)" one
same "and so is one whose port it has renamed" "$(get https://all.test:8443/v1/a)" one
same "its longer path takes no request" "$(get https://all.test:8443/v2/a)" one
same "nor does its claim to a younger job's route" "$(get https://blog.test:8443/v1/a)" blog
same "old tasks do not answer for its new route" "$(code_of https://shop.test:8443/v2/a)" 503
has "the status shows the old route" "$(route_status shop)" '"host":"shop.test","path":"/v1","job":"shop","tasks":1'
has "and explains the new one" "$(route_status shop | grep '"shop.test","path":"/v2"')" "no version of the job"

site shop two web "$routes" 'count = 2  update = {canary: 1, min_healthy: 0s, drain: 0s}'
until_true "a canary waits" rollout_is paused
until_true "its version serves its own route" serves https://shop.test:8443/v2/a two
for text in one two; do until_true "a route of both versions reaches $text" serves https://all.test:8443/v1/a $text; done
for _ in 1 2 3 4; do
	same "the others reach only their own" "$(get https://shop.test:8443/v1/a) $(get https://shop.test:8443/v2/a)" "one two"
done
of a job promote shop >/dev/null && settle shop
until_true "the old route ends with the old tasks" eval '[ "$(code_of https://shop.test:8443/v1/a)" = 404 ]'
finish

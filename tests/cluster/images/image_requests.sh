#!/bin/bash
# What three nodes ask of a registry for a Compose project, and what works while the registry is down.
#   image_requests.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"

release() { # NAME VERSION
	make_image new.tar "{\"platforms\": [\"s390x\", \"own\"], \"Cmd\": [\"sleep\", \"600\"], \"StopSignal\": \"KILL\", \"Env\": [\"V=$2\"]}" \
		base "file:$1-$2"
	push new.tar "$registry/$1:latest"
}
# project SETTINGS: the service `web` runs on every node, and has these in place of `pull_policy: always`.
project() {
	local common='"network_mode": "host", "restart": "always", "x-clusterd": {"update": {"min_healthy": "0s"}}'
	echo "{\"name\": \"shop\", \"services\": {\"db\": {\"image\": \"$proxy/db\", $common},
		\"web\": {\"image\": \"$proxy/web\", \"deploy\": {\"mode\": \"global\"}, ${1:-\"pull_policy\": \"always\"}, $common}}}" >shop.json
}
compose() { ctl compose "$1" --json shop.json "${@:2}" 2>&1 </dev/null; }
up() { said=$(compose up --wait "$@") || fail "up has failed: $said"; }
asked() { grep -cE "$1" front/requests; }
start_agent() {
	HOME=$work bin/clusterd --data-dir "$work/$1" --listen 127.0.0.1:0 --name "$1" --role agent --join "$address" >>"$1.log" 2>&1 &
}
has_nodes() { [ "$(value "SELECT count(*) FROM node WHERE state = 'alive' AND cpu > 0")" = "$1" ]; }
start_registry registry
start_proxy front
release web 1
release db 1
start_node
start_agent b
start_agent c
patience=60 until_true "three nodes are ready" has_nodes 3
printf robot:sesame-open >front/login
ctl registry login "$proxy" -u robot <<<sesame-open >/dev/null || fail "cannot log in"

project
up
same "every node runs the image" "$(running shop_web node | sort -u | wc -l)" 3
same "a first up gets two manifests for each image" "$(asked 'GET index') $(asked 'GET manifest')" "2 2"
same "pull_policy gets no warning" "$(grep -c pull_policy <<<"$said")" 0
stop_node
start_node
: >front/requests
up
has "a second up changes nothing" "$said" "web: unchanged"
same "and only checks the tag that it follows, even after a restart" "$(grep -vE 'ping|token' front/requests)" "HEAD tag"

release web 2
release db 2
: >front/requests
up
same "a tag that has moved is an update" "$(ctl compose exec -p shop web sh -c 'echo $V' </dev/null)" 2
has "but not without a pull_policy" "$said" "db: unchanged"
same "it costs two manifests" "$(asked 'GET (index|manifest)')" 2
up --pull always
has "--pull replaces the policy" "$said" "db: updating"

# --- Which digest `missing` takes
# solo IMAGE POLICY: prints the version that a project with one service runs then.
solo() {
	echo "{\"name\": \"solo\", \"services\": {\"a\": {\"image\": \"$proxy/$1\", \"pull_policy\": \"$2\", \"network_mode\": \"host\",
		\"restart\": \"always\", \"x-clusterd\": {\"update\": {\"min_healthy\": \"0s\"}}}}}" >solo.json
	ctl compose up --wait --json solo.json >solo.out 2>&1 </dev/null || cat solo.out
	ctl compose exec -p solo a sh -c 'echo $V' </dev/null
}
release app 1
same "a missing tag is looked up" "$(solo app missing) $(step "image = \"$proxy/app\"" 'echo $V')" "1 1"
release app 2
pin=$(skopeo inspect --raw --tls-verify=false "docker://$registry/app" | sha256sum | cut -c 1-64)
same "a service keeps its digest when that leaves the name" "$(solo "app:latest@sha256:$pin" always) $(solo app missing)" "2 2"
release app 3
same "one that returns to a tag gets its last lookup, not an older job's digest" \
	"$(solo app always) $(solo db never) $(solo app never)" "3 2 3"
ctl compose down -p solo >/dev/null 2>&1

# --- `run` beside a running project
trio() { ctl compose "$1" --json trio.json "${@:2}" 2>>trio.out </dev/null; }
version_of_a() { ctl compose exec -p trio a sh -c 'echo $V' </dev/null; }
common="\"image\": \"$proxy/app\", \"network_mode\": \"host\", \"restart\": \"always\",
	\"x-clusterd\": {\"update\": {\"min_healthy\": \"0s\"}}"
needs() { echo "\"depends_on\": {\"$1\": {\"condition\": \"service_started\"}}"; }
echo "{\"name\": \"trio\", \"services\": {\"a\": {$common}, \"b\": {$common, $(needs a)}, \"c\": {$common, $(needs b)},
	\"tool\": {$common}}}" >trio.json
trio up --wait a
release app 4
same "other work looks up a moved tag" "$(step "image = \"$proxy/app\"" 'echo $V')" 4
same "run uses the digest that the project has" "$(trio run tool sh -c 'echo $V')" 3
trio up --wait --pull always a b
ctl job revert trio_a >/dev/null || fail "cannot revert"
ctl job stop trio_b >/dev/null
is_reverted() { [ "$(version_of_a 2>/dev/null)" = 3 ]; }
until_true "a is reverted" is_reverted
sed -i 's|"a": {"image|"a": {"environment": {"V": "edited"}, "image|' trio.json
same "run starts a dependency that is stopped" "$(trio run c echo ran) $(running trio_b node | wc -l)" "ran 1"
same "and leaves one that runs as it is" "$(version_of_a)" 3
ctl compose down -p trio >/dev/null 2>&1

# --- Without the registry
kill "$proxy_pid"
said=$(compose up --wait) && fail "up has not checked its tag"
has "up names the cause" "$said" "the registry cannot be reached"
has "and the remedy" "$said" 'pass `--pull missing` or set `pull_policy: missing`'
up --pull missing
has "which works" "$said" "web: unchanged"
has "so does run" "$(compose run web sh -c 'echo version $V')" "version 2"
project '"pull_policy": "never", "environment": {"LEVEL": "debug"}'
up
has "and a change with pull_policy: never" "$said" "web: updating"
sed -i 's|/web"|/web:other"|' shop.json
has "which refuses an unknown tag" "$(compose up --wait)" "the cluster does not have the image $proxy/web:other"
has "a wrong policy is refused" "$(compose up --wait --pull sometimes)" "--pull takes always, missing or never"
said=$(service pinned "image = \"$proxy/web\"")
digest=$(grep -o '@sha256:[0-9a-f]*' <<<"$said") || fail "job run names no digest: $said"
same "the digest that job run names needs no registry" "$(step "image = \"$proxy/web$digest\"" 'echo $V')" 2
compose down >/dev/null
printf '#!/bin/sh\necho cannot load a library >&2; exit 127\n' | tee bin/docker >bin/docker-compose
chmod +x bin/docker bin/docker-compose
has "a Compose that cannot start says why" "$(PATH=$work/bin:$PATH ctl compose up --wait 2>&1)" "docker-compose: cannot load a library"
stop_node
finish

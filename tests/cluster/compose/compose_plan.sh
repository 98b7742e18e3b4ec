#!/bin/bash
# What `compose up` says and refuses before it changes anything: its dry run, and the volumes that it would leave behind.
#   compose_plan.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/compose_lib.sh"
begin_cluster a
make_busybox_layer
make_image box.tar '{"StopSignal": "KILL"}' base
push box.tar library/box:latest
mkdir -p app/{data,certs,spare} ci && cd app || exit 1
app=$PWD
echo old | tee data/rows certs/cert spare/file >/dev/null
echo 'a long password' >../password
head -c 4M /dev/zero >certs/large # too large to travel in the request

bind() { echo "{\"type\": \"bind\", \"source\": \"$app/$1\", \"target\": \"$2\", \"read_only\": ${3:-false}}"; }
service() { # NAME MOUNTS [JOB SETTINGS]
	echo "\"$1\": {\"image\": \"box\", \"restart\": \"always\", \"command\": [\"sleep\", \"1000\"], \"volumes\": [$2],
	 \"secrets\": [{\"source\": \"pw\"}], \"x-clusterd\": {\"update\": {\"min_healthy\": \"100ms\"}${3:+, $3}}}"
}
project() (IFS=, && echo "{\"name\": \"${name:-app}\",
 \"secrets\": {\"pw\": {\"file\": \"$app/../password\"}}, \"services\": {$*}}" >"$work/app.json")
compose() { "$CLUSTERCTL" --timeout $((90 * slowness))s compose --json "$work/app.json" "$@" </dev/null; }
said() { compose "$@" 2>&1; echo "[$?]"; }
must() { compose "$@" >"$work/out" 2>&1 || fail "$* has failed: $(cat "$work/out")"; }
stored() {
	local table
	for table in image kv volume secret process project_revision file_upload; do "$CLUSTERCTL" sql "SELECT * FROM $table"; done
	find "$work/a" -path '*/volumes/*' -o -type f -size 4096k
}
route='"route": {"host": "app.test", "port": 80}, "health": {"exec": ["true"], "interval": "100ms"}'
web=$(service web "$(bind certs /certs true)" "$route")
db=$(service db "$(bind data /data), $(bind spare /spare), {\"type\": \"volume\", \"target\": \"/own\"}" '"seed": "once"')
name=app

project "$web" "$db"
before=$(stored)
plan=$(said up --dry-run)
has "a dry run names an import" "$plan" "$app/data would be imported"
has "and a secret" "$plan" "app.pw"
same "and exits with 1" "${plan##*$'\n'}" "[1]"
same "its JSON has the imports" \
	"$(compose up --dry-run --output json | python3 -c 'import json, sys; print(len(json.load(sys.stdin)["imports"]))')" 2
same "it stores nothing" "$(stored)" "$before"
must up --wait
must up --dry-run
ok "after an up, the plan is empty"

must exec db sh -c 'echo new | tee /data/rows /own/rows'
project "$db"
cd ../ci || exit 1
mv "$app" "$app.away"
sed -i "s|$app/../password|$PWD/../password|" "$work/app.json"
has "a machine without the sources changes no mount" "$(said up --wait)" "db: unchanged"
mv "$app.away" "$app" && cd "$app" || exit 1

project "$web" "$db" "$(service renew "$(bind certs /certs)")"
has "run names who has only a copy" "$(said run renew sh -c 'echo new >/certs/cert')" "web has only a copy of $app/certs"
project "$web" "$db"
must up -d web
same "its remedy works" "$(compose exec web cat /certs/cert)" new

name=staging project "$(service web "" "$route")"
has "a project cannot have another's route" "$(said up --wait | xargs -d '\n' | grep -F '[1]')" "app.test"

moved=$(service db "$(bind storage /data)")
project "$web" "$moved"
refusal=$(said up --wait)
has "a project keeps a written import" "$refusal" "error: this file leaves behind the volume app_bind-data"
has "and an anonymous volume" "$refusal" "--abandon-volume own"
same "but not an unwritten one" "$(grep -c spare <<<"$refusal")" 0
same "a dry run tells a refusal from a change" "$(said up --dry-run | tail -n 1)" "[2]"
same "the service still has its data" "$(compose exec db cat /data/rows)" new
has "its plan has the refusal" "$(said up --dry-run --output json)" '"refusals":["a written volume would be left behind'
project "$web" "$moved" "$(service backup "$(bind data /backup)")"
has "it does not help that another service has the volume" "$(said up --wait)" "--abandon-volume app_bind-data"
project "$web"
has "a removed service counts too" "$(said up --wait --remove-orphans)" "nothing has changed"
project "$web" "$moved"
has "each volume must be given up" "$(said up --wait --abandon-volume own | tail -n 2 | xargs -d '\n')" "--abandon-volume app_bind-data"
must up --wait --abandon-volume own --abandon-volume "$(grep -o 'app_bind-data[a-z0-9_-]*' <<<"$refusal" | head -n 1)"
project "$web" "$moved"
must up --wait
ok "a volume is left behind only once"
must exec db sh -c 'echo newer >/data/rows'
must up --wait --scale db=0
ok "scaling to 0 leaves no volume behind"
must up --wait
must down
project "$web"
has "the services before a down still count" "$(said up --wait)" "--abandon-volume app_bind-storage"
finish

#!/bin/bash
# A Compose project that release 0.11 has stored without like_docker changes to Docker's behaviour only
# when its user confirms that, and then loses no data. tests/servers/compose_builds.sh covers its builds.
#   compose_mode.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
released=$("$(dirname "$0")/../../tools/released-build" 0.11 clusterd clusterctl) || exit
old=$released/tools/clusterctl/clusterctl
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/compose/compose_lib.sh"
CLUSTERD=$released/src/daemon/clusterd CLUSTERCTL=$old begin_cluster a
make_busybox_layer
make_image box.tar '{"Cmd": ["sleep", "1000"], "StopSignal": "KILL"}' base
push box.tar library/box:latest

service() { echo "\"$1\": {\"image\": \"box\", \"x-clusterd\": {\"update\": {\"min_healthy\": \"100ms\"}}${2:+, $2}}"; }
write() (IFS=, && echo "{\"name\": \"$name\", ${option:+\"x-clusterd\": {\"like_docker\": $option\},} \"services\": {$*}}" >"$name.json")
ctl() { "${client:-$CLUSTERCTL}" --timeout $((60 * slowness))s "$@" </dev/null; }
said() { ctl compose --json "$name.json" "$@" 2>&1; echo "[$?]"; }
must() { ctl compose --json "$name.json" "$@" >"$work/out" 2>&1 || fail "$* has failed: $(cat "$work/out")"; }
data() { ctl compose -p "$name" exec "$1" ls /data; }
concerned() { grep -F -- "$1" <<<"$refusal" | sed 's/^- //; s/:.*//'; }
stored() { for table in kv volume process project_revision; do ctl sql "SELECT * FROM $table"; done && allocations; }
volume='"volumes": [{"type": "volume", "target": "/data"}]'
db=$(service db "$volume, \"pull_policy\": \"missing\"")
cache=$(service cache "$volume, \"restart\": \"always\"")
web=$(service web '"scale": 2')

name=shop
write "$db" "$cache" "$web" "$(service orphan '"restart": "always"')"
client=$old must up
must exec db touch /data/rows
must exec cache touch /data/pages
write "$db" "$cache" "$web"
before=$(allocations)
stop_member a
restart a
until_true "the cluster is upgraded" is a 1 "SELECT value >= 13 AS upgraded FROM meta WHERE key = 'machine_version'"
same "the project keeps running" "$(data db) $(ctl compose -p shop ps -q | wc -l) $(allocations)" "rows 5 $before"

# --- Before the confirmation
before=$(stored)
refusal=$(said up -d)
has "up is refused" "$refusal" $'`x-clusterd: {like_docker: true}` into the file\n[1]'
same "it names the services that follow a tag" "$(concerned 'no longer follows')" "cache, orphan, web"
same "those that would stay exited" "$(concerned 'no longer restarted')" "orphan, web"
same "those that the file lacks" "$(concerned 'skip a service')" orphan
same "those with anonymous volumes" "$(concerned 'anonymous volumes' | tr -d , | xargs -n 1 | sort | xargs)" "cache db"
same "and no build, because it has none" "$(concerned 'no longer build')" ""
for command in down "down --volumes" "scale web=3" "run db true"; do
	# shellcheck disable=SC2086 # a command and its arguments
	has "$command is refused" "$(said $command)" $'into the file\n[1]'
done
refusal=$(ctl compose -p shop down 2>&1)
same "without the file, down still tells of the next up" "$(concerned 'no longer follows')" "cache, db, orphan, web"
has "a dry run shows the plan and the refusal" "$(said up --dry-run | tr '\n' ' ')" "shop_web: updated"
same "with the exit code of a refusal" "$(said up --dry-run | tail -n 1)" "[2]"
same "unless it is confirmed" "$(said up --dry-run --like-docker | tail -n 1)" "[1]"
has "convert tells of the changed restarts" "$(said convert)" "services.web: it has no \`restart\`"
option=false write "$db" "$cache" "$web"
for command in up down; do
	has "like_docker: false is refused by $command" "$(said $command --like-docker)" "like_docker cannot be false"
done
write "$db" "$cache" "$web"
same "none of that has changed anything" "$(stored)" "$before"
has "stop says that it spares a service" "$(said stop)" "are left as they are"
has "start says that it no longer waits" "$(said start)" "unlike in release 0.11"
same "but not with --wait" "$(said start --wait | grep -c unlike)" 0
same "both keep the data" "$(data db) $(data cache)" "rows pages"

# --- The option confirms it
web=$(service web '"scale": 2, "restart": "always"')
write "$db" "$cache" "$web"
before=$(allocations)
must up --wait --like-docker
same "a file that follows the advice restarts nothing" "$(allocations)" "$before"
write "$db" "$cache" "$web" "$(service new "$volume")"
must up --wait
must exec new touch /data/mark
must down --remove-orphans
must up --wait
same "down keeps the earlier anonymous volumes, and renews a later one" "$(data db) $(data cache) $(data new)" "rows pages "
client=$old ctl compose -p shop down 2>/dev/null || fail "the down of 0.11 has failed"
client=$old must up db
must up --wait
same "the clusterctl of 0.11 undoes nothing" "$(data db) $(data cache)" "rows pages"
must up --wait -V cache
same "-V renews a volume" "$(data db) $(data cache)" "rows "
must exec cache touch /data/pages
must down
must up --wait
same "and from then on, so does down" "$(data db) $(data cache)" "rows "
must down --volumes
must up --wait db
must exec db touch /data/rows
must down
must up --wait db
same "as it does after down --volumes" "$(data db)" ""
must down

# --- The file confirms it, with a down as the first command
name=blog
write "$db"
client=$old must up
must exec db touch /data/posts
option=true write "$db"
must down
write "$db"
must up --wait
same "the key is needed only once, and the data stays" "$(data db)" posts
must down

# --- A project that has only had a run was built each time too
name=tests
write "$db"
client=$old must run db true
has "its run is refused" "$(said run db true)" "is not confirmed"
must run --like-docker db true
must run db true

# --- These need no confirmation
name=chosen
option=true write "$db"
client=$old must up --wait
must exec db touch /data/mark
write "$db"
must down
must up --wait
same "a project that had the key keeps Docker's behaviour" "$(data db)" ""
must down
name=fresh
write "$db"
must run db true
must up --wait
must down
ok "a new project needs no key"
finish

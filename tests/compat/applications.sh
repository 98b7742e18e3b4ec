#!/bin/bash
# A Compose project behind the ingress, and a backup of it, outlive the upgrade of their node from a release. An unchanged
# `up` then restarts nothing, and `enable` orders no certificate. tools/checks/upgrade.sh runs this.
#   applications.sh BUILD RELEASED_BUILD
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables shared with the sourced files
new=$(realpath "$1") old=$(realpath "$2") compat=$(cd "$(dirname "$0")" && pwd)
use() { CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$1/tools/clusterctl/clusterctl; } # BUILD
use "$old"
# shellcheck source=/dev/null
. "$compat/../cluster/compose/compose_lib.sh"
# shellcheck source=/dev/null
. "$compat/../cluster/ingress/ingress_lib.sh"
oldest_version=$(sed -n 's/^#define MACHINE_VERSION_OLDEST //p' "$compat/../../src/records/version.h")
export COMPAT_PASSWORD='correct horse battery' XDG_CACHE_HOME=$work/cache
begin_cluster a
start_pebble 3600
make_busybox_layer
make_image box.tar '{"Cmd": ["httpd", "-f", "-h", "/state"], "StopSignal": "KILL"}' base
push box.tar library/box:latest
cp -r "$compat/project" . && cd project || exit 1

compose() { sed "s|@|$PWD|; ${edit:-}" compose.json | "$CLUSTERCTL" --timeout 2m compose --json - "$@" 2>&1; }
up() { compose up --wait "$@" >"$work/up" || fail "up has failed: $(cat "$work/up")"; }
enable_ingress() { timeout=2m of a ingress enable "${acme[@]}" >"$work/enable.log" 2>&1 || fail "the ingress does not start"; }
in_service() { "$CLUSTERCTL" compose -p shop exec "$1" sh -c "$2" </dev/null 2>&1; }
tasks() { for job in shop_db shop_web clusterd_ingress; do tasks_of $job; done; }
is_served() { serves https://shop.example.com/first "from the image"; }
has_new_version() { [[ $(status_field a machine_version) -gt $version ]]; }
back_up() { timeout=5m of a backup run >"$work/backup.log" 2>&1 || fail "the backup has failed"; }

enable_ingress
up
until_true "the project is served over HTTPS" is_served
in_service web 'echo changed >>/seed/file'
printf compatible | of a secret put password >/dev/null
timeout=2m of a backup configure --repository "$work/repository" --password-secret password >/dev/null || fail "no repository"
back_up
before=$(tasks) serial=$(serial_of shop.example.com) version=$(status_field a machine_version)

use "$new"
if [ "$version" -ge "$oldest_version" ]; then stop_member a || fail "the old node did not stop cleanly"; else stop_with_tasks a; fi
PATH=$(dirname "$CLUSTERCTL"):$PATH
restart a
until_true "the cluster is upgraded" has_new_version
until_true "the project is still served" is_served
if [ "$version" -ge "$oldest_version" ]; then
	CLUSTERCTL=$old/tools/clusterctl/clusterctl up
	same "the old client's up restarts nothing" "$(tasks)" "$before"
fi
before=$(tasks)
up --like-docker
same "the new client's up restarts nothing" "$(tasks)" "$before"
enable_ingress
until_true "the new ingress serves the project" is_served
same "the migration has run once" "$(in_service db 'cat /data/runs')" "from the image"
same "the network still resolves names" "$(in_service web 'wget -qO- db/first')" "from the image"

edit=s/live/changed/ up
same "a change is rolled out" "$(in_service web 'echo $MODE')" changed
same "and keeps the data" "$(in_service web 'cat /seed/file /etc/app.conf' | xargs)" "first changed listen = 80"
until_true "the new task is served" is_served
same "with the first certificate" "$(serial_of shop.example.com)" "$serial"
if [ "$version" -ge 6 ]; then # release 0.5 has revisions, and imports ./seed
	"$CLUSTERCTL" --timeout 2m compose -p shop revert >"$work/revert.log" 2>&1 || fail "revert has failed"
	same "the release's revision returns, without a second import" "$(in_service web 'echo $MODE $(cat /seed/file)')" "live first changed"
	echo second >seed/file
	has "an import still refuses to replace what a task has written" "$(compose up --wait)" "seed:"
fi
back_up
# Since state machine version 12, `backup configure` takes a backup too.
has "the repository has the backups of both releases" "$(timeout=5m of a backup verify 2>&1)" "verified $((version >= 12 ? 3 : 2)) backups"
compose down --volumes >"$work/down.log" || fail "down has failed"
of a ingress disable >/dev/null || fail "the ingress does not stop"
finish

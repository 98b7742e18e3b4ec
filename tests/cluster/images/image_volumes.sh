#!/bin/bash
# Volumes in `mounts`, `health = image` and terminals.
#   image_volumes.sh CLUSTERD CLUSTERCTL [unprivileged]
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 mode=${3:-root}
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"

mkdir -p first/srv/inner second/srv declared
echo page | tee first/srv/{index,deleted} >first/srv/inner/file
ln -s index second/srv/link
touch second/srv/.wh.deleted
chmod 750 second/srv
mkdir -p first/kinds/{a,b}
echo one >first/kinds/a/file
ln first/kinds/a/file first/kinds/b/same
ln -s a/file first/kinds/link
mkfifo -m 666 first/kinds/fifo
touch -h -d @1000000 first/kinds/{link,fifo,a,b,.}
[ "$(id -u)" != 0 ] || chown -R 1234:1234 first/srv second/srv
make_image app.tar '{"Entrypoint": ["sh", "-c"], "Cmd": ["touch /tmp/well; exec sleep 600"], "StopSignal": "KILL",
	"Healthcheck": {"Test": ["CMD-SHELL", "test -e /tmp/well"], "Interval": 100000000, "Retries": 1000}}' base owned:first owned:second
mkdir -p site
touch site/index
mkdir -p linked/bin
echo 1 >linked/one
echo 2 >linked/two
ln -s ../one linked/bin/cli
python3 -c 'import tarfile
entry = tarfile.TarInfo("closed/shadow")
entry.mode = 0
with tarfile.open("closed.layer", "w") as layer:
    layer.addfile(entry)'
make_image closed.tar '{"Entrypoint": ["sh", "-c"]}' base tar:closed.layer
make_image plain.tar '{"Cmd": ["true"]}' base
app='image = "oci-archive:app.tar"'
run() { task "$app command = [\"$2\"] $1" | sed 's/\\n/ /g' | xargs -d '\n'; } # SETTINGS CODE
[ "$mode" = root ] && owner=1234 || owner=0
start_node

# --- A job's own volumes
same "a copy has the image's files, owners and modes" \
	"$(run 'mounts = {"/srv": {volume: "a", copy: true}}' 'cd /srv; ls -A; cat link inner/file; stat -c %u:%a . index; rm link')" \
	"index inner link page page $owner:750 $owner:644"
same "it is made only once" "$(run 'mounts = {"/srv": {volume: "a", copy: true}}' 'ls /srv')" "index inner"
"${as_daemon[@]}" mkdir "$data-volumes/t/a.0/.clusterd-filling"
same "unless it was interrupted" "$(run 'mounts = {"/srv": {volume: "a", copy: true}}' 'ls -A /srv')" "index inner link"
kinds='cd /kinds; test a/file -ef b/same && stat -c %h b/same; stat -c %a fifo; stat -c %Y link fifo b . | uniq'
same "it keeps hard links, modes and times" "$(run 'mounts = {"/kinds": {volume: "k", copy: true}}' "$kinds")" "2 666 1000000"
rm "$data-volumes/t/k.0/b/same"
"${as_daemon[@]}" mkdir "$data-volumes/t/k.0/.clusterd-filling"
same "also after an interruption" "$(run 'mounts = {"/kinds": {volume: "k", copy: true}}' "$kinds")" "2 666 1000000"
same "it includes a file that nobody may read" \
	"$(app='image = "oci-archive:closed.tar"' run 'mounts = {"/closed": {volume: "c", copy: true}}' 'ls /closed')" shadow
same "without one, a volume is empty" "$(run 'mounts = {"/srv": {volume: "b"}}' 'ls /srv; stat -c %u:%a /srv')" "$owner:750"
same "volumes nest, and may be read-only or mounted twice" \
	"$(run 'mounts = {"/m": {volume: "a", read_only: true}, "/m/inner": {volume: "b"}, "/again": {volume: "b"}}' \
		'touch /m/x /m/inner/y 2>&1 | grep -c Read-only; ls /again')" "1 y"
same "a read-only shipped directory gets the mount points that it lacks" \
	"$(run 'files = ["site"] mounts = {"/site": {file: "site", read_only: true}, "/site/a/b": {volume: "b"},
		"/site/c": {tmpfs: 1MiB}, "/site/d": {file: "site/index"}}' \
		'touch /site/x /site/c/x 2>&1 | grep -c Read-only; ls /site/a/b; test -f /site/d && echo file')" "1 y file"
seeded='files = ["linked"] mounts = {"/srv": {volume: "l", file: "linked"}}'
same "a seed keeps its links" "$(run "$seeded" 'readlink /srv/bin/cli; cat /srv/bin/cli')" "../one 1"
ln -sfn ../two linked/bin/cli
same "and a new target is a new seed" "$(run "$seeded" 'cat /srv/bin/cli')" 2
has "a volume that hides a declared path warns, and runs" \
	"$(run "volumes = {a: \"$work/declared\"} read_only = \"$work/declared\"" "cat $work/declared/index")" 'hides the `read_only` path'
same "on the volume" "$(ctl job logs t 2>/dev/null)" page
refuses() { has "$1 is refused" "$(run "$1" true)" "$2"; }
refuses 'mounts = {"/a": {volume: "a/b"}}' "letters, digits"
refuses 'mounts = {"/a": {volume: "a", host: "/srv"}}' 'but no `host`'
refuses 'volumes = {b: "/srv/index"}' "cannot mount a directory at /srv/index, because /srv/index is not a directory"
refuses 'mounts = {"/m": {volume: "a"}, "/m/index/x": {tmpfs: 1MiB}}' "because /m/index is not a directory"
refuses 'files = ["site"] mounts = {"/srv": {file: "site/index"}}' "cannot mount a file at /srv, because that is a directory"
refuses 'mounts = {"/m": {volume: "a", read_only: true}, "/m/new": {tmpfs: 1MiB}}' "the read-only mount /m lacks that path"
refuses 'volumes = {a: "/a"} mounts = {"/b": {volume: "a", shared: true}}' "both a shared volume"

# --- A shared volume
service writer "$app"' health = image update = {drain: 0s} count = 2 mounts = {"/srv": {volume: "site", shared: true, copy: true}}' >/dev/null
until_true "two tasks with a shared volume pass the image's health check" eval '[ "$(running writer healthy | xargs)" = "1 1" ]'
allocation=$(running writer | head -n 1)
inside() { ctl allocation exec "$allocation" "$@" 2>&1 | tr -d '\r'; }
inside -- sh -c 'echo changed >/srv/index' </dev/null
same "another job and user see their writes, and take nothing over" \
	"$(run 'user = "55:1234" mounts = {"/site": {volume: "site", shared: true}}' 'cat /site/index; stat -c %a /site')" "changed 750"
same "so the owner stays" "$(inside -- stat -c %u /srv </dev/null)" "$owner"
has "the list shows it in use" "$(ctl volume list all-jobs)" "in use"
has "and so does the job's status" "$(ctl job status writer | tr -s ' ')" "site shared test"
has "it cannot be forgotten" "$(ctl volume forget all-jobs site 2>&1)" "in use by job"
kill_node
start_node
has "or exported, also after a restart" "$(ctl volume export all-jobs site 2>&1 >/dev/null)" "the task is running"

# --- Health and terminals
inside -- rm /tmp/well </dev/null
until_true "the image's check goes on, and can fail" eval '[ "$(running writer healthy | sort | xargs)" = "0 1" ]'
has "a command gets a terminal of the task's own" \
	"$(TERM=vt52 inside -t -- sh -c 'echo $(tty) $TERM $(stty size </dev/tty) >&2' </dev/null | xargs)" "/dev/pts/0 vt52"
same "which passes on keys, sizes and the exit code" \
	"$(python3 "$images_here/use_terminal.py" "$CLUSTERCTL" --data-dir "$data" allocation exec "$allocation" -t -- sh)" "exit code 7"
stop_job writer
until_true "its tasks end" has_ended writer
same "a shared volume that is not in use can be deleted" "$(ctl volume delete all-jobs site 2>&1; ls "$data-volumes/all-jobs")" ""
service none 'image = "oci-archive:plain.tar" health = {image: true, interval: 1s} retries = 0' >/dev/null
until_true "an image without a check is reported" eval 'ctl job status none | grep -q "has no HEALTHCHECK"'
service host 'exec = ["sleep", "600"]' >/dev/null
until_true "a program of the host runs" is_running host
allocation=$(running host)
has "it gets a terminal too, whose input can end" "$(printf 'a b' | inside -t -- sh -c 'test -t 1 && wc -w')" 2
stop_job host
stop_node
finish

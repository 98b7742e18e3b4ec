#!/bin/bash
# Where the data of a Compose project goes: imports of relative paths, their later changes, and absolute paths.
#   storage.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/compose_lib.sh"
srv=$work/jobs/srv
mkdir -p "$srv" "$work/srv-b"
launch() { # b has its own $srv
	local own=()
	[ "$1" != b ] || own=(unshare --mount sh -c 'mount --bind "$0" "$1" && shift && exec "$@"' "$work/srv-b" "$srv")
	exec nsenter --net="$networks/$1" "${own[@]}" "${@:2}"
}
begin_cluster a b
make_busybox_layer
make_image box.tar '{"Cmd": ["sleep", "1000"], "StopSignal": "KILL"}' base
push box.tar library/box:latest
mkdir app && cd app || exit 1

bind() { # SOURCE TARGET [ro]
	local source=$1
	[[ $source == /* ]] || source=$PWD/$source
	echo "{\"type\": \"bind\", \"source\": \"$source\", \"target\": \"$2\"${3:+, \"read_only\": true}}"
}
quick='"update_config": {"monitor": "0s"}'
service() { # NAME MOUNTS [KEYS]
	local deploy=", \"deploy\": {$quick}"
	[[ ${3:-} != *'"deploy"'* ]] || deploy=
	echo "\"$1\": {\"image\": \"box\", \"network_mode\": \"host\", \"volumes\": [$2]$deploy${3:+, $3}}"
}
on_node() { echo "\"deploy\": {$quick, \"placement\": {\"constraints\": [\"node.hostname == $1\"]}}"; }
define() { (IFS=, && echo "{\"name\": \"$name\", ${top:-} \"services\": {$*}}") >"$work/project.json"; }
compose() { "$CLUSTERCTL" --timeout $((60 * slowness))s compose --json "$work/project.json" "$@" </dev/null 2>&1; }
up() { compose up --wait "$@" >"$work/up" || fail "up has failed: $(cat "$work/up")"; }
refused() { compose up --wait >"$work/up" && fail "$1: up has succeeded"; has "$1" "$(cat "$work/up")" "$2"; }
in_service() { "$CLUSTERCTL" compose -p "$name" exec "$1" sh -c "$2" </dev/null 2>&1; }
down() { "$CLUSTERCTL" compose -p "$name" down 2>/dev/null; }
node_of() {
	value_of a "SELECT n.name FROM allocation a JOIN job j ON j.id = a.job JOIN node n ON n.id = a.node
		WHERE j.name = '${name}_$1' ORDER BY a.id DESC LIMIT 1"
}
listing='find . -exec stat -c "%n %F %a %u:%g %Y %h" {} + | sort; readlink link; cat base/rows'

# --- The first import
name=first
mkdir -p data/{base,empty,many} && echo rows >data/base/rows && ln data/base/rows data/second-name
(cd data/many && seq 5001 | xargs touch)
ln -s /nowhere data/link && touch data/-dash $'data/\xff' data/back\\nslash
chown -hR 999:998 data && chmod 700 data && chmod 2750 data/base && touch -d 2001-02-03 data/base/rows data/empty
mkdir tools && echo x >tools/setuid && chmod 6755 tools/setuid && mknod tools/null c 1 3
cp "$work/a/token" tools/stolen && echo 'a long password' >tools/password
top="\"secrets\": {\"pw\": {\"file\": \"$PWD/tools/password\"}}," define \
	"$(service db "$(bind data /data), $(bind tools /tools)" "$(on_node b), \"secrets\": [{\"source\": \"pw\"}]")"
up
same "an import keeps names, kinds, modes, owners, times and links" "$(in_service db "cd /data; $listing" | cksum)" \
	"$(cd data && LC_ALL=C busybox sh -c "$listing" | cksum)"
same "it drops setuid bits, devices, tokens and secrets" "$(in_service db 'cd /tools; stat -c "%n %a" *')" "setuid 755"
same "up names what it leaves out" "$(grep -c 'leaving out' "$work/up")" 3
same "no other node gets the files" "$(find "$work"/a* -name rows -o -name 5001)" ""
before=$(allocations)
in_service db 'echo more >>/data/base/rows'
touch data/base/rows
up
same "a second up restarts and sends nothing" "$(allocations) $(grep -c importing "$work/up")" "$before 0"
mv data data.old
up
same "the source can be removed" "$(allocations) $(in_service db 'echo $(cat /data/base/rows)')" "$before rows more"
down

# --- Later changes, by a token with the role write
name=dags
of a token create writer --role write >"$work/writer"
compose() {
	inside a "$CLUSTERCTL" --address "$(address_of a)" --token-file "$work/writer" --timeout $((60 * slowness))s \
		compose --json "$work/project.json" --project-directory "$PWD" "$@" </dev/null 2>&1
}
dags() { define "$(service web "$(bind dags /dags), $(bind note /note)" "${1:-}")" "$(service worker "$(bind dags /dags)")"; }
content() { in_service worker 'cd /dags; echo $(grep -r . * | sort)'; }
mkdir -p dags/old && echo 1 | tee dags/{a,b,c,old/d} >note
dags
up
in_service web 'mkdir /dags/made; chown 7 /dags/a'
echo 2 | tee dags/b >note && rm -r dags/old
up
same "a change replaces what no task has changed" "$(content) $(in_service web 'echo $(cat /note; ls /dags)')" "a:1 b:2 c:1 2 a b c made"
has "up names what it removes" "$(cat "$work/up")" "removed: old/d"
read -r _ volume copy < <(grep -o 'put-back dags_bind-dags[^`]*' "$work/up")
same "which is an outdated copy" "$(of a volume list | grep -c "$copy-re.* outdated")" 2
same "that can be exported" "$(of a volume export all-jobs "$copy-removed" --node a | tar -xO ./old/d)" 1
echo 1 >dags/b
up
same "and so does a return to earlier files" "$(content)" "a:1 b:1 c:1"
in_service web 'echo task | tee /dags/a >/dags/made/cache'
echo 3 | tee dags/b >dags/new && rm dags/c
before=$(allocations)
refused "a change on both sides fails" 'seed: {./dags: once}'
same "before it changes anything" "$(allocations) $(content)" "$before a:task b:1 c:1 made/cache:task"
dags '"x-clusterd": {"seed": {"./dags": "once"}}'
up
same "once keeps the volume, and restarts nothing" "$(allocations) $(content)" "$before a:task b:1 c:1 made/cache:task"
dags '"x-clusterd": {"seed": {"/dags": "sync"}}'
old_worker=$(tasks_of dags_worker)
compose up --wait web >"$work/up" || fail "$(cat "$work/up")"
until_true "sync stops a task that is not updated, which returns without a restart policy" \
	eval '[ "$(tasks_of dags_worker)" != "$old_worker" ] && in_service worker true'
same "it copies only the client's changes, and deletes nothing" "$(content)" "a:task b:3 c:1 made/cache:task new:3"
same "the other task had ended before" "$(value_of a "SELECT (SELECT max(finished_ms) FROM allocation WHERE backup_stop)
	<= (SELECT min(started_ms) FROM allocation WHERE id IN ($(tasks_of dags_web))) AS ok")" 1
has "put-back refuses an unknown copy" "$(of a volume put-back "$volume" other 2>&1)" "no files that were set aside"
copy=$(of a volume put-back "$volume" "$copy" 2>&1 | grep -o "$volume-old-[0-9]*")
same "one command brings files back" "$(content)" "a:task b:1 c:1 made/cache:task new:3 old/d:1"
of a volume delete all-jobs "$copy-removed" --node a || fail "what it has displaced cannot be deleted"
same "and the stamp is still right" "$(of a volume list | grep -c "$volume .* in use")" 1
down

# --- Paths within each other
name=nested
mkdir -p site/uploads store/db elsewhere && echo page >site/index && echo 1 | tee site/uploads/photo store/db/rows >elsewhere/file
ln -s ../elsewhere store/link
inner=$(service inner "$(bind store/db /db), $(bind store/new /new), $(bind store/link /link), $(bind site/uploads /uploads)")
define "$inner" "$(service outer "$(bind store /store), $(bind site /site ro)")"
up
in_service inner 'echo 2 | tee /db/rows /new/file >/uploads/photo'
same "nested paths share their changes" "$(in_service outer 'echo $(cat /store/db/rows /store/new/file /site/uploads/photo)')" "2 2 2"
same "a linked directory is imported by itself" "$(in_service inner 'cat /link/file')" 1
echo changed >site/index
up
same "a read-only path around a volume is still configuration" "$(in_service outer 'echo $(cat /site/index /site/uploads/photo)')" "changed 2"
down
define "$inner"
up
same "a path keeps its data when the one around it leaves the file" "$(in_service inner 'cat /db/rows')" 2
down
volume=$(echo "$work"/a-volumes/all-jobs/nested_bind-store-????????.0)
rm -r "$volume/db" && ln -s "$PWD/elsewhere" "$volume/db"
refused "a part that has become a link is not mounted" "leads through a link"
down

# --- A path finds the volumes that exist, whatever the file mounted before
name=known
once='"x-clusterd": {"seed": "once"}'
mkdir -p var/{my-db.1/sub,é} var-old && echo 1 | tee var/my-db.1/sub/rows >var-old/rows && ln -s var/my-db.1 alias
define "$(service web "$(bind var/my-db.1 /db), $(bind var-old /old), $(bind var/é /e)" "$once")"
up
in_service web 'echo task >/db/sub/rows'
down
define "$(service web "$(bind var /var)" "$once")"
refused "a volume whose name does not show its path must be mounted" "may hold the data of a path within"
define "$(service web "$(bind var /var), $(bind var/é /e)" "$once")" "$(service reader "$(bind var/my-db.1/sub /sub ro)")"
up
same "a wider path and a read-only part show the volume" "$(in_service web 'cat /var/my-db.1/sub/rows') $(in_service reader 'cat /sub/rows')" "task task"
echo new >var/conf
define "$(service web "$(bind var /var), $(bind var/é /e), $(bind var/conf /conf ro)" "$once")"
refused "a new file in a volume with once is not replaced by a directory" "lacks it"
define "$(service web "$(bind alias /db)")"
refused "a link does not get a second volume" "through a symbolic link"
down

name=mixed
mkdir -p blog/up && echo 1 | tee blog/{code,up/photo} >/dev/null
define "$(service web "$(bind blog /blog), $(bind blog/up /up)" '"x-clusterd": {"seed": {"./blog": "sync", "./blog/up": "once"}}')"
up
echo 2 >blog/up/photo
up
same "a change below once is not imported" "$(grep -c importing "$work/up")" 0
echo 2 >blog/code
up
same "while the path around it is synced" "$(in_service web 'echo $(cat /blog/code /blog/up/photo /up/photo)')" "2 1 1"
define "$(service web "$(bind blog /blog)" '"x-clusterd": {"seed": "sync"}')"
echo 3 >blog/code && mkdir -p blog/lib/.git && touch blog/lib/.git/config
has "run says that its files are old" "$(compose run web true)" "blog has changed"
up
same "once outlasts its mount, and .git stays out" "$(in_service web 'echo $(cat /blog/code /blog/up/photo; ls -A /blog/lib)')" "3 1"
up --sync "$(sed -n 's/.* --sync //p' "$work/up")" --sync blog/typo
same "only a --sync that matches nothing gets a warning" "$(grep -o -e '--sync .* has no effect' "$work/up")" "--sync blog/typo has no effect"
same "until it is synced on purpose" "$(in_service web 'cat /blog/up/photo')" 2
down
of a volume delete all-jobs "$(value_of a "SELECT name FROM volume WHERE name GLOB 'mixed_*'")"
has "revert refuses a deleted volume" "$("$CLUSTERCTL" --timeout $((60 * slowness))s compose -p mixed revert 2>&1)" "has been deleted"

# Paths of the host need admin.
compose() { "$CLUSTERCTL" --timeout $((60 * slowness))s compose --json "$work/project.json" "$@" </dev/null 2>&1; }
name=apart
mkdir "$srv/lib" && echo 1 >"$srv/lib/f" && ln -s "$srv/lib" lib
define "$(service migrate "$(bind lib /lib1)" '"command": ["grep", "1", "/lib1/f"]')" "$(service web "$(bind lib /lib1), $(bind "$srv/lib" /lib2)" \
	'"depends_on": {"migrate": {"condition": "service_completed_successfully"}}')"
up
has "an absolute path is not the import" "$(cat "$work/up")" "does not share changes with the volume"
has "nor is another project's mount" "$(cat "$work/up")" "lib is outside the project"
echo 2 >lib/f
refused "a failed migration leaves new files" "web keeps its old version, but already has the new files"
down

# --- Absolute paths.
name=paths
mkdir -p "$work/srv-b"/{photos,both} "$srv"/{music,both}
echo photo >"$work/srv-b/photos/one"
top='"volumes": {"index": {"name": "index"}},'
index='{"type": "volume", "source": "index", "target": "/index"}'
define "$(service search "$index")" "$(service photos "$(bind "$srv/photos" /photos), $index" '"x-clusterd": {"backup": {"/photos": "live"}}')" \
	"$(service both "$(bind "$srv/both" /both)")" "$(service new "$(bind "$srv/new" /new)")"
up
same "a service runs where its path is, with those that share its volumes" \
	"$(node_of photos) $(node_of search) $(in_service photos 'cat /photos/one')" "b b photo"
has "of several nodes, the client's is chosen" "$(cat "$work/up")" "both: placed on a; $srv/both is on a, b"
has "up says where it creates a path" "$(cat "$work/up")" "new: $srv/new does not exist on a"
same "backup names a path by its target" "$(value_of a "SELECT key FROM job_setting, json_each(job_setting.value) WHERE setting = 'backup'")" "$srv/photos"
before=$(allocations)
mkdir "$srv/photos"
up
same "a service that is placed stays" "$(allocations)" "$before"
down
name=split top='' define "$(service web "$(bind "$srv/music" /music), $(bind "$srv/photos/one" /one)")"
refused "paths on two nodes are refused" "$srv/music is on a; $srv/photos/one is on b"

# --- Volumes that are filled from `files`, as in release 0.4
name=old top=''
mkdir code && echo 1 | tee code/main >note
old() { define "$(service web "$(bind code /code), $(bind note /note)" "${1:-}")"; }
old
compose convert --dir "$work/old" >/dev/null && of a job run "$work/old/compose.flow" >/dev/null
same "convert links only what the text names" "$(cd "$work/old" && echo *)" "code compose.flow note"
until_true "the old form runs" in_service web 'echo task | tee /code/cache >/note'
echo 2 >code/main
up --like-docker # as for any project that `up` has not started
same "it keeps its content, with a warning" "$(grep -c 'code differs' "$work/up") $(in_service web 'cat /code/main')" "1 1"
old '"x-clusterd": {"seed": {"code": "sync", "note": "once"}}'
up
same "its first sync replaces nothing, and says so" "$(grep -c 'keeps every file' "$work/up") $(in_service web 'cat /code/main')" "1 1"
echo 3 >code/main
has "convert warns of a changed import" "$(compose convert)" "code has changed since its last import"
up
same "later changes are copied" "$(in_service web 'echo $(cat /code/main /code/cache /note)')" "3 task task"
down

# --- What to know before moving in
name=moving
top='"volumes": {"index": {}},' define "$(service web "$index, $(bind code /code), "'{"type": "volume", "target": "/cache"}' '"user": "472"')"
empty() { sed -n 's/^volume \(.*\): starts empty.*/\1/p' | xargs; }
same "convert names the volumes that would start empty" "$(compose convert | empty)" "all-jobs moving_index moving_web cache"
up
same "so does up, but only once" "$(empty <"$work/up"); $(compose up --wait | empty)" "all-jobs moving_index moving_web cache; "
has "a user who does not own an import gets a remedy" "$(cat "$work/up")" "if the user 472 must write there"
down

# --- An external volume
name=external
top='"volumes": {"index": {"name": "media", "external": true}},' define "$(service web "$index")"
refused "an external volume must exist" "clusterctl volume create media"
of a volume create media --node b 2>/dev/null
up
same "volume create chooses its node" "$(node_of web)" b
has "it can be repeated" "$(of a volume create media 2>&1)" "is on b"
has "but does not move the volume" "$(of a volume create media --node a 2>&1)" "already exists on b"
down
finish

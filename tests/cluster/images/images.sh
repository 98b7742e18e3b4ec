#!/bin/bash
# Jobs, steps and pools in container images, under a root daemon or an unprivileged one.
#   images.sh CLUSTERD CLUSTERCTL [unprivileged|bubblewrap]
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 mode=${3:-root}
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"

mkdir -p first/srv/old second/srv/old second/etc bare
touch first/srv/{deleted,kept,old/file} second/srv/{.wh.deleted,old/.wh..wh..opq,old/new}
ln -s /run/nowhere second/etc/resolv.conf
mkdir -p links/{run,var} && ln -s /run links/var/run && ln -s ../run/./data links/var/data
make_image app.tar '{"Entrypoint": ["echo", "entry"], "Cmd": ["command"], "Env": ["A=image", "B=image", "PATH=/bin"],
	"User": "app", "WorkingDir": "/srv", "StopSignal": "SIGUSR1"}' base first second
make_image root.tar '{"WorkingDir": "/var/run"}' base links
app='image = "oci-archive:app.tar"' root='image = "oci-archive:root.tar"'
start_node

# --- The image's configuration
same "the entry point and the command apply" "$(task "$app")" "entry command"
same "command replaces the command" "$(task "$app command = [\"mine\"]")" "entry mine"
same "exec replaces both" "$(task "$app exec = [\"echo\", \"mine\"]")" mine
same "so do the environment, user and working directory" \
	"$(step "$app env = {B: \"mine\"}" 'echo $A $B $PATH $HOME $(id -un) $(id -gn) $PWD')" \
	"image mine /bin /home/app app app /srv"
same "later layers delete files" "$(step "$app" 'echo $(find . -type f | sort)')" "./kept ./old/new"
same "the host is not visible" "$(step "$app" "ls -d /usr $data/token 2>/dev/null; echo end")" end
same "names resolve as on the host" "$(step "$app" 'cat /etc/resolv.conf /etc/hosts | md5sum')" \
	"$(cat /etc/resolv.conf /etc/hosts 2>/dev/null | md5sum)"
step "$root" 'touch /written' >/dev/null
same "a change does not outlast its step" "$(step "$root" 'test -e /written || echo clean')" clean
same "user overrides the image's" "$(step "$root user = \"app\"" 'id -u')" 1234
same "it may name a group" "$(step "$root user = \"app:55\"" 'id -g')" 55
same "volumes follow the image's links" "$(task "$root volumes = {a: \"/var/run/a\", b: \"/var/data\"}
	exec = [\"touch\", \"/run/a/x\", \"/run/data/y\"]"; cd "$data-volumes/t" && echo ./*/*)" "
./a.0/x ./b.0/y"
has "they need absolute paths" "$(task "$app volumes = {a: \"a\"}")" "must be absolute"
has "and so do templates" "$(task "$app templates = {\"a\": \"app.tar\"}")" "must be absolute"
[ "$back_end" = runc ] || has "changes to the root count as memory" "$(task "$root memory = \"16MiB\"
	exec = [\"sh\", \"-c\", \"head -c 30000000 /dev/zero >/large; sleep 60\"]")" "out of memory"
has "an unknown user is reported" "$(step "$root user = \"nemo\"" true)" 'no user "nemo" in the image'
has "and so is an image without a command" "$(task "$root")" "no entry point or command"
same "declared paths are mounted" "$(step "$app read_only = \"$work/first\"" "ls $work/first")" srv
echo attached >note
same "a step with files starts beside them" "$(step "$app files = [\"note\"]" 'cat note')" attached
same "the memory limit is visible" \
	"$(task "$app memory = \"64MiB\" exec = [\"cat\", \"/sys/fs/cgroup/memory.max\"]")" 67108864
same "each image was pulled once" "$(grep -c 'pulled oci-archive' node.log)" 2
if [ "$back_end" != runc ]; then
	mkdir redirect && ln -s /srv redirect/.clusterd-init && make_image redirect.tar '{}' base redirect
	has "an image cannot replace init" "$(step 'image = "oci-archive:redirect.tar"' true)" "/.clusterd-init is reserved"
	has "nor can a mount" "$(task "$root volumes = {a: \"/.clusterd-init\"} exec = [\"true\"]")" "/.clusterd-init is reserved"
fi

cp base/bin/busybox bare/echo
ln -s echo bare/sleep
make_image bare.tar '{"Entrypoint": ["/echo", "no shell"], "User": "4321:4321"}' bare
skopeo --tmpdir "$work" copy --quiet oci-archive:bare.tar docker-archive:docker.tar || fail "cannot convert an archive"
same "a Docker archive without a shell or users runs" "$(task 'image = "docker-archive:docker.tar"')" "no shell"

service bare 'image = "oci-archive:bare.tar" exec = ["/sleep", "600"] update = {drain: 0s}' >/dev/null
until_true "so does a service" is_running bare
same "and exec needs no shell there" "$(ctl allocation exec "$(running bare)" -- /echo beside </dev/null 2>&1)" beside
ctl allocation exec "$(running bare)" -- /none </dev/null 2>/dev/null
same "also to report a missing program" $? 127
stop_job bare
make_image short.tar '{"Cmd": ["cat", "/note"]}' base short:note
same "a layer may end right after its last file" "$(task 'image = "oci-archive:short.tar"')" attached

cat >pool.sh <<'END'
while read -r line; do echo "{\"call\":$(echo "$line" | sed 's/.*"call":\([^,}]*\).*/\1/'),\"output\":\"$A\"}"; done
END
make_image pool.tar '{"Env": ["A=pooled"]}' base
echo 'process P() -> Text { image = "oci-archive:pool.tar" pool = ["sh", "pool.sh"] files = ["pool.sh"] retries = 0 }
	workflow Main() -> [Text] { [P(), P()] }' >pool.flow
same "a pool runs in an image" "$(ctl run pool.flow 2>&1)" '["pooled","pooled"]'

mkdir locking
{ command -v flock && ldd "$(command -v flock)" | grep -o '/[^ ]*'; } | xargs cp -L --parents -t locking
make_image locking.tar '{}' base locking
cat >prepared.flow <<'END'
process P() -> Text {
  image = "oci-archive:locking.tar"  exec = ["sh", "-c", "echo $PATH"]  stdout = text  retries = 0
  prepare = "test -z \"$(ls)\"; mkdir $CLUSTERD_PREPARED/bin; ln -s /bin/busybox $CLUSTERD_PREPARED/bin/printf"
}
process Q = P { exec = ["which", "printf"]  cpu = 0.1 }
workflow Main() -> [Text] { [P(), Q()] }
END
for time in first second; do
	has "a step in an image finds its environment the $time time" "$(ctl run prepared.flow 2>&1)" \
		'/bin","/.clusterd-build/env/bin/printf"]'
done

cat >writer.flow <<'END'
process P() -> Text {
  image = "oci-archive:locking.tar"  exec = ["sh", "-c", "setsid sh -c 'sleep 0.5; echo whole' &"]  stdout = text  retries = 0
}
process Q = P { exec = ["sh", "-c", "setsid sh -c 'sleep 0.5; echo whole' >out &"]  result = "out"  cpu = 0.1 }
workflow Main() -> [Text] { [P(), Q()] }
END
same "a step in an image waits for its writers" "$(ctl run writer.flow 2>writer.err)" '["whole","whole"]'

mkdir -m 777 disk && echo genome >disk/genome
cat >paths.flow <<END
import Path
process Index(db: Path) -> Path {
  $root  writable = ["$work/disk"]  cache = 1h  retries = 0
  exec = ["sh", "-c", "setsid sh -c 'sleep 0.3; cat \$0' \$0 >\$0.idx &", db]  output = f"{db}.idx"
}
job show { $root  parameters = {db: Path}  read_only = ["$work/disk"]  exec = ["cat", db] }
job entry { $app  parameters = {db: Path} }
process Show(db: Path) -> Text { job = show  stdout = text  retries = 0 }
process Entry(db: Path) -> Text { job = entry  stdout = text  retries = 0 }
process Blind(db: Path) -> Text { $root  exec = ["cat", db]  stdout = text  retries = 0 }
workflow Shown(db: Path) -> Text { Show(Index(db)) }
workflow Unchecked(db: Path) -> Text { Entry(db) }
workflow Unmounted(db: Path) -> Text { Blind(db) }
END
paths() { ctl run paths.flow -p "$@" 2>&1; }
has "a step in an image returns a Path, and a job takes it" "$(paths Shown disk/genome)" '"genome"'
has "an unchanged Path is reused" "$(paths Shown disk/genome)" "Index was reused"
rm disk/genome.idx
has "a deleted one is written again" "$(paths Shown disk/genome)" '"genome"'
has "a Path must be mounted" "$(paths Unmounted disk/genome)" "cannot read the Path $work/disk/genome"
has "an entry point cannot take one" "$(paths Unchecked disk/genome)" "cannot use the entry point"

has "command needs an image" "$(task 'command = ["true"]')" '`command` needs `image`'
has "an image needs its sandbox" "$(task "$app sandbox = false")" 'needs `sandbox = true`'
has "a port needs a number" "$(task "$app ports = {a: {too: 80}}")" 'but no `too`'

# --- Privileges
privileges='echo $(grep -E "^(CapEff|CapBnd|NoNewPrivs|Seccomp):" /proc/self/status | cut -f 2)'
same "another user has no capabilities" "$(step "$app" "$privileges")" "0000000000000000 0000000000000000 1 2"
same "root has a few" "$(step "$root" "$privileges")" "00000000000405fb 00000000000405fb 1 2"
has "namespaces are refused" "$(step "$root" 'unshare -U true 2>&1; true')" "not permitted"
switch='mkdir /data && chown app /data && exec su app -c "touch /data/x && stat -c %U /data/x"'
if [ "$mode" = root ]; then
	same "an entry point can chown and drop its privileges" "$(step "$root" "$switch")" app
	same "and then open its output" "$(step "$root" 'su app -c "echo reopened >/dev/stdout"')" reopened
	same "the user has its groups" "$(step "$app" 'id -Gn')" "app extra"
	same "including its primary one" "$(step "$app" 'echo $(grep Groups /proc/self/status)')" "Groups: 55 1234"
	same "the kernel's settings are read-only" "$(step "$root" 'grep -c " /proc/sys proc ro" /proc/mounts')" 1
else
	has "an image that needs two users is explained" "$(step "$root" "$switch")" "needs a second user"
	has "with the way to a root daemon" "$(step "$root" "$switch")" /usr/share/clusterd/root.conf
fi

# --- A service
stop_node
start_node
service web "$app exec = [\"sh\", \"-c\", \"trap 'echo usr1; exit' USR1; touch /tmp/up; while :; do sleep 0.1; done\"]
	health = {exec: [\"sh\", \"-c\", \"test -e /tmp/up -a \$A = image\"], interval: 100ms}" >/dev/null
until_true "a command checks health inside the image" is_healthy web
allocation=$(running web)
kill_node
start_node
same "the task is adopted, and exec enters it" "$(beside web 'echo $(ls /tmp/up) $(id -un) $A $PWD')" "/tmp/up app image /srv"
same "it is the same task" "$(running web)" "$allocation"
stop_job web
until_true "its task ends" has_ended web
same "it gets the image's stop signal" "$(ctl allocation logs "$allocation" 2>/dev/null)" usr1

service idle "$root exec = [\"sleep\", \"600\"]" >/dev/null
until_true "another service runs" is_running idle
same "exec as root has the same privileges" "$(beside idle "$privileges")" "00000000000405fb 00000000000405fb 1 2"
for victim in sleep clusterd-init "$holder" clusterd-mon clusterd-super; do
	allocation=$(running idle) old=$(processes sleep)
	# shellcheck disable=SC2046 # one id for each word
	kill -9 $(processes "$victim") || fail "there is no $victim"
	until_true "after kill -9 of $victim the task is replaced" eval \
		'[ ! -e "/proc/$old/exe" ] && is_replaced idle "$allocation"'
done

# --- Removal
stop_node
start_node --image-kept 1s
count_images() { find "$data/images" -maxdepth 2 -name config.json | wc -l; }
until_true "unused images are removed" eval '[ "$(count_images)" = 1 ] && no_partial_image'
same "that of an adopted task stays" "$(beside idle 'ls /bin/sh')" /bin/sh
stop_job idle
until_true "until the task has ended" eval '[ "$(count_images)" = 0 ] && no_partial_image'
same "its layers go with it" "$(ls "$data/images/layers")" ""
stop_node
until_true "no process is left" nothing_runs
same "and no mount" "$(grep -c "$work" /proc/mounts)" 0

if [ "$mode" = root ]; then
	start_node --sandbox-strict --sandbox-read-only "$work/first"
	has "a strict node keeps its paths from the image's users" "$(step "$app read_only = \"$work/first\"" true)" sandbox-user
	has "a strict node refuses root" "$(step "$root" true)" "sandbox-image-root"
	same "but runs other users" "$(step "$app" 'id -u')" 1234
	stop_node
	start_node --sandbox-strict --sandbox-image-root
	same "unless the operator allows root" "$(step "$root" 'id -u')" 0
	stop_node
fi
finish

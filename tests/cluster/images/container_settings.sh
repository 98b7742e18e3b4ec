#!/bin/bash
# The settings `mounts`, `capabilities`, `allow_calls`, `ulimits` and `sysctls`, under each back end.
#   container_settings.sh CLUSTERD CLUSTERCTL [unprivileged|bubblewrap]
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 mode=${3:-root}
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"

mkdir -p links/{run,var} media/inner site outside keys
ln -s /run links/var/run
chmod 777 media/inner
echo film >media/film
echo public >keys/notes
echo page >site/index
echo shipped >app.conf
cc -static -o links/refused -x c - <<'END' || fail "cannot compile the program that tries system calls"
#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#define TRY(name, ...) (syscall(__VA_ARGS__, 0L, 0L, 0L, 0L, 0L) < 0 && errno == EPERM && printf(name " "))
int main(void)
{
	TRY("AF_ALG", SYS_socket, AF_ALG), TRY("AF_UNIX", SYS_socket, AF_UNIX), TRY("mbind", SYS_mbind, 0L);
	TRY("query", SYS_personality, -1L), TRY("linux32", SYS_personality, 8L), TRY("no-aslr", SYS_personality, 0x40000L);
	return puts("end") < 0;
}
END
make_image app.tar '{"Entrypoint": ["sh", "-c"]}' base links
app='image = "oci-archive:app.tar"'
run() { task "$app command = [\"$2\"] $1" | sed 's/\\[nt]/ /g' | xargs -d '\n'; } # SETTINGS CODE
(umask 077 && head -c 32 /dev/urandom | base64 >keys/secret)
[ ${#as_daemon[@]} = 0 ] || chown daemon: keys/secret
start_node --secret-file "$work/keys/secret"

# --- Mounts
mounts="files = [\"app.conf\", \"site\"] mounts = {\"/media/inner\": {host: \"$work/media/inner\"},
	\"/media\": {host: \"$work/media\", read_only: true}, \"/etc/app.conf\": {file: \"app.conf\", read_only: true},
	\"/var/run/site\": {file: \"site\"}, \"/run\": {tmpfs: 2MiB}, \"/etc/hosts\": {file: \"app.conf\"}}"
same "each source is at its path" "$(run "$mounts" 'cat /media/film /etc/app.conf /run/site/index /etc/hosts')" \
	"film shipped page shipped"
same "read-only if asked" \
	"$(run "$mounts" 'touch /media/x /etc/app.conf /media/inner/x /run/site/x 2>&1 | grep -c Read-only'; ls media/inner)" "2
x"
same "a read-only root leaves the mounts writable" \
	"$(run "$mounts read_only_root = true" 'touch /x /run/x /run/site/y 2>&1; true')" "touch: /x: Read-only file system"
has "a tmpfs has its size" "$(run "$mounts" 'grep \" /run \" /proc/mounts')" size=2048k
same "and any user can write to it, whatever directory it hides" \
	"$(run 'user = "app" mounts = {"/var": {tmpfs: 1MiB}}' 'touch /var/x && stat -c %a /var')" 1777
failure=$(run 'mounts = {"/etc/passwd": {volume: "v"}}' true)
has "a mount that fails is named" "$failure" /etc/passwd
has "with the cause" "${failure,,}" "not a directory"
same "a device works" "$(run 'mounts = {"/dev/mine": {host: "/dev/zero"}}' 'head -c 3 /dev/mine | wc -c')" 3
same "the host's /proc can be read at another path" \
	"$(run 'mounts = {"/host/proc": {host: "/proc", read_only: true}}' "cat /host/proc/$$/comm")" "$(cat /proc/$$/comm)"
for source in /proc /dev; do
	echo "job never { $app mounts = {\"/host\": {host: \"$source\"}} }" >never.flow
	has "a writable $source is refused before anything starts" "$(ctl job run never.flow 2>&1)" "no node can give a task this path"
done
same "the node's files stay hidden under another name" \
	"$(run "mounts = {\"/all\": {host: \"$work\", read_only: true}}" 'cat /all/app.conf; ls /all/data | wc -l')" "shipped 0"
same "also in the mounted directory itself" \
	"$(run "mounts = {\"/keys\": {host: \"$work/keys\", read_only: true}}" 'ls /keys')" notes
has "and cannot be mounted" "$(run "mounts = {\"/d\": {host: \"$data\"}}" true)" "is private to the node"
run 'volumes = {v: "/v"}' "ln -s $work/outside /v/link" >/dev/null
has "a link in a volume does not move a mount" "$(run 'volumes = {v: "/v"} mounts = {"/v/link/x": {tmpfs: 1MiB}}' true)" \
	"has a link in that path"

refuses() { has "$1 is refused" "$(run "$1" true)" "$2"; }
refuses 'mounts = {"/proc/sys": {tmpfs: 1MiB}}' "other than /, /dev and /proc"
refuses 'mounts = {"/a": {file: "other"}}' 'that is in `files`'
refuses 'mounts = {"/a": {host: "/srv", tmpfs: 1MiB}}' "needs one source"
refuses 'mounts = {"/a": {tmpfs: 0}}' "at least a MiB"
refuses 'mounts = {"/etc": {tmpfs: 1MiB}} templates = {"/etc/x": "app.conf"}' "would hide a template"
refuses 'files = ["site"] file_modes = {sit: "600"}' 'that is in `files`'
refuses 'files = ["site"] file_modes = {site: "680"}' "three octal digits"
refuses 'capabilities = {add: ["FLY"]}' "FLY is not a capability"
refuses 'ulimits = {nofile: [2, 1]}' "SOFT up to HARD"
refuses 'sysctls = {"kernel.panic": 1}' "can only give"
refuses 'sysctls = {"net.core.somaxconn": 1}' "would change the host's network"
has "they need an image" "$(task 'exec = ["true"] ulimits = {core: 0}')" '`ulimits` needs `image`'

writer() { # ROUND
	service writer "$app"' update = {drain: 0s, min_healthy: 0s} stop_grace = 0s env = {ROUND: "'"$1"'"}
		mounts = {"/m": {host: "'"$work"'/media/inner"}} capabilities = {drop: ["ALL"]}
		exec = ["sleep", "600"]' >/dev/null || fail "cannot run the writer"
	until_true "the writer runs in round $1" eval "[ \"\$(beside writer 'echo \$ROUND')\" = $1 ]"
}
writer 1
writer 2
same "with a writable mount, the old task stops first" "$(value "SELECT min(finished_ms) <= max(placed_ms) FROM allocation a
	WHERE job = (SELECT id FROM job WHERE name = 'writer')")" 1
same "exec has the task's capabilities" "$(beside writer 'grep CapEff /proc/self/status | cut -f 2')" 0000000000000000
stop_job writer

# --- Privileges and limits
effective='grep CapEff /proc/self/status | cut -f 2'
same "a capability is dropped" "$(run 'capabilities = {drop: ["CHOWN"]}' "$effective")" 00000000000405fa
same "limits are set" "$(run 'ulimits = {nofile: [100, 200], core: 0}' 'ulimit -Sn; ulimit -Hn; ulimit -Hc')" "100 200 0"
has "or fail the task" "$(run 'ulimits = {nofile: unlimited}' true)" "cannot raise"
same "a sysctl of the task's network is set" \
	"$(run 'ports = {p: {to: 80}} sysctls = {"net.ipv4.ip_local_port_range": "40000 41000"}' 'cat /proc/sys/net/ipv4/ip_local_port_range')" \
	"40000 41000"
queue=$(run 'sysctls = {"kernel.msgmax": 4321}' 'cat /proc/sys/kernel/msgmax')
if [ "$back_end" = runc ]; then
	same "and one of its IPC" "$queue" 4321
else
	has "one of its IPC needs runc" "$queue" "needs a root daemon with runc"
fi
if [ "$mode" = root ]; then
	same "a capability is added" "$(run 'capabilities = {drop: ["ALL"], add: ["CAP_NET_RAW"]}' "$effective")" 0000000000002000
	same "and lifts the filter on its system calls" \
		"$(run 'capabilities = {add: ["SYS_ADMIN"]}' 'mount -t tmpfs none /tmp && echo mounted')" mounted
	has "only root has any" "$(run 'user = "app" capabilities = {add: ["NET_RAW"]}' true)" "only to a task that runs as root"
else
	has "a capability needs a root daemon" "$(run 'capabilities = {add: ["NET_RAW"]}' true)" "under a root daemon"
fi

# --- System calls
same "the filter refuses what Docker's does" "$(run '' /refused)" "AF_ALG mbind no-aslr end"
same "any user's job can allow calls" "$(run 'user = "app" allow_calls = ["AF_ALG", "personality"]' /refused)" "mbind end"
refuses 'allow_calls = ["mount"]' "cannot allow mount"
service numa "$app command = [\"sleep 1000\"] init = true allow_calls = [\"mbind\"]
	ulimits = {nofile: [100, 200], cpu: [500, unlimited]} health = {exec: [\"sh\", \"-c\", \"[ \$(ulimit -n) = 100 ]\"], interval: 200ms}" >/dev/null
until_true "a service runs" is_running numa
is_healthy() { [ "$(value "SELECT healthy FROM allocation WHERE job = (SELECT id FROM job WHERE name = 'numa')")" = 1 ]; }
until_true "its health check has its limits" is_healthy
stop_node
start_node --secret-file "$work/keys/secret"
allows_beside() { [ "$(beside numa /refused)" = "AF_ALG no-aslr end" ]; }
until_true "so can a command beside it, also after a restart of the node" allows_beside
same "which has its limits too" "$(beside numa 'echo $(ulimit -Sn; ulimit -Hn; ulimit -St; ulimit -Ht)')" "100 200 500 unlimited"
stop_job numa

# --- A strict node
stop_node
start_node --sandbox-strict --sandbox-image-root --sandbox-writable "$work/media"
same "it allows its paths" "$(run "mounts = {\"/m\": {host: \"$work/media\"}}" 'cat /m/film')" film
refuses "mounts = {\"/m\": {host: \"$work/site\", read_only: true}}" "see its option sandbox-read-only"
refuses "mounts = {\"/m\": {host: \"$work/media\"}, \"/m/inner\": {tmpfs: 1MiB}}" sandbox-strict
refuses 'capabilities = {add: ["NET_RAW"]}' sandbox-strict
refuses 'allow_calls = ["AF_ALG"]' sandbox-strict
refuses 'ulimits = {core: 0}' sandbox-strict
refuses 'sysctls = {"kernel.msgmax": 4321}' sandbox-strict
stop_node
finish

#!/bin/bash
# Under a root daemon, the image of a `write` token may run as root, but gets no more privileges and only the host paths
# that the node allows.
#   writer_images.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"

mkdir allowed other
echo allowed >allowed/file
echo text >shipped
make_image image.tar '{"Entrypoint": ["sh", "-c"]}' base
start_node --sandbox-read-only "$work/allowed"
ctl token create ci --role write >ci.token && echo user:password | ctl secret put login || exit 1
ci() { "$CLUSTERCTL" --address "$address" --token-file ci.token --timeout $((60 * slowness))s "$@" </dev/null; }
# as WHO SETTINGS CODE
as() {
	printf 'job t { retries = 0 image = "oci-archive:image.tar" command = ["%s"] %s }
		process T() -> Text { job = t stdout = text }
		workflow Main() -> Text { T() }\n' "$3" "$2" >task.flow
	$1 run task.flow 2>&1 | grep -v '^clusterctl: warning: ' | plain
}

harmless='init = true directory = "/tmp" read_only_root = true ulimits = {nofile: 100} files = ["shipped"]
	file_modes = {"shipped": "600"} capabilities = {drop: ["CHOWN"]}'
same "root in a writer's image has its allowed path, and none of the node's files" \
	"$(as ci "$harmless mounts = {\"/in\": {host: \"$work/allowed\", read_only: true}}" \
		"echo \$(id -u) \$(cat /in/file $data/token 2>/dev/null)")" "0 allowed"
has "it cannot write there" "$(as ci "writable = \"$work/allowed\"" true)" "see its option sandbox-writable"
has "or read another path" "$(as ci "read_only = \"$work/other\"" true)" "see its option sandbox-read-only"
as ci "mounts = {\"/new\": {host: \"$work/new\", create: true}}" true >/dev/null
[ ! -e new ] || fail "a writer has created a directory on the host"
has "it gets no more capabilities" "$(as ci 'capabilities = {add: ["SYS_ADMIN"]}' true)" 'unless `admin` has registered'
has "or system calls" "$(as ci 'allow_calls = ["mbind"]' true)" 'unless `admin` has registered'
same "the same job of admin does" "$(as ctl "allow_calls = [\"mbind\"] writable = \"$work/other\"" 'echo runs')" runs

# The other settings of an image change only its own network and files.
cat >own.flow <<END
job own {
  image = "oci-archive:image.tar"  image_secret = "login"  root_disk = 1GiB  network = "own"  aliases = "www"  outbound = false
  host_name = "www"  hosts = {"mail": "192.0.2.7"}  sysctls = {"kernel.core_pattern": "x"}
}
END
has "a sysctl of the host is refused" "$(ci process register own.flow 2>&1)" "kernel.core_pattern"
finish

#!/bin/bash
# A node of release 0.3 is upgraded while its image tasks run. With `none`, runc is not on the new daemon's PATH.
#   running_images.sh NEW_BUILD OLD_BUILD runc|none
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
new=$(realpath "$1") old=$(realpath "$2") runtime=$3
CLUSTERD=$old/src/daemon/clusterd CLUSTERCTL=$old/tools/clusterctl/clusterctl
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/images/images_lib.sh"
[ "$back_end" = runc ] || skip "runc is not installed"

mkdir declared programs
make_image app.tar '{"Cmd": ["sh", "-c", "echo started >>/data/starts; exec httpd -f -p 80 -h /data"]}' base
web="image = \"oci-archive:app.tar\" ports = {http: {to: 80}} volumes = {data: \"/data\", hiding: \"$work/declared\"}
	read_only = \"$work/declared\" health = {exec: [\"test\", \"-e\", \"/data/starts\"], interval: 200ms}
	update = {drain: 0s, min_healthy: 0s}"
get() { busybox wget -qO- "http://127.0.0.1:$(value "SELECT port FROM endpoint WHERE job = 'web'")/starts" 2>/dev/null | xargs; }
serves() { [ "$(get)" = "$1" ]; }
start_node
service web "$web" >/dev/null || fail "release 0.3 does not run the job"
until_true "release 0.3 runs an image" serves started
allocation=$(running web) server=$(processes httpd)
stop_node

cp --remove-destination "$new/src/daemon/clusterd" bin/
CLUSTERCTL=$new/tools/clusterctl/clusterctl
if [ "$runtime" = none ]; then
	for directory in ${PATH//:/ }; do cp -sn "$directory"/* programs/ 2>/dev/null; done
	rm programs/runc
	# shellcheck disable=SC2123 # the same programs, without runc
	PATH=$work/programs
fi
start_node
is_upgraded() { [[ $(sql "SELECT value FROM meta WHERE key = 'machine_version'") -ge 6 ]]; }
until_true "the cluster has the new version" is_upgraded
same "the task is adopted" "$(running web) $(processes httpd) $(get)" "$allocation $server started"
same "exec enters it" "$(beside web 'cat /data/starts')" started
has "also with a terminal" "$(ctl allocation exec "$allocation" -t -- tty </dev/null)" /dev/pts/
has "the same file and archive change nothing" "$(service web "$web")" unchanged
same "so the task runs on, and is healthy" "$(running web) $(running web healthy) $(processes httpd)" "$allocation 1 $server"

ctl job restart web --wait >/dev/null 2>&1 || fail "the old version does not restart"
until_true "its successor has the volume" serves "started started"
same "and still has an init" "$(beside web 'cat /proc/1/comm')" clusterd-init
same "it runs under runc only if that is installed" "$(processes clusterd-keep | wc -l)" "$([ "$runtime" = runc ] && echo 1 || echo 0)"
same "from the image that release 0.3 unpacked" "$(grep -c 'pulled oci-archive' node.log)" 1
stop_job web
stop_node
until_true "no process is left" nothing_runs
finish

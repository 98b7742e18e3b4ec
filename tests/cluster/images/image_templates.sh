#!/bin/bash
# Templates in an image, under a daemon that is not root: they replace its files, also behind links, and follow changes.
# shellcheck disable=SC2016,SC2034 # commands for the task; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 mode=unprivileged
# shellcheck source=tests/cluster/images/images_lib.sh
. "$(dirname "$0")/images_lib.sh"

mkdir -p app/etc app/run app/var
echo packaged >app/etc/app.conf
echo neighbour >app/run/other
ln -s /run app/var/run
make_image app.tar '{"Cmd": ["sleep", "300"]}' base app
echo '{{ key("mode") }} {{ env("CLUSTERD_PORT_HTTP") }}' >app.in
start_node
ctl kv put mode a >/dev/null
echo '{{ secret("db") }}' >secret.in
printf first-value | ctl secret put db >/dev/null
service app 'image = "oci-archive:app.tar" ports = {http: {to: 80}} on_change = none update = {drain: 0s} stop_grace = 1s
	templates = {"/etc/app.conf": "app.in", "/var/run/app.conf": "app.in", "/tmp/new/app.conf": "app.in",
		"/etc/secret": "secret.in"}' >/dev/null
until_true "the task runs" is_running app
shows() { [ "$(beside app 'echo $(cat /etc/app.conf /run/app.conf /tmp/new/app.conf /var/run/other)')" = "$1" ]; }
until_true "the files are in the image" shows "a 80 a 80 a 80 neighbour"
same "its directories keep their modes" "$(beside app 'stat -c %a /tmp')" 1777
ctl kv put mode b >/dev/null
until_true "a change is visible" shows "b 80 b 80 b 80 neighbour"
printf second-value | ctl secret put db >/dev/null
until_true "and so is a new secret" eval '[ "$(beside app "cat /etc/secret")" = second-value ]'

# --- Only the task's own processes have the secret's tmpfs, so it ends with them
holders() { grep -ls " $data/.*/templates/files " /proc/[0-9]*/mountinfo | cut -d / -f 3; }
same "outside the sandbox, its monitor and bwrap have it" "$(holders | sort)" "$({ processes clusterd-mon; processes bwrap; } | sort)"
if [ "$(id -u)" = 0 ]; then
	file=/proc/$(processes clusterd-mon)/root$data/allocations/$(running app)/templates/files/3
	same "where the daemon finds it" "$("${as_daemon[@]}" cat "$file")" second-value
	has "but no other user" "$(setpriv --reuid nobody --regid nogroup --clear-groups cat "$file" 2>&1)" denied
else
	echo "skipped: who can read a secret template, which needs root"
fi
for victim in sleep clusterd-super; do
	kill_node
	# shellcheck disable=SC2046 # one id for each word
	kill -9 $(processes $victim) || fail "there is no $victim"
	until_true "it is gone after kill -9 of the daemon and $victim" eval '[ -z "$(holders)" ] && nothing_runs'
	same "and was never on disk" "$(grep -rlsaE '(first|second)-value' "$data")" ""
	start_node
	until_true "the task is replaced" eval '[ "$(beside app "cat /etc/secret")" = second-value ]'
done
stop_job app
finish

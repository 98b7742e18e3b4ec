#!/bin/bash
# Runs inside a virtual machine of tools/checks/systemd.sh, under AppArmor's profile bwrap-userns-restrict, which Ubuntu enables.
# shellcheck disable=SC2016 # commands for other shells
set -u
export HOME=/root
# shellcheck source=guest_lib.sh
. /root/guest_lib.sh
confined='bwrap//&unpriv_bwrap (enforce)'
verdict() { ctl doctor | sed -n "s/^ *$1  *//p"; }
restart() { systemctl daemon-reload && systemctl restart clusterd && ctl status --wait >/dev/null; }

check_sandboxes() { # DAEMON USER
	echo "process Who() -> Text { sandbox = true stdout = text retries = 0
		exec = [\"sh\", \"-c\", \"echo \$(id -un) \$(grep CapEff /proc/self/status) \$(cat /proc/self/attr/current)\"] }
		workflow Main() -> Text { Who() }" >who.flow
	check "$1: a step runs under the profile, without capabilities" "\"$2 CapEff: 0000000000000000 $confined\"" ctl run who.flow
	check "$1: doctor agrees" works verdict sandboxes
	run "$1_sleeps" 'sandbox = true' 'sleep 1000'
	check "$1: a task runs" running outcome "$1_sleeps"
	check "$1: and so does a command in its sandbox" "$2" \
		ctl allocation exec "$(value "SELECT id FROM allocation WHERE state = 'running'")" -- id -un
	ctl job stop "$1_sleeps" >/dev/null
	run "$1_image" 'image = "oci-archive:app.tar"' 'test ! -e /usr && cat /etc/hosts'
	check "$1: a task runs in an image" completed outcome "$1_image"
}

cd /tmp || exit 1
echo "Linux $(uname -r), $(bwrap --version)"
apparmor_parser --replace /usr/share/apparmor/extra-profiles/bwrap-userns-restrict || exit 1
check "the profile denies capabilities, even to root" "*not permitted*" \
	sh -c '! bwrap --ro-bind / / --cap-add ALL setpriv --reuid nobody true'
mkdir -p files/bin && cp /bin/busybox files/bin/ && ln -s busybox files/bin/sh && ln -s busybox files/bin/cat
tar -cf layer.tar -C files bin
umoci init --layout layout && umoci new --image layout:app && umoci raw add-layer --image layout:app layer.tar
tar -cf app.tar -C layout .
dpkg -i /root/clusterd.deb >/dev/null && restart || exit 1
check_sandboxes unprivileged clusterd

install -Dm 644 /usr/share/clusterd/root.conf /etc/systemd/system/clusterd.service.d/root.conf
restart
check_sandboxes root clusterd-work
echo 'image_runtime = off' >>/etc/clusterd/clusterd.conf
restart
run switches 'image = "oci-archive:app.tar"' 'busybox chown 5 /bin'
check "without runc, root in an image keeps its capabilities" completed outcome switches
echo "$passed passed, $failed failed"

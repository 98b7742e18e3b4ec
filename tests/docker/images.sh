#!/bin/bash
# Pushes the small images that with_engine offers. All are made of this machine's static busybox.
#   images.sh DIRECTORY REGISTRY
set -euo pipefail
make_image=$(realpath "$(dirname "$0")/../cluster/images/make_image.py")
registry=$2
mkdir -p "$1"/base/{bin,etc,tmp,root,home/app,state,srv,var/run}
cd "$1"
cp "$(command -v busybox)" base/bin/
busybox --list | grep -vx busybox | xargs -I NAME ln -s busybox base/bin/NAME
printf '%s\n' root:x:0:0::/root:/bin/sh app:x:1000:1000::/home/app:/bin/sh nobody:x:65534:65534::/:/bin/false >base/etc/passwd
printf '%s\n' root:x:0: staff:x:50:app app:x:1000: nogroup:x:65534: >base/etc/group
echo 'from the image' >base/state/first
chmod 1777 base/tmp
chown 1000:1000 base/home/app

image() { # NAME CONFIG
	python3 "$make_image" image.tar "$2" owned:base
	skopeo --tmpdir "$PWD" copy --quiet --dest-tls-verify=false oci-archive:image.tar "docker://$registry/library/$1:latest"
}
path='"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"'
image busybox '{"Env": ['"$path"'], "Cmd": ["sh"]}'
# It runs until it is stopped, which takes no time.
image idle '{"Env": ['"$path"'], "Cmd": ["sleep", "1000"], "StopSignal": "SIGKILL"}'
image app '{"Env": ['"$path"', "MODE=image"], "Entrypoint": ["echo", "entry"], "Cmd": ["default"], "User": "app",
	"WorkingDir": "/srv", "Volumes": {"/state": {}}}'

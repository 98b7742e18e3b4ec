#!/bin/bash
# `machine add` and `machine upgrade` against a real sshd, apt and systemd. The cluster "production" is made of the machines a, b
# and c with release 0.11, and is then upgraded. The machine d becomes the cluster "staging". See tools/checks/systemd.sh.
#   machines.sh ROOT_DIRECTORY OLD_PACKAGE NEW_PACKAGE
# shellcheck disable=SC2016 # commands for other shells
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=machines_lib.sh
. "$here/machines_lib.sh"

staging() { on laptop clusterctl --context staging "$@"; }
versions() { for name in a b c; do on $name dpkg-query -W -f '${Version}\n' clusterd; done | sort -V | xargs; }
state_of() { on "$1" sh -c 'cat /etc/clusterd/* /var/lib/dpkg/status | cksum; systemctl show -P MainPID clusterd'; }
# The package's script then waits in the middle of the installation, until /run/go exists.
hold_installation() {
	printf '#!/bin/sh\ntouch /run/held\nuntil [ -e /run/go ]; do sleep 0.2; done\nexec /usr/bin/systemd-sysusers "$@"\n' |
		install /dev/stdin "$work/$1/root/usr/sbin/systemd-sysusers"
}
trace() { # NAME PID: records every command line below that process
	strace -f -qq -s 100000 -v -e trace=execve -e signal=none -o "$work/$1.trace" -p "$2" &
	tracers+=($!)
	await grep -q 'TracerPid:.[1-9]' "/proc/$2/status"
}
sshd_of() { pgrep -x -P "${init[$1]}" sshd; }

for name in laptop a b c d; do create $name; done
cp "$2" "$work/laptop/root/old.deb" && cp "$3" "$work/laptop/root/new.deb"
on laptop sh -c 'apt-get update && apt-get install -y --no-install-recommends /new.deb' >"$work/apt.log" 2>&1 || fail "$(cat "$work/apt.log")"
new=$(dpkg-deb -f "$3" Version)

# --- Host keys
ssh=$work/laptop/root/root/.ssh
cp "$ssh/known_hosts" "$work/known_hosts"
sed -n 's/^b /a /p' "$work/known_hosts" >"$ssh/known_hosts"
check "a wrong host key is refused" 3 "*HAS CHANGED*ssh to root@a failed" production machine add root@a --package /old.deb
echo 'StrictHostKeyChecking no' >"$ssh/config"
check "also if ssh is set to accept it" 3 "*Host key verification failed*" production machine add root@a --package /old.deb
check "and so is an unknown one" 3 "*Host key verification failed*" production machine add root@c --package /old.deb
check "nothing has run there" 1 "" on a test -e /run/clusterd-machine.lock
cp "$work/known_hosts" "$ssh/known_hosts"
check "a bare machine needs a package" 1 "*--package FILE*" production machine add root@a

# --- The first machine, whose command is killed
hold_installation a
production machine add root@a --package /old.deb >"$work/first.log" 2>&1 &
await on a test -e /run/held
kill -KILL "$(pgrep -x --ns "${init[laptop]}" --nslist pid clusterctl)"
wait $!
on a touch /run/go
await on a systemctl --quiet is-active clusterd
check "a killed add of the first machine is repeated" 0 "*a is ready at 10.65.0.11:9189*" production machine add root@a --package /old.deb
check "the context reaches the cluster" 0 "*" production kv put color blue

# --- The second, which loses its power during the installation
hold_installation b
production machine add admin@b --package /old.deb >"$work/second.log" 2>&1 &
adding=$!
await on b test -e /run/held
kill -KILL "$(pgrep -x --ns "${init[laptop]}" --nslist pid clusterctl)"
cut_power b
wait $adding
rm "$work/b/root/usr/sbin/systemd-sysusers"
boot b
check "the package is half installed" 0 half-configured on b dpkg-query -W -f '${db:Status-Status}' clusterd
check "add is repeated after a power cut, with sudo" 0 "*b is ready*" production machine add admin@b --package /old.deb

# --- The third, with every command line and environment recorded
check "a name in use is refused" 1 "*already named a*" production machine add admin@c --name a --package /old.deb
printf 'Host c\n RequestTTY yes\n RemoteCommand bash -l\n' >>"$ssh/config"
on c sh -c 'echo "deb [trusted=yes] file:/gone ./" >/etc/apt/sources.list.d/gone.list'
tracers=()
trace a "$(sshd_of a)" && trace c "$(sshd_of c)"
check "the third joins, despite RemoteCommand and a dead apt source" 0 "*lists that apt has*c is ready*" strace -f -qq -s 100000 -v -e trace=execve -e signal=none -o "$work/client.trace" \
	nsenter --all --root --wd --target "${init[laptop]}" env -i HOME=/root PATH=/usr/bin \
	clusterctl --context production machine add admin@c --package /old.deb
kill "${tracers[@]}" && wait "${tracers[@]}"
secret=$(on a cat /etc/clusterd/secret)
check "it has the secret, for the daemon alone" 0 "$secret"$'\n'"clusterd 600" on c sh -c 'cat /etc/clusterd/secret; stat -c "%U %a" /etc/clusterd/secret'
check "the commands on all three sides were recorded" 0 "*a.trace*c.trace*client.trace" grep -l 'secret"\|"ssh"' "$work"/{a,c,client}.trace
check "the secret was on no command line, and in no environment" 1 "" grep -lF "$secret" "$work"/*.trace
check "it is in no other file" 0 "$work/c/changes/etc/clusterd/secret" grep -rlF -D skip "$secret" "$work"/{c,laptop}/changes
await has_voters 3
ok "the cluster has three voters"
before=$(state_of b)
check "add can be repeated" 0 "*b is ready*" production machine add admin@b --package /old.deb
check "add does not upgrade" 1 "*use machine upgrade*" production machine add admin@b --package /new.deb
check "neither has changed or restarted anything" 0 "$before" state_of b
nsenter --net --target "${init[b]}" ip address add 10.66.0.12/32 dev eth0
settings=$(on b cksum /etc/clusterd/clusterd.conf)
check "an address that the others cannot reach is refused" 1 "*cannot reach this node at 10.66.0.12*" \
	production machine add admin@b --advertise 10.66.0.12
check "one that they reach is not" 0 "*b is ready*" production machine add admin@b --advertise 10.65.0.12
check "the node has kept running" 0 "$before" state_of b
printf '[Service]\nExecStartPre=sh -c "! grep -q unstartable /etc/clusterd/clusterd.conf"\n' |
	install -Dm 644 /dev/stdin "$work/b/root/etc/systemd/system/clusterd.service.d/name.conf"
check "settings with which a node does not return are taken back" 1 "*clusterd.conf is as before*" \
	production machine add admin@b --name unstartable --timeout 10s
check "the settings are as before" 0 "$settings" on b cksum /etc/clusterd/clusterd.conf
check "and the node returns" 0 "*" on b clusterctl --data-dir /var/lib/clusterd --timeout 120s status --wait
await has_voters 3
before=$(state_of b)

check "a new context is told how to use a member" 1 "*context set NAME --address b:9189*" on laptop clusterctl --context colleague machine add admin@b
check "and is not saved" 2 "*there is no context colleague*" on laptop clusterctl --context colleague status
on a cat /var/lib/clusterd/token >"$work/laptop/root/token"
on laptop clusterctl context set colleague --address a:9189 --token-file /token
check "a context from context set takes in a member" 0 "*b is ready*" on laptop clusterctl --context colleague machine add admin@b
check "and leaves it as it is" 0 "$before" state_of b

# --- Another cluster
check "a second context gets a cluster of its own" 0 "*installing *caddy*stage is ready*" \
	staging machine add admin@d --package /new.deb --name stage --root --https
check "doctor asks for nothing more" 0 '*"install":{"manager":"apt","packages":\[\]*' staging doctor -o json
check "the daemon is root" 0 '*"root":true*' staging doctor -o json
check "Caddy's own service does not run" 3 inactive on d systemctl is-active caddy
check "it does not have the other's key" 1 "*" staging kv get color
staging kv put color green >/dev/null
sdk() { XDG_CONFIG_HOME=$work/laptop/root/root/.config CLUSTERD_CONTEXT=staging on_laptop_network "$@"; }
on_laptop_network() {
	nsenter --net --target "${init[laptop]}" unshare --mount sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' "$work/d/root/etc/hosts" "$@"
}
check "Python reaches it over HTTPS, also from a copy of the client" 0 "*green*" sdk env PYTHONPATH="$here/../../sdk/python" python3 -Bc \
	'import clusterd, pickle; print(pickle.loads(pickle.dumps(clusterd.Client())).get("color").value)'
"$here/../../node_modules/.bin/tsc" -p "$here/../../sdk/typescript" --outDir "$work/sdk" && cp "$here/../../sdk/typescript/package.json" "$work"
check "and so does TypeScript" 0 green sdk node -e \
	"import('$work/sdk/index.js').then(async ({ Client }) => console.log(String((await new Client().get('color')).value)))"
before=$(state_of d)
echo '10.65.0.14 other' >>"$work/laptop/root/etc/hosts"
sed -n 's/^d /other /p' "$work/known_hosts" >>"$ssh/known_hosts"
check "a name that the certificate lacks is refused" 1 "*does not cover other*" staging machine add admin@other --https
check "one that it has is not" 0 "*stage is ready*" staging machine add admin@d --https
check "a machine of another cluster is refused" 1 "*data of another cluster*" production machine add admin@d --package /old.deb
check "also as the first of a new one" 1 "*data of another cluster*" on laptop clusterctl --context third machine add admin@d
check "and by upgrade" 1 "*admin@d is in another cluster*" production machine upgrade root@a admin@d --package /new.deb
check "it was not touched" 0 "$before" state_of d
on d systemctl stop clusterd
before=$(state_of d)
check "it is refused while its node is stopped" 1 "*data of another cluster*" production machine add admin@d --package /old.deb
check "and stays stopped" 0 "$before" state_of d
check "its own context starts it" 0 "*stage is ready*" staging machine add admin@d

# --- Upgrade
on c systemctl stop clusterd
check "upgrade is refused while a voter is down" 1 "*nothing was upgraded, because admin@c is down*machine forget" production machine upgrade --package /new.deb
check "also if that machine is left out" 1 "*the voter c is down*" production machine upgrade root@a admin@b --package /new.deb
check "nothing was upgraded" 0 "0.11.0 0.11.0 0.11.0" versions
on c systemctl start clusterd
await has_voters 3
for name in a b c; do
	printf '[Service]\nExecStartPre=sh -c "test -e /repaired || clusterd --version | grep -F 0.11.0"\n' |
		install -Dm 644 /dev/stdin "$work/$name/root/etc/systemd/system/clusterd.service.d/test.conf"
done
await production leader transfer a
check "upgrade stops at a node that does not return" 1 "*taking a snapshot*did not become ready*" \
	production machine upgrade --package /new.deb --timeout 20s
check "the others were left alone" 0 "0.11.0 0.11.0 $new" versions
snapshots=("$work"/?/root/var/backups/clusterd/before-"$new"-*.db)
check "the snapshot has the data, and is of the old version" 0 $'blue\n11' \
	sqlite3 -readonly "${snapshots[0]}" "SELECT value FROM kv; SELECT value FROM meta WHERE key = 'machine_version'"
for name in a b c; do on $name touch /repaired; done
await has_voters 3
await production leader transfer a
upgraded=$(for name in b c; do on $name clusterd --version | grep -qF 0.11.0 || echo admin@$name; done)
check "upgrade fails if it leaves members out" 1 "*these members do not: *a*" production machine upgrade "$upgraded" --package /new.deb
check "it is repeated, and takes the leader last" 0 "*already runs $new*upgrading*"$'\n'"a: upgrading from 0.11.0 to $new"$'\ndone*' \
	production machine upgrade --package /new.deb
check "all have the new package" 0 "$new $new $new" versions
has_new_machine_version() { production status -o json | grep -q '"machine_version":12'; }
await has_new_machine_version
check "the data is there" 0 blue production kv get color
check "a downgrade is refused" 1 "*cannot be downgraded*" production machine upgrade --package /old.deb

# --- A lost disk, with the script of --print
on c sh -c 'systemctl stop clusterd && rm -r /var/lib/clusterd /var/lib/clusterd-volumes /etc/clusterd/secret'
check "an older server cannot join" 1 "*older than the cluster*" production machine add admin@c --package /old.deb
is_down() { [ "$(members "\"name\":\"$1\".*\"state\":\"alive\"")" = 0 ]; }
await is_down c
check "the name of a member that is down is refused" 1 "*down is named c*--replace*" production machine add admin@c
check "unless it is replaced on purpose" 0 "*c is ready*" production machine add admin@c --replace
await has_voters 3
on c sh -c 'systemctl stop clusterd && rm -r /var/lib/clusterd /var/lib/clusterd-volumes /etc/clusterd/secret'
production machine add admin@c --print --advertise 10.65.0.13 >"$work/c/root/add.sh"
check "the printed script lacks the secret and the token" 1 "" grep -F -e "$secret" -e "$(on a cat /var/lib/clusterd/token)" "$work/c/root/add.sh"
echo "$secret" >"$work/c/root/secret"
check "it runs by hand" 0 "*clusterd-report*" on c sh /add.sh
await has_voters 3
cut_power b
boot b
check "a node starts with its machine" 0 "*" on b clusterctl --data-dir /var/lib/clusterd --timeout 120s status --wait
await has_voters 3
await on b clusterctl --data-dir /var/lib/clusterd member leave
cut_power b
await has_voters 2
check "upgrade skips a dead machine that has left" 0 "*skipping admin@b*machine forget*done*" production machine upgrade --package /new.deb
production machine forget admin@b
check "a machine can be forgotten" 0 '*"address":"a:9189,c:9189"*"machines":"root@a,admin@c"*' production context list -o json
echo "$passed passed, 0 failed"

#!/bin/bash
# What the package brings, as far as it can be tried without installing it. package.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
packaging=$here/../../../packaging

# --- the service

setting() { sed -n "s/^$1=//p" "$packaging/clusterd.service"; }
same "systemd does not give up a node that cannot start" "$(setting StartLimitIntervalSec)" 0
"$CLUSTERD" --nane x >/dev/null 2>&1
same "but for options that are not right" $? "$(setting RestartPreventExitStatus)"
same "nor does it kill one that takes its time" "$(setting TimeoutStartSec) $(setting TimeoutStopSec)" "infinity infinity"
same "its tasks may have all threads of the machine" "$(setting TasksMax)" infinity
same "systemd changes no owners in volumes" "$(setting StateDirectory)" clusterd

# What systemd waits for.
perl -MSocket -e 'socket(S, AF_UNIX, SOCK_DGRAM, 0) && bind(S, sockaddr_un(shift)) or die $!; alarm 20; recv(S, $_, 99, 0); print' \
	"$work/notify" >"$work/told" &
manager=$!
until_true "somebody waits to be told" [ -S "$work/notify" ]
NOTIFY_SOCKET=$work/notify "$CLUSTERD" --data-dir "$data" --listen 127.0.0.1:0 --expect 3 2>"$work/node.log" &
node=$!
wait "$manager"
same "the first of three servers has started, though it waits for the others" "$(cat "$work/told")" "READY=1"
same "they are not there" "$(ctl status -o json | grep -o '"state":"[a-z]*"')" '"state":"inactive"'
stop_node

# --- a first installation

mkdir -p "$work/bin" "$work/etc/clusterd"
for word in systemd-sysusers systemctl chown; do
	printf '#!/bin/sh\necho %s "$@" >>"%s/done"\n' "$word" "$work" >"$work/bin/$word"
	chmod +x "$work/bin/$word"
done
script() { PATH=$work/bin:$PATH DPKG_ROOT=$work sh "$packaging/$1" "$2" || fail "$1 $2 fails"; }
sed "s|/etc/|$work/etc/|" "$packaging/clusterd.conf" >"$work/etc/clusterd/clusterd.conf"
script postinst configure
same "the secret is for the service alone" "$(stat -c %a "$work/etc/clusterd/secret") $(grep -c '^chown clusterd ' "$work/done")" "600 1"
cp "$work/etc/clusterd/secret" "$work/made"
script postinst configure
cmp -s "$work/made" "$work/etc/clusterd/secret" || fail "an upgrade changes the secret"
rm -r "$data"
CLUSTERD_LISTEN=127.0.0.1:0 "$CLUSTERD" --config "$work/etc/clusterd/clusterd.conf" --data-dir "$data" 2>"$work/node.log" &
node=$!
ctl status --wait >/dev/null || fail "the node does not get ready as it is installed"
said=$(XDG_CONFIG_HOME=$work/guest "$CLUSTERCTL" --address "$(head -n 1 "$data/endpoint")" status 2>&1)
has "who cannot read a file of the service is refused" "$said" "a token is required"
stop_node
script postrm remove
[ -e "$work/etc/clusterd/secret" ] || fail "the secret goes before the configuration does"
for file in var/lib/clusterd/catalog.db var/backups/clusterd/before.db etc/systemd/system/clusterd.service.d/disk.conf; do
	echo Environment=CLUSTERD_DATA_DIR=/srv/node | install -D /dev/stdin "$work/$file"
	script postrm purge
	[ -e "$work/etc/clusterd/secret" ] || fail "a purge deletes the secret despite $file"
	rm "$work/$file"
done
script postrm purge
[ ! -e "$work/etc/clusterd/secret" ] || fail "the secret outlives the configuration"
ok "the secret goes with the configuration"
finish

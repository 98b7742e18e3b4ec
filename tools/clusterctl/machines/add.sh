# shellcheck shell=sh disable=SC2154,SC2034 # see common.sh
# Installs ./clusterd.deb, and starts a node. To join a cluster, it needs that cluster's secret in ./secret.
# With $repository, it recovers a cluster from there instead of creating one.
config=/etc/clusterd/clusterd.conf
mark=$data/added-to # names the cluster, also while the node is stopped or has not joined
changed=/run/clusterd-restart
as_root=/etc/systemd/system/clusterd.service.d/root.conf
certificate=/etc/clusterd/self-signed.pem
case $host in *:*) host_kind=IP ;; *[!0-9.]*) host_kind=DNS ;; *) host_kind=IP ;; esac

commit_config() {
	chmod --reference=$config $config.new && chown --reference=$config $config.new
	sync $config.new && mv $config.new $config
}

set_option() { # NAME VALUE
	! grep -qxF "$1 = $2" $config || return 0
	touch $changed
	grep -v "^[[:space:]]*$1[[:space:]]*=" $config >$config.new || [ $? = 1 ]
	[ -z "$2" ] || printf '%s = %s\n' "$1" "$2" >>$config.new
	commit_config
}

restore_config() {
	printf '%s\n' "$working_config" >$config.new
	commit_config
	quietly systemctl stop clusterd
	quietly systemctl start --no-block clusterd
	say "the node did not return with the new settings, so $config is as before"
	[ -z "$given_address" ] || say "check that the other nodes can reach $given_address on TCP and UDP port 9189"
	await_node
	fail "the node is ready again with its previous settings"
}

make_certificate() {
	touch $changed
	quietly openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 \
		-subj "/CN=clusterd $(cat /proc/sys/kernel/random/uuid)" -addext "subjectAltName=IP:$advertise,$host_kind:$host" \
		-addext basicConstraints=critical,CA:FALSE -keyout key.pem -out cert.pem
	install -m 600 -o clusterd key.pem /etc/clusterd/self-signed.key
	install -m 644 cert.pem /etc/clusterd/cert.new && sync -f /etc/clusterd && mv /etc/clusterd/cert.new $certificate
}

# A failed node can have had the same name, so doctor's exit code says nothing about this one.
missing_packages() {
	diagnosis=$(ctl doctor "$(status_of node)" -o jsonl 2>&1 | grep '"install":{') || fail "clusterctl doctor gave no report"
	printf '%s\n' "$diagnosis" | sed -n 's/.*"install":{[^[]*\[\([^]]*\)\].*/\1/p' | tr -d '"' | tr , ' '
}

name_firewall_rules() {
	ufw status 2>/dev/null | grep -qx 'Status: active' || return 0
	say "ufw is active, and the node needs these rules; to restrict a port, use: ufw allow from ADDRESS to any port PORT"
	say "  ufw allow 9189"
	[ ! -s $as_root ] || { say "  ufw allow 9191/udp" && say "  ufw allow in on cdn+"; }
	[ ! -e $certificate ] || say "  ufw allow 9180/tcp"
}

recover() ( # [-- COMMAND...]
	printf '%s\n' "$variables" | tr '\r' '\n' | sed '/^[[:space:]]*\(#\|$\)/d' >variables
	while IFS= read -r line; do export "${line?}"; done <variables
	printf %s "$password" >password
	export CLUSTERD_TYPED_COMMAND="$typed"
	ctl recover ${backup:+"$backup"} --repository "$repository" --password-file password --host-paths --timeout "$patience" \
		${paused:+--paused} ${heir:+--node "$heir"} "$@" >&2
)

# Whether the node's cluster was restored from the context's (records/cluster_id.h).
is_successor() {
	[ -n "$member_of" ] && [ "$(echo "$member_of" | cut -c 17-)" = "$(echo "$cluster" | cut -c 17-)" ] &&
		[ $(((0x$(echo "$member_of" | cut -c 9-16) - 0x$(echo "$cluster" | cut -c 9-16) - 1) & 0x80000000)) = 0 ]
}

# With this option, a node that has lost its data never founds another cluster.
set_cluster() { dpkg --compare-versions "$version" lt 0.6 || set_option cluster "${1:+\"$1\"}"; }

# Nothing changes before these checks have passed.
stored=$(find "$data/" "$data-volumes/" -mindepth 1 -maxdepth 1 ! -name lost+found ! -path "$mark" 2>/dev/null || :)
[ -z "$replace" ] || stored=$(echo "$stored" | grep -vF "$data-volumes/" || :)
member_of=$(status_of cluster)
if [ -n "${repository:-}" ] && [ -z "$stored" ]; then
	[ -z "$survivor" ] || fail "the context's cluster still runs on $survivor; join it with machine add, or stop all its nodes first"
	[ -s secret ] || fail "give the secret of the lost cluster with --secret-file"
elif [ -n "${repository:-}" ]; then
	ctl sql "SELECT key FROM meta" 2>/dev/null | grep -q restored_jobs ||
		fail "$data has data, but no recovered node runs there; start it to continue, or stop it and move that directory away"
	[ ! -s secret ] || cmp -s secret /etc/clusterd/secret || fail "the node has another secret; add this one to /etc/clusterd/secret"
	rm secret
fi
[ -s secret ] || ! is_successor || cluster=$member_of
if [ -n "$stored" ] && [ "$member_of" != "$cluster" ]; then
	remedy="To use that cluster, copy $data/token, and run: clusterctl context set NAME --address $host:9189 --token-file FILE"
	{ grep -qsxF "$cluster" "$mark" && { [ -n "$first" ] || [ -z "$member_of" ]; }; } ||
		{ [ -z "$member_of" ] && grep -qsxF "cluster = \"$cluster\"" $config; } ||
		fail "$data or $data-volumes has data of another cluster, or of a stopped node that was set up by hand; nothing was changed. $remedy"
fi
version=$(installed)
[ ! -s clusterd.deb ] || offered=$(package_version)
if [ -n "$stored" ] && [ -n "$version" ]; then
	[ "${offered:-$version}" = "$version" ] || fail "the node has version $version; use machine upgrade to install $offered"
else
	version=${offered:-$version}
	[ -n "$version" ] || fail "clusterd is not installed; name its Debian package with --package FILE"
	dpkg --compare-versions "$version" ge "${cluster_version:-0}" || fail "$version is older than the cluster's $cluster_version"
fi
[ -z "${repository:-}" ] || dpkg --compare-versions "$version" ge 0.6 || fail "machine recover needs a package of 0.6 or later"
given_address=$advertise
advertise=${advertise:-$(echo "${1:-${SSH_CONNECTION:-}}" | cut -sd' ' -f3)}
if [ -z "$stored" ]; then
	name=${name:-$(uname -n)}
	[ -n "$first" ] || [ -s secret ] || fail "no machine of the context gave the cluster's secret; add a running member first"
	case $given_address:$advertise in : | :127.* | :::1) fail "name an address that other nodes can reach with --advertise" ;; esac
fi
# Volumes belong to a name, so a new node must not take that of a member by accident.
if [ -n "$name" ] && [ "$name" != "$(status_of node)" ] && { [ -z "$stored" ] || ! grep -qxF "name = \"$name\"" $config; }; then
	case " $names_in_use " in *" $name "*) fail "a running node is already named $name; choose another with --name" ;; esac
	[ -n "$replace" ] || case " $names_of_members " in *" $name "*)
		fail "a member that is down is named $name; choose another name with --name, or add --replace if its disk is permanently lost" ;;
	esac
fi
# A node can be ready although nobody reaches it, so another member has tried the address, if it listens there already.
case $advertise in *:*) listen='"[::]:9189"' ;; *) listen='"0.0.0.0:9189"' ;; esac
if [ -n "$given_address" ] && [ -n "$member_of" ] && [ -s secret ] && grep -qxF "listen = $listen" $config; then
	[ "$reached" = "$(status_of node)" ] || fail "another member cannot reach this node at $advertise, port 9189; nothing was changed"
fi
if [ -n "$https" ] && [ -e $certificate ]; then
	case $host_kind in IP) check=-checkip ;; *) check=-checkhost ;; esac
	openssl x509 -in $certificate -noout $check "$host" | grep -q 'does match' ||
		fail "$certificate does not cover $host; use the machine's earlier name, or machine forget that name and delete this file"
fi
[ ! -s $as_root ] || root=
if [ -n "$root" ] && ctl status -o json 2>/dev/null | grep -q '"tasks":[1-9]'; then
	fail "the node has tasks, so it cannot switch to root; drain it first"
fi

failure=1
# A node that was not ready has no settings to return to. It may wait for others whose addresses change, too.
working_config=
! ctl status >/dev/null 2>&1 || working_config=$(cat $config)
if [ "$(installed)" != "$version" ]; then
	choose_package
	say "installing clusterd $version"
	apt_install --reinstall ./clusterd.deb
fi
# Registries, backups and the ingress need it, but their programs only recommend it.
[ -s /etc/ssl/certs/ca-certificates.crt ] || apt_install ca-certificates
if [ -z "$stored" ]; then
	{ [ -n "$first" ] && [ -z "${repository:-}" ]; } || install -m 600 -o clusterd secret /etc/clusterd/secret
	set_option secret_file '"/etc/clusterd/secret"'
	set_option expect ''
	if [ -n "$first" ]; then set_cluster ''; else set_cluster "$cluster"; fi
	install -d -m 750 -o clusterd -g clusterd "$data"
	echo "$cluster" >"$mark"
fi
if [ -z "$stored" ] || [ -n "$given_address" ]; then
	set_option listen "$listen"
	case $advertise in
	*:*) set_option advertise "\"[$advertise]:9189\"" ;;
	*) set_option advertise "\"$advertise:9189\"" ;;
	esac
fi
[ -z "$name" ] || set_option name "\"$name\""
if [ -z "$stored" ] || { [ -z "$member_of" ] && [ -n "$join" ]; }; then set_option join "${join:+[$join]}"; fi
if [ -n "$https" ]; then
	command -v openssl >/dev/null || apt_install openssl
	[ -e $certificate ] || make_certificate
	case $host$advertise in *:*) set_option http '"[::]:9180"' ;; *) set_option http '"0.0.0.0:9180"' ;; esac
	case $host in *:*) ;; *) set_option http_hosts "\"$host\"" ;; esac
	set_option tls_cert '"/etc/clusterd/self-signed.pem"'
	set_option tls_key '"/etc/clusterd/self-signed.key"'
fi
if [ -n "$root" ]; then
	touch $changed
	install -Dm 644 /usr/share/clusterd/root.conf $as_root
fi
sync -f /etc/clusterd "$data"
name_firewall_rules # before the wait for a node that may need them to join
incomplete=false
if [ -n "${repository:-}" ] && [ -z "$stored" ]; then
	command -v restic >/dev/null || apt_install restic
	quietly systemctl disable --now clusterd # a start before the restore would create a cluster
	rm -f "$mark" $changed
	# shellcheck disable=SC2016 # for that shell
	recover -- sh -c 'echo "$1" >"$2" && systemctl --quiet enable --now clusterd' - "$cluster" "$mark" || incomplete=true
	[ -e "$mark" ] || fail "the cluster was not restored"
fi
quietly systemctl enable clusterd # which also reloads the units
[ ! -e $changed ] || quietly systemctl stop clusterd
rm -f $changed
quietly systemctl start --no-block clusterd
if ! (await_node); then
	[ -z "$working_config" ] || [ "$working_config" = "$(cat $config)" ] || restore_config
	exit 1
fi
member_of=$(status_of cluster)
[ -n "$first" ] || [ "$member_of" = "$cluster" ] || is_successor || fail "the node is in another cluster, $member_of"
set_cluster "$member_of"
rm -f $changed # that needs no restart
grep -qsxF "$member_of" "$mark" || echo "$member_of" >>"$mark"

# Some packages are asked for only once others are there. Releases before 0.5 have no doctor.
while dpkg --compare-versions "$version" ge 0.5; do
	packages=$(missing_packages)
	diagnosed=yes
	{ [ -n "$packages" ] && [ "$packages" != "${tried:-}" ]; } || break
	tried=$packages packages=
	apt_update
	for package in $tried; do # Ubuntu 22.04, for example, has no caddy
		if [ -n "$(candidate "$package")" ]; then packages="$packages $package"; else say "apt has no package $package"; fi
	done
	[ -n "$packages" ] || break
	say "installing$packages"
	case "$packages " in *" caddy "*) quietly systemctl mask caddy ;; esac # its service would take the ingress's ports
	# shellcheck disable=SC2086 # a list
	apt_install $packages
done
[ -z "${diagnosed:-}" ] || ctl doctor "$(status_of node)" 2>&1 | sed -n 's/^ *\([a-z_]*\) *no: /not available: \1: /p' >&2 || :
[ -z "${repository:-}" ] || [ -z "$stored" ] || recover || incomplete=true
report ",\"incomplete\":$incomplete,\"token\":\"$(head -n 1 "$data/token")\""
[ -z "$https" ] || cat $certificate

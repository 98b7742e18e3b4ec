# shellcheck shell=sh disable=SC2154,SC2034 # see common.sh
# Replaces the node's package by ./clusterd.deb, if every voter is ready.
version=$(package_version)
running=$(status_of version)
if [ "$(installed)" = "$version" ] && [ "$running" = "$(clusterd --version | cut -d' ' -f2)" ]; then
	say "already runs $version"
	report
	exit
fi
dpkg --compare-versions "$version" ge "$(installed)" || fail "$version is older than $(installed); a node cannot be downgraded"
failure=1
choose_package
apt_install --reinstall --download-only ./clusterd.deb

# Gossip needs some seconds to notice a failure, so each voter is asked.
for voter in $voters; do
	status=$(ctl --address "${voter#*=}" status --wait -o json) || not_ready=yes
	case $status in # A client before release 0.9 succeeds in this case.
	*'"waiting_for":"file'*) fail "the voter ${voter%%=*} has not fetched all stored files; see status --wait there" ;;
	*'"waiting_for":"store'*) fail "the voter ${voter%%=*} does not have its first copy of the store; see status --wait there" ;;
	esac
	[ -z "${not_ready:-}" ] || fail "the voter ${voter%%=*} is down or not ready; start it, or remove it with member remove"
done
if [ -n "$snapshot" ]; then
	file=/var/backups/clusterd/before-$version-$(date -u +%Y%m%dT%H%M%SZ).db
	install -d -m 700 /var/backups/clusterd
	say "taking a snapshot"
	saved=$(ctl snapshot save "$file" --with-files 2>&1) || failed=yes
	[ -z "${failed:-}" ] || case $saved in
	*"files are missing from the backup") say "warning: no node has some stored files, so the snapshot lacks them too" ;;
	*"there is no option"*) saved=$(ctl snapshot save "$file") ;; # release 0.1
	*) fail "$saved" ;;
	esac
	say "$saved"
fi

# Tasks, volumes and files outlast a restart, but steps do not. Releases before 0.7 cannot list them.
steps=$(ctl node holdings "$(status_of node)" 2>/dev/null | sed -n 's/^steps  *//p')
[ "${steps:-none}" = none ] || say "the restart interrupts these steps, unless they end within the drain-timeout: $steps"

# The package would restart a running node itself, and wait for it without a limit.
say "upgrading from $running to $version"
trap 'systemctl start --no-block clusterd' EXIT
quietly systemctl stop clusterd
apt_install --reinstall ./clusterd.deb
trap - EXIT
quietly systemctl start --no-block clusterd
await_node
report ',"upgraded":true'

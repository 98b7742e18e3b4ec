# shellcheck shell=sh disable=SC2154,SC2034 # see common.sh
# Replaces the node's package by ./clusterd.deb. clusterctl adds a line that calls one of the functions.
# upgrade_running does all the work for one node of a running cluster. A cluster from before release 0.11 is stopped instead:
# clusterctl then calls prepare, stop, install_stopped and await_upgraded, each on all machines before the next one.

# While the node is stopped for the upgrade, this file has its last report, so that an interrupted upgrade can be repeated.
last_report=/var/backups/clusterd/stopped-for-upgrade

inspect() {
	if [ -f $last_report ] && ! ctl --timeout "$patience" status --wait >/dev/null 2>&1; then
		cat $last_report
	else
		rm -f $last_report
		report
	fi
}

is_upgraded() {
	version=$(package_version) || exit
	running=$(status_of version)
	[ "$(installed)" = "$version" ] && [ "$running" = "$(clusterd --version | cut -d' ' -f2)" ]
}

download() {
	dpkg --compare-versions "$version" ge "$(installed)" || fail "$version is older than $(installed); a node cannot be downgraded"
	failure=1
	choose_package
	apt_install --reinstall --download-only ./clusterd.deb
}

save_snapshot() {
	file=/var/backups/clusterd/before-$version-$(date -u +%Y%m%dT%H%M%SZ).db
	install -d -m 700 /var/backups/clusterd
	say "taking a snapshot"
	saved=$(ctl snapshot save "$file" --with-files 2>&1) || failed=yes
	[ -z "${failed:-}" ] || case $saved in
	*"files are missing from the backup") say "warning: no node has some stored files, so the snapshot lacks them too" ;;
	*"there is no option"*) saved=$(ctl snapshot save "$file") ;; # Release 0.1 has no stored files.
	*) fail "$saved" ;;
	esac
	say "$saved"
}

upgrade_running() {
	if is_upgraded; then
		say "already runs $version"
		report
		return
	fi
	download

	# Gossip needs some seconds to notice a failure, so each voter is asked.
	for voter in $voters; do
		status=$(ctl --address "${voter#*=}" status --wait -o json) || case $status in
		*'"waiting_for":"file'*) fail "the voter ${voter%%=*} has not fetched all stored files; see status --wait there" ;;
		*'"waiting_for":"store'*) fail "the voter ${voter%%=*} does not have its first copy of the store; see status --wait there" ;;
		*) fail "the voter ${voter%%=*} is down or not ready; start it, or remove it with member remove" ;;
		esac
	done
	[ -z "$snapshot" ] || save_snapshot

	# Tasks, volumes and files outlast a restart, but steps do not.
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
}

# The functions below print a report only because clusterctl expects one. That of `prepare` tells how far this machine has got.
done_with() { echo "clusterd-report {${1:-}}"; }

prepare() {
	if is_upgraded; then
		done_with '"upgraded":true'
		return
	fi
	dpkg --compare-versions "$version" ge 0.11 || fail "this clusterctl installs only release 0.11 or later"
	download
	if [ -f $last_report ]; then done_with '"stopped":true'; else done_with; fi
}

stop() {
	version=$(package_version) failure=1
	[ -z "$snapshot" ] || save_snapshot
	install -d -m 700 /var/backups/clusterd
	if [ ! -f $last_report ]; then
		printf 'clusterd-report %s\n' "$inspected" >$last_report.new
		sync $last_report.new
		mv $last_report.new $last_report
	fi
	say "stopping the node"
	quietly systemctl stop clusterd
	done_with
}

# The old tasks and the router outlive the daemon, and the new release does not take them over.
install_stopped() {
	version=$(package_version) failure=1
	say "installing $version, and stopping the tasks"
	choose_package
	apt_install --reinstall ./clusterd.deb
	quietly ctl --timeout "$patience" node stop
	quietly systemctl start --no-block clusterd
	done_with
}

await_upgraded() {
	failure=1
	await_node
	rm -f $last_report
	report
}

# Prepares the machines, their disks and programs, and the registry, and opens the shop.
#
# The images of examples/stack are built once, into a registry that later runs copy.
# The shop's code is mounted over that in the image, so a release needs no build.
# shellcheck shell=bash disable=SC2034,SC2154 # variables that are shared with the other files
source_tree=${REHEARSAL_SOURCE:-$(cd "$rehearsal/../.." && pwd)} # of the examples and the SDKs
registry=10.77.0.1:5000
export ORDER_PAUSE=2 XDG_CACHE_HOME=$work/cache

# A run has copies of the programs, so that a build cannot change them.
copy_programs() { # RELEASE BUILD
	mkdir -p "$work/programs/$1"
	cp "$2/src/daemon/clusterd" "$2/tools/clusterctl/clusterctl" "$work/programs/$1" || fail "cannot copy the programs of $2"
}
install_release() { ln -sfn "$2" "$work/programs/$1"; } # MACHINE|operator RELEASE
launch() {
	PATH=$work/programs/$1:$PATH exec nsenter --target "${init_of[$1]}" --net --mount --pid --uts --wd="$work" \
		"$work/programs/$1/clusterd" "${@:3}"
}
on_machine() { nsenter --target "${init_of[$1]}" --net --mount --pid "${@:2}"; } # NAME COMMAND...

# With $may_end, the cluster is expected to refuse the daemon.
wait_for_endpoint() { [ -n "${may_end:-}" ] || patience=60 until_true "recovery: the daemon of $1 listens" test -s "$work/$1/endpoint"; }

release_machines() {
	keep_logs
	release_disks
	release_podman
	cleanup_namespaces
}

# Layers stay uncompressed, which saves each node most of the work of a pull.
build_images() {
	local name
	load_debian "$images"
	podman build --quiet --pull=never --tag shop-db "$source_tree/examples/postgres" &&
		podman build --quiet --pull=never --tag shop-app --build-context "sdk=$source_tree/sdk/python" \
			"$source_tree/examples/stack/app" || return
	for name in shop-db shop-app; do
		podman save --quiet --format oci-dir --uncompressed --output "$work/$name.oci" $name &&
			skopeo copy --quiet --preserve-digests "oci:$work/$name.oci" "docker://$registry/$name" || return
		rm -r "$work/$name.oci"
	done
	podman rmi --all --force
}
fill_registry() {
	local cached lock
	cached=$images/registry-$(cat "$images/debian.lines" "$source_tree"/examples/{postgres/{Dockerfile,*.py},stack/app/Dockerfile} |
		sha256sum | cut -c 1-16)
	exec {lock}>"$cached.lock" && flock "$lock"
	if [ -d "$cached" ]; then
		cp -Rs "$cached/." "$work/registry"
	else
		say "building the images"
		build_images >"$work/build.out" 2>&1 || fail "cannot build the images: $(tail "$work/build.out")"
		rm -rf "$cached.new" && cp -R "$work/registry" "$cached.new" && mv "$cached.new" "$cached"
	fi
	exec {lock}>&-
}

prepare_machines() { # RELEASE
	local name
	copy_programs current "$build"
	[ "$1" != last ] || copy_programs last "${CLUSTERD_BUILD_LAST:?the plan begins on the last release}"
	for name in operator "${machines[@]}"; do install_release "$name" "$1"; done
	CLUSTERCTL=$work/programs/operator/clusterctl PATH=$work/programs/operator:$PATH
	provide_disks
	sed -i 's/127.0.0.1:5000/:5000/' "$work/registry.yml"
	printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' $registry >/etc/containers/registries.conf
	form_cluster
	registry_process=$!
	fill_registry
}

configure_backups() {
	echo -n backup-password >"$work/backup-password"
	input=$work/backup-password must secret put backup-password
	must backup configure --later --repository "$work/backups" --password-secret backup-password --schedule @yearly --keep-last 100 \
		--node a --node b --node c
}

# begin current|last: the first action of every plan.
begin() {
	prepare_machines "$1"
	take_inventory before
	create_project
	must ingress enable --local --all-nodes
	clusterctl ingress status --root-certificate >"$work/root.pem"
	is_calm=1
	deploy quotes
	deploy shop
	configure_backups
	watch_problems &
	watcher=$!
	python3 -B "$rehearsal/../stack/orders.py" "$work/root.pem" "$work/stop" "${address_of_host[@]}" >>"$work/orders" &
	orders_client=$!
	start_neighbours
	recover
	opened=$SECONDS
}

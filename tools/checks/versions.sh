#!/bin/bash
# Runs the tests of each outside program against its oldest supported version and its newest. Needs root.
#   tools/checks/versions.sh [PROGRAM[:oldest|:newest]...]    all programs and both versions by default
# The oldest are those of the table in docs/reference/nodes.md. The newest come from Debian unstable, and Compose from
# conda-forge. Everything is unpacked into build/versions; nothing is installed.
. "$(dirname "$0")/../build_lib.sh"

manual=docs/reference/nodes.md
place=$PWD/build/versions
all=(nftables iproute2 conntrack skopeo runc bubblewrap restic caddy docker-compose)
# For each package: its program, the option that prints the version, and the tests, which are in tests/.
declare -A programs=(
	[nftables]="nft --version cluster/networks/network_one_node.sh cluster/networks/network_mtu.sh"
	[iproute2]="ip -V cluster/networks/network_nodes.sh"
	[conntrack]="conntrack --version cluster/networks/network_one_node.sh"
	[skopeo]="skopeo --version cluster/images/image_registry.sh cluster/images/image_faults.sh"
	[runc]="runc --version cluster/images/containers.sh"
	[bubblewrap]="bwrap --version cluster/jobs/templates_sandbox.sh cluster/security/isolation.sh"
	[restic]="restic version cluster/backup/backup_repository.sh cluster/backup/backup_trouble.sh"
	[caddy]="caddy version cluster/ingress/ingress.sh cluster/ingress/ingress_rollout.sh cluster/ingress/ingress_nodes.sh"
	[docker-compose]="docker-compose version servers/compose_versions.sh"
)

die() { echo "versions: $*" >&2 && exit 1; }
in_manual() { # PACKAGE oldest|newest
	awk -F ' *[|] *' -v name="\`$1\`" -v age="$2" '$2 == name { print age == "oldest" ? $4 : $5 }' "$manual"
}
# What was the newest a day ago may not be now.
expire() { [ -z "$(find "$1" -maxdepth 0 -mtime +0 2>/dev/null)" ] || rm -rf "$1"; }

# Prints the path of a program from Debian, which is made to load the libraries of its own release.
from_debian() { # AGE PROGRAM
	local root=$place/$1 suite=bookworm path loader libraries
	[ "$1" = oldest ] || { suite=unstable && expire "$root"; }
	tools/sysroot --suite $suite "$root" "$(dpkg --print-architecture)" "${all[@]:0:${#all[@]}-1}" patchelf >&2 || return
	path=$(PATH=$root/usr/bin:$root/usr/sbin:$root/sbin type -P "$2") || return
	loader=$(echo "$root"/usr/lib/*-linux-gnu/ld-linux-*.so.?)
	libraries=${loader%/*}
	local patchelf=("$loader" --library-path "$libraries" "$root/usr/bin/patchelf")
	if [[ $2 = @(skopeo|restic|caddy) ]]; then
		# patchelf can damage a program written in Go. runc has to risk it, because it executes /proc/self/exe.
		ln -sf "$loader" "$root/$2" # gives the process the program's name
		printf '#!/bin/sh\nexec "%s" --library-path "%s" "%s" "$@"\n' "$root/$2" "$libraries" "$path" >"$path.sh"
		path=$path.sh
		chmod +x "$path"
	elif [ "$("${patchelf[@]}" --print-interpreter "$path")" != "$loader" ]; then
		"${patchelf[@]}" --set-interpreter "$loader" "$path" || return
		"${patchelf[@]}" --force-rpath --set-rpath "$libraries" "$path" || return
	fi
	echo "$path"
}

from_conda() { # AGE PACKAGE
	local root=$place/$2-$1 wanted=$2
	[ "$1" = newest ] && expire "$root" || wanted=$2=$(in_manual "$2" oldest)
	[ -x "$root/bin/$2" ] || quietly "$root.log" micromamba create -y -p "$root" -c conda-forge "$wanted" >&2 || return
	echo "$root/bin/$2"
}

# Runs the tests with that version first in PATH, and adds a line to `results`.
check() { # PACKAGE AGE
	local program option tests path version test outcome=passed started=$SECONDS bin=$place/bin-$1-$2
	read -r program option tests <<<"${programs[$1]}"
	if [ "$1" = docker-compose ]; then path=$(from_conda "$2" "$1"); else path=$(from_debian "$2" "$program"); fi
	rm -rf "$bin" && mkdir "$bin" && ln -s "$path" "$bin/$program"
	ln -s /bin/false "$bin/docker" # clusterctl would prefer its Compose
	version=$("$bin/$program" "$option") || die "$path does not run"
	[ "$1" != docker-compose ] || version=$(cd "${path%/bin/*}/conda-meta" && echo "$1"-*) # it may call itself "dev"
	version=$(grep -oE '[0-9]+\.[0-9]+\.[0-9]+' <<<"$version" | sed -n 1p) || die "$path prints no version"
	echo "$1 $version"
	for test in $tests; do
		PATH=$bin:$PATH tests/own_network bash "$PWD/tests/$test" "$PWD/build/dev/src/daemon/clusterd" \
			"$PWD/build/dev/tools/clusterctl/clusterctl" >"$bin.log" 2>&1 </dev/null &&
			! grep -q '^skipped: ' "$bin.log" && continue
		grep -v '^ok - ' "$bin.log" || true
		outcome="FAILED in $test"
	done
	if [ "$version" != "$(in_manual "$1" "$2")" ]; then
		[ "$2" = newest ] && outcome+="; update $manual" || outcome="FAILED: $manual names another version"
	fi
	results+=("$(printf '%-15s %-7s %-8s %4d s  %s' "$1" "$2" "$version" $((SECONDS - started)) "$outcome")")
}

[ $# -gt 0 ] || ! once || set -- "${all[@]/%/:newest}"
[ $# -gt 0 ] || set -- "${all[@]}"
for selected in "$@"; do
	[[ " ${all[*]} " = *" ${selected%%:*} "* && $selected =~ ^[^:]+(:oldest|:newest)?$ ]] ||
		die "unknown program $selected; the programs are: ${all[*]}"
	[ "${selected%%:*}" != docker-compose ] || hash micromamba 2>/dev/null || skip_step "micromamba is needed for docker-compose"
done
[ "$(id -u)" = 0 ] || skip_step "the tests need a root daemon; run this step as root"
build dev clusterd clusterctl extension_store
mkdir -p "$place"
results=()
for selected in "$@"; do
	for age in oldest newest; do
		[[ $selected = *:* && $selected != *:$age ]] || check "${selected%%:*}" $age
	done
done
printf '%s\n' "" "${results[@]}"
[[ ${results[*]} != *FAILED* ]]

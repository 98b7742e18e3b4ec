# shellcheck shell=bash
# Bare Debian systems for the checks of installations. They are kept in CLUSTERD_ROOTS (default: build/roots), and a check
# changes only a copy. Needs root.
roots=$(realpath -m "${CLUSTERD_ROOTS:-build/roots}")

# All mounts and processes end with the command.
in_root() { # ROOT COMMAND...
	unshare --mount --pid --fork --kill-child --root "$1" --mount-proc \
		env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin HOME=/root DEBIAN_FRONTEND=noninteractive "${@:2}"
}

# Debian's Python is too old for the SDK, so this one comes from conda-forge.
install_python() { # ROOT
	local prefix=/usr/local/lib/conda
	micromamba create -qy --always-copy -p "$1$prefix" --relocate-prefix $prefix -c conda-forge pip \
		"python=$(<"$(dirname "${BASH_SOURCE[0]}")/../../.python-version")" && ln -s $prefix/bin/{python3,pip} "$1/usr/local/bin"
}

# Debian's Node.js is too old for the SDK, so a system gets the one of this machine.
install_node() { # ROOT
	in_root "$1" sh -c "apt-get update && apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
		libatomic1 libstdc++6 && apt-get clean" || return
	cp -L "$(command -v node)" "$1/usr/bin/node" &&
		mkdir -p "$1/usr/lib/node_modules" && cp -a "$(realpath "$(command -v npm)" | sed 's,/bin/[^/]*$,,')" "$1/usr/lib/node_modules/npm" &&
		ln -s ../lib/node_modules/npm/bin/npm-cli.js "$1/usr/bin/npm" && ln -s ../lib/node_modules/npm/bin/npx-cli.js "$1/usr/bin/npx"
}

# Makes $roots/SUITE, or with a language $roots/SUITE-LANGUAGE, which also has that language's runtime and installer.
prepare_root() { # SUITE [python|node]
	local root=$roots/$1${2:+-$2}
	[ ! -d "$root" ] || return 0
	mkdir -p "$roots"
	rm -rf --one-file-system "$root.new"
	if [ $# -eq 1 ]; then
		debootstrap --variant=minbase "$1" "$root.new" || return
	else
		prepare_root "$1" && copy_root "$1" "$root.new" && "install_$2" "$root.new" || return
	fi
	mv "$root.new" "$root"
}

copy_root() { # NAME DIRECTORY
	cp -a "$roots/$1" "$2" && cp /etc/hosts /etc/resolv.conf "$2/etc"
}

# shellcheck shell=bash
# Sourced by tools/test and by the steps in tools/checks. Changes to the root of the source tree, stops at the first error,
# and provides quiet builds of the CMake presets.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
mkdir -p build
PATH=$PWD/build/python/bin:$PATH # tools/bootstrap --python makes this environment.
jobs=${CLUSTERD_TEST_JOBS:-$(nproc)}

# Runs a command and shows its output only if it fails.
quietly() { # LOG COMMAND...
	"${@:2}" >"$1" 2>&1 && return
	grep -vE '^\[[0-9]+/[0-9]+\] (Building|Linking|Generating)' "$1"
	return 1
}

# Whether a step runs each of its checks once, as in `tools/check release`, without repeats for more seeds or versions.
once() { [ -n "${CLUSTERD_CHECK_ONCE:-}" ]; }

# The compiler allocates much, and is an eighth faster with huge pages and a larger cache of freed blocks.
cmake_build() { # LOG OPTION...
	GLIBC_TUNABLES=${GLIBC_TUNABLES:-glibc.malloc.hugetlb=1:glibc.malloc.top_pad=16777216:glibc.malloc.tcache_count=1000} \
		quietly "$1" cmake --build "${@:2}"
}

skip_step() { echo "skipped: $1" >&2 && exit 77; }

configure() { # PRESET [CMAKE OPTION...]
	quietly "build/$1.log" cmake --preset "$@"
}

build() { # PRESET [TARGET...]
	local targets=()
	[ $# -eq 1 ] || targets=(--target "${@:2}")
	echo "Building ($1)"
	{ # Steps may run side by side.
		flock 9
		{ [ -n "${is_configured:-}" ] || configure "$1"; } && cmake_build "build/$1.log" --preset "$1" -j "$jobs" "${targets[@]}" -- -k 0
	} 9>"build/$1.lock"
}

# Builds what the tests that these options select need.
build_selected() { # PRESET [CTEST OPTION...]
	local list targets
	list=$({ flock 9 && configure "$1" >&2 && tools/test-targets "build/$1" "${@:2}" && echo test-cost; } 9>"build/$1.lock")
	mapfile -t targets <<<"$list"
	is_configured=yes build "$1" "${targets[@]}"
}

build_and_test() { # PRESET [CTEST OPTION...]
	build "$1" && ctest --preset "$@" -j "$jobs"
}

need_compose() {
	PATH=$PWD/build/compose/bin:$PATH
	hash docker-compose 2>/dev/null && return
	hash micromamba 2>/dev/null || skip_step "this step needs docker-compose, or micromamba to install it"
	quietly build/compose.log micromamba create -y -p "$PWD/build/compose" -c conda-forge docker-compose
}

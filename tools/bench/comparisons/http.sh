# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# Three-step functions that are started over HTTP and served by a TypeScript or Python worker, against Restate and DBOS.

export BODY='{"n":1}'
client_host=() # a command that runs the load generator and the Python worker on another host

post() { "${client_host[@]}" curl -sSf -m 5 -H "Authorization: Bearer $TOKEN" -H 'Content-Type: application/json' -d "$2" "$1" 2>&1; }
gives_result() { [[ $(post "$1" "$BODY") == *'{"n":'?(' ')'4}'* ]]; }
restate_accepts() { post http://127.0.0.1:9070/deployments '{"uri":"http://127.0.0.1:9080"}' >/dev/null; }

http_load() { # URL CONNECTIONS SECONDS: prints the rate, the p50 and the number of requests
	local rate p50 requests errors
	read -r rate p50 requests errors < <(
		"${client_host[@]}" wrk -t 1 -c "$2" -d "$3s" --timeout 30s -s "$programs/load.lua" "$1" | sed -n 's/^RESULT //p'
	)
	[ "${errors:-}" = 0 ] || fail "wrk reports ${errors:-no} errors"
	echo "$rate $p50 $requests"
}

# PostgreSQL refuses to run as root, so it gets another user id. Its settings are the defaults, which sync each commit.
start_postgres() {
	local as_user=(unshare --user --map-user=65534 --map-group=65534)
	"${as_user[@]}" "$postgres_bin/initdb" --no-sync --auth trust --username bench "$data" >>node.log 2>&1 ||
		fail "initdb fails"
	"${as_user[@]}" "$postgres_bin/postgres" -D "$data" -h 127.0.0.1 -k '' >>node.log 2>&1 &
	wait_for "PostgreSQL accepts connections" "$postgres_bin/pg_isready" -h 127.0.0.1 -U bench -d postgres
}

start_python_worker() { # [sdk-0.11]
	PYTHONPATH=$(python_sdk "$@") "${client_host[@]}" python3 "$programs/clusterd_function.py" >>node.log 2>&1 &
}

start_granian() { env -C "$programs" python3 -m granian --host 127.0.0.1 "$@" >>node.log 2>&1 & }

start_dbos() { # mjs|py [async|THREADS]
	start_postgres
	case $1-${2:-} in
	mjs-) node "$programs/dbos-service.mjs" >>node.log 2>&1 & ;;
	py-async) start_granian --interface asginl --port 8080 dbos_service:asgi ;;
	py-*) start_granian --interface wsgi --blocking-threads "$2" --port 8080 dbos_service:wsgi ;;
	esac
}

start_restate() { # mjs|py default|tuned
	# The default number of partitions is meant for many cores, and the default log has lines for each invocation.
	[ "$2" = default ] || export RESTATE_DEFAULT_NUM_PARTITIONS=1 RESTATE_LOG_FILTER=warn
	RESTATE_BIND_IP=127.0.0.1 RESTATE_DISABLE_TELEMETRY=true DO_NOT_TRACK=1 "$restate_server" >>node.log 2>&1 &
	case $1 in
	mjs) RESTATE_LOGGING=WARN node "$programs/restate-service.mjs" >>node.log 2>&1 & ;;
	py) start_granian --interface asgi --http 2 --port 9080 restate_service:app ;;
	esac
	wait_for "Restate accepts the service" restate_accepts
}

start_http() { # clusterd|sdk-0.11|restate|dbos mjs|py [SETTINGS]: sets url. The worker is the last process that it starts.
	export TOKEN=none
	url=http://127.0.0.1:8080/Three/run
	case $1 in
	restate) start_restate "${@:2}" ;;
	dbos) start_dbos "${@:2}" ;;
	clusterd | sdk-0.11)
		use_build build
		start_node
		export CLUSTERD_DATA_DIR=$data
		case $2 in
		mjs) node "$(node_programs "$1")/clusterd-function.mjs" >>node.log 2>&1 & ;;
		py) start_python_worker "$1" ;;
		esac
		TOKEN=$(cat "$data/token") url="$(head -n 1 "$data/http-endpoint")/v1/workflows/Three/start?wait=30s"
		;;
	esac
}

# The rate and the CPU times are those with 64 in flight, and the latency is that with one.
measure_http() { # the arguments of start_http
	local url all worker loaded single
	# In TypeScript, only arguments have a schema. In Python, the result of each step is a model.
	[ "$2-${VALUES:-}" != mjs-models ] || BODY=$(cd "$programs" && node -e 'import("./payloads.mjs").then(({ input }) => console.log(JSON.stringify(input(1))))')
	start_http "$@"
	local worker_pid=$!
	wait_for "the workflow returns the right result" gives_result "$url"
	http_load "$url" 64 3 >/dev/null
	wait_for "the warm-up has drained" gives_result "$url"
	all=$(servers_cpu_us) worker=$(cpu_us "$worker_pid")
	loaded=$(http_load "$url" 64 "$seconds") || exit
	all=$(($(servers_cpu_us) - all)) worker=$(($(cpu_us "$worker_pid") - worker))
	wait_for "the load has drained" gives_result "$url"
	single=$(http_load "$url" 1 $(((seconds + 2) / 3))) || exit
	echo "$loaded $single" | awk -v all=$all -v worker=$worker '$3 > 0 { print $1, $5, (all - worker) / $3, worker / $3 }'
}

prepare_programs() { # COMPARISON PROGRAM...
	programs=$results/programs
	needs "$1" "run tools/bootstrap --bench --node" wrk curl "${@:2}" || return
	[ -d "$programs" ] || cp -r "$root/tools/bench/restate" "$programs"
}

# Puts the packages of the Node.js programs next to them, and builds the TypeScript SDK there.
prepare_node() { # COMPARISON PROGRAM...
	modules=$(realpath -m "${RESTATE_MODULES:-$root/node_modules}")
	prepare_programs "$@" node "$root/node_modules/.bin/tsc" || return
	(($(node -p 'parseInt(process.versions.node)') >= 26)) || { echo "Skipping $1: it needs Node.js 26" && return 1; }
	[ ! -d "$programs/node_modules" ] || return 0
	mkdir -p "$programs/node_modules"
	ln -s "$modules/@restatedev" "$modules/@dbos-inc" "$root/node_modules/zod" "$programs/node_modules/"
	build_typescript_sdk "$root" "$programs"
}

build_typescript_sdk() { # SOURCE_TREE PROGRAMS
	rm -rf "$2/node_modules/clusterd"
	# An earlier release was written for other type declarations of Node.js.
	"$root/node_modules/.bin/tsc" --noCheck --project "$1/sdk/typescript" --outDir "$2/node_modules/clusterd/dist" ||
		fail "cannot build the TypeScript SDK"
	cp "$1/sdk/typescript/package.json" "$2/node_modules/clusterd/"
}

http_ratios() { # TITLE SERIES OTHER_SERIES
	ratios_with_values "$1 functions/s, 64 in flight" rate "$2" "$3"
	ratios_with_values "$1 p50 ms, 1 in flight" latency "$2" "$3"
	ratios_with_values "$1 worker's CPU, microseconds" worker "$2" "$3"
}

restate_ratios() { # LANGUAGE mjs|py
	http_ratios "Restate, $1:" "http clusterd $2" "$(with_settings "http restate $2" tuned default)"
}

has_restate() {
	local servers=("$modules"/@restatedev/restate-server-linux-*/bin/restate-server)
	restate_server=${servers[0]}
	needs Restate "set RESTATE_MODULES" "$restate_server"
}

has_dbos() {
	[ -d "$modules/@dbos-inc/dbos-sdk" ] || { echo "Skipping DBOS: its SDK is missing; set RESTATE_MODULES" && return 1; }
	has_postgres
}

has_postgres() {
	postgres_bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
	needs DBOS "install postgresql" "$postgres_bin/postgres"
}

plan_restate() { prepare_node restate && has_restate && restate_ratios TypeScript mjs; }
plan_dbos() { prepare_node dbos && has_dbos && http_ratios "DBOS, TypeScript:" "http clusterd mjs" "http dbos mjs"; }

has_python_restate() {
	python3 -c 'import restate, granian, msgspec' 2>/dev/null ||
		{ echo "Skipping Restate in Python: pip install restate-sdk granian msgspec" && return 1; }
	prepare_node python && has_restate
}

plan_python() { has_python_restate && restate_ratios Python py; }

plan_dbos-python() {
	python3 -c 'import dbos, granian, msgspec' 2>/dev/null ||
		{ echo "Skipping DBOS in Python: pip install dbos granian msgspec" && return 1; }
	prepare_programs dbos-python && has_postgres &&
		http_ratios "DBOS, Python:" "http clusterd py" "$(with_settings "http dbos py" 16 4 32 async)"
}

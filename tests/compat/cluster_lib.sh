# shellcheck shell=bash
# Shared by the scripts generate_*.sh and the tests of what they store.
# Their arguments are RELEASE CLUSTERD CLUSTERCTL.
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
release=$1 CLUSTERD=$2 CLUSTERCTL=$3
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/backup/backup_lib.sh"
# shellcheck source=/dev/null
. "$here/../../compat/compat_lib.sh"
data=$work/a secret=$work/cluster-secret
repository=(--repository "$work/repository" --password-file "$work/password.txt")

post() { # PATH BODY
	curl -fsS --noproxy '*' -H "Authorization: Bearer $(cat a/token)" --data-binary "$2" "$(head -n 1 a/http-endpoint)$1" \
		>/dev/null || fail "cannot post to $1"
}
verdict_is() { is a "$2" "SELECT cause FROM verdict JOIN job ON id = job WHERE name = '$1'"; } # JOB CAUSE

# A service of a Compose project, which needs a second to become healthy.
up() { # SERVICE COMMAND
	post /v1/projects/shop/up "job shop_$1 { type = service  project = {name: \"shop\", service: \"$1\"}  cpu = 0.01
		exec = [\"sh\", \"-c\", \"$2\"]  health = {exec: [\"sleep\", \"1\"]}  update = {min_healthy: 0s, drain: 0s} }"
}
write_project() { # RESULT
	mkdir -p reports
	echo "workflow Report() -> Number { $1 }
		job yearly { type = periodic  schedule = \"0 0 29 2 *\"  workflow = Report }" >reports/all.flow
}

boot() { start "$@" && of "$1" status --wait >/dev/null; }
start_outbound_agent() { boot "$2" --role agent --outbound-only --resource gpu=7 --join "$(address_of "$1")"; } # SERVER NAME

# Starts the server `a`, and keeps an early catalog from which its log can be replayed.
begin_recording() {
	set -eo pipefail
	trap 'set +e; cleanup' EXIT
	(umask 077 && echo "the public secret of a cluster that exists only in tests" >"$secret")
	boot a
	of a setting set retention 3650d
	stop_member a
	sqlite3 -readonly a/catalog.db ".backup empty_catalog.db"
	boot a
}
pack_cluster() { # NAME PATH...: the nodes must be paused
	salvaged_rows a >data.rows
	pack "$released/$1.tar.xz" --exclude={token,lock,endpoint,http-endpoint,clusterd.sock,control} \
		"${@:2}" cluster-secret data.rows empty_catalog.db
}

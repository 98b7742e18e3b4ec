# shellcheck shell=bash
# Shared by generate_cluster.sh and the tests of what it stores. Their arguments are RELEASE CLUSTERD CLUSTERCTL.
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
